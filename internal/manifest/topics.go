package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/topicrule"
)

// Topic is a topic. A number that is 0 is left to the cluster.
type Topic struct {
	Name              string  `yaml:"name"`
	Partitions        int32   `yaml:"partitions,omitempty"`
	ReplicationFactor int16   `yaml:"replicationFactor,omitempty"`
	Configs           Configs `yaml:"configs,omitempty"`

	// unmanaged is the annotation by which a KafkaTopic is neither changed nor pruned.
	unmanaged      string
	strimziCluster string
}

func (t *Topic) resolve(Sources) (string, error) {
	switch {
	case t.Name == "":
		return "", errors.New("name is missing")
	case config.IsInternal(t.Name):
		return t.Name, errors.New("the cluster manages this topic: remove it from the file")
	}
	return t.Name, t.Configs.resolve()
}

// readTopics returns the topics that are not internal, without their configs. A partition
// that moves counts with the replicas that it will have.
func readTopics(ctx context.Context, o Options) (map[string]Topic, error) {
	moves, _ := client.ListMoves(ctx, o.Client, o.Timeout) // the owner of a topic may lack the right
	meta, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, o.Client)
	if err != nil {
		return nil, err
	}
	topics := map[string]Topic{}
	for _, t := range meta.Topics {
		if t.Topic == nil || t.IsInternal || config.IsInternal(*t.Topic) || len(t.Partitions) == 0 {
			continue
		}
		fewest := slices.MinFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return len(a.Replicas) - len(b.Replicas) })
		topics[*t.Topic] = Topic{Name: *t.Topic, Partitions: int32(len(t.Partitions)), ReplicationFactor: int16(len(fewest.Replicas))}
	}
	for _, move := range moves {
		if t, ok := topics[move.Topic]; ok {
			t.ReplicationFactor = min(t.ReplicationFactor, int16(len(move.Replicas)))
			topics[t.Name] = t
		}
	}
	return topics, nil
}

func (p *Plan) readTopics(ctx context.Context) (map[string]Topic, error) {
	topics, err := readTopics(ctx, p.options)
	p.hasTopics = len(topics) > 0
	return topics, err
}

func (p *Plan) compareTopics(ctx context.Context) error {
	current, err := p.readTopics(ctx)
	if err != nil {
		return err
	}
	p.warnOfStrimziClusters()
	var existing []string
	for _, t := range p.manifest.Topics {
		if _, ok := current[t.Name]; ok && t.unmanaged == "" {
			existing = append(existing, t.Name)
		}
	}
	configs, err := readConfigs(ctx, p.options, kmsg.ConfigResourceTypeTopic, existing...)
	if err != nil {
		return err
	}
	targets := targetChanges(p.manifest.Topics, current)
	for _, t := range p.manifest.Topics {
		switch now, exists := current[t.Name]; {
		case t.unmanaged != "":
			p.warnf("topic %s is left as it is, because it has %s", t.Name, t.unmanaged)
		case exists:
			p.updateTopic(now, t, configs[t.Name], targets[t.Name])
		default:
			if t.ReplicationFactor, err = p.durableReplicas(t); err != nil {
				return err
			}
			p.createTopic(t, targets[t.Name])
		}
		delete(current, t.Name)
	}
	p.deleteTopics(ctx, slices.Sorted(maps.Keys(current)))
	return nil
}

func (p *Plan) createTopic(t Topic, target targetChange) {
	var when phase
	when, t.Partitions = target.creation(t)
	p.proposal.CreatedTopics = append(p.proposal.CreatedTopics, topicrule.Topic{Name: t.Name, Partitions: int(t.Partitions), Configs: t.Configs})
	p.checkTopicEffect(t, resource{}, int(t.ReplicationFactor))
	c := Change{Action: Create, Kind: "topic", Name: t.Name}
	if t.Partitions > 0 {
		c.Details = append(c.Details, fmt.Sprint("partitions: ", t.Partitions))
	}
	if t.ReplicationFactor > 0 {
		c.Details = append(c.Details, fmt.Sprint("replicationFactor: ", t.ReplicationFactor))
	}
	for _, name := range t.Configs.names() {
		c.Details = append(c.Details, name+": "+shown(name, t.Configs[name]))
	}
	p.addAt(when, c, func(ctx context.Context, dryRun bool) error {
		if err := cmp.Or(target.refusal, p.checkNotComing(ctx, t.Name)); err != nil {
			return err
		}
		if dryRun {
			return p.validateCreation(ctx, t, when)
		}
		return p.sendCreation(ctx, t, false)
	})
}

// validateCreation allows for the earlier steps of the plan, which the cluster has not seen.
func (p *Plan) validateCreation(ctx context.Context, t Topic, when phase) error {
	if when == followingTargets {
		t.Partitions = 0
	}
	err := p.sendCreation(ctx, t, true)
	if _, refused := errors.AsType[refusal](err); refused && t.Configs[config.RemoteEnable] != "" && len(p.manifest.Cluster.Configs) > 0 {
		t.Configs = p.withFutureLimits(t)
		return p.sendCreation(ctx, t, true)
	}
	return err
}

func (p *Plan) sendCreation(ctx context.Context, t Topic, dryRun bool) error {
	created, err := client.CreateTopics(ctx, p.options.Client, client.NewTopics{
		Names: []string{t.Name}, Partitions: cmp.Or(t.Partitions, -1), ReplicationFactor: cmp.Or(t.ReplicationFactor, -1),
		Configs: t.Configs, IfNotExists: true, DryRun: dryRun, Timeout: p.options.Timeout,
	})
	for _, c := range created {
		err = errorOf(c.Error)
	}
	return err
}

// durableReplicas returns the replication factor of a new topic. A start may raise it: the export of
// a single node has 1 for every topic, with which min.insync.replicas would mean nothing.
func (p *Plan) durableReplicas(t Topic) (int16, error) {
	if t.ReplicationFactor == 0 {
		return t.ReplicationFactor, nil
	}
	defaults, err := p.defaults()
	if err != nil && p.options.Unattended {
		return 0, fmt.Errorf("the defaults of the brokers: %w", err)
	}
	usual := highest(defaults.Values(defaultReplicas))
	inSync := highest(p.futureValues(t, resource{}, minISR))
	if _, own := t.Configs[minISR]; !own { // a start does not lower that of the cluster
		inSync = max(inSync, highest(defaults.Values(minISR)))
	}
	switch wanted := int(t.ReplicationFactor); {
	case wanted < min(usual, inSync) && p.options.Unattended:
		p.skipf("topic %s gets the default of %s, because %d is below %s", t.Name, client.CountOf(usual, "replica"), wanted, minISR)
		return int16(usual), nil
	case wanted < usual:
		p.warnf("topic %s gets a replication factor of %d, below the default of %d", t.Name, wanted, usual)
	}
	return t.ReplicationFactor, nil
}

// updateTopic adds replicas before min.insync.replicas may rise, and removes them after it may
// have fallen.
func (p *Plan) updateTopic(now, want Topic, configs resource, target targetChange) {
	c := Change{Action: Update, Kind: "topic", Name: want.Name}
	replicas := cmp.Or(want.ReplicationFactor, now.ReplicationFactor)
	p.checkTopicEffect(want, configs, int(replicas))
	if replicas != now.ReplicationFactor {
		p.changeReplicas(c, now.ReplicationFactor, replicas)
	}
	edits := p.permitted(c, p.topicEdits(configs, want.Configs))
	when := building
	for i, e := range edits {
		if e.name == config.DelayTarget && e.value != nil && configs.sets(configs.find(e.name)) && target.awaitedBy(now) {
			edits[i].awaits, when = true, max(when, followingTargets)
		}
		if e.unknown || e.does(keepsLess) {
			when = loweringTopics
		} else if e.name == minISR && replicas > now.ReplicationFactor {
			when = max(when, growing)
		}
	}
	p.proposal.Topics[want.Name] = changeOf(edits)
	p.alterConfigs(when, c, configs, edits)
	switch {
	case want.Partitions == 0 || want.Partitions == now.Partitions:
	case configs.mirror() != "":
		p.warnf("topic %s keeps the %s that it has in the source of the mirror %s", want.Name, client.CountOf(now.Partitions, "partition"), configs.mirror())
	default:
		p.changePartitions(c, now.Partitions, want.Partitions)
	}
}

func (p *Plan) topicEdits(now resource, want Configs) []configEdit {
	edits := p.configEdits(now, want)
	for i := range edits {
		if e := &edits[i]; e.value == nil {
			e.unknown = true
		} else if e.name == e.key { // the cluster refuses a broker's name for a topic
			e.before, e.after = []string{p.valueInForce(now, e.name)}, []string{*e.value}
		}
	}
	return edits
}

// valueInForce takes a paused deletion into account, which a value of the topic's own would end.
func (p *Plan) valueInForce(topic resource, name string) string {
	c := topic.find(name)
	if topic.sets(c) {
		return c.ValueText()
	}
	defaults, err := p.defaults() // the owner of a topic may lack the right
	if value, paused := defaults.Paused(name); paused {
		return value
	}
	if err != nil && p.options.Unattended && decidesRetention(name) {
		return "" // unknown, so any change may delete
	}
	return c.ValueText()
}

func (p *Plan) changeReplicas(c Change, from, to int16) {
	if p.options.Unattended {
		p.skipf("topic %s keeps %s, because a start does not add or remove any", c.Name, client.CountOf(from, "replica"))
		return
	}
	when := growing
	if to < from {
		when, c.Warning = removingReplicas, lessDurable
		p.proposal.Replicas[c.Name] = int(to)
	}
	c.Details = []string{fmt.Sprintf("replicationFactor: %d -> %d", from, to)}
	p.addAt(when, c, func(ctx context.Context, dryRun bool) error { return p.options.Resize(ctx, c.Name, int(to), dryRun) })
}

func (p *Plan) changePartitions(c Change, from, to int32) {
	c.Details = []string{fmt.Sprintf("partitions: %d -> %d", from, to)}
	switch reason := fmt.Sprintf("partitions cannot be removed: write 'partitions: %d', or copy the records to a new topic", from); {
	case to < from && p.options.Unattended:
		p.skipf("topic %s: %s", c.Name, reason)
	case to < from:
		p.refuse(c, reason)
	default:
		c.Warning = "new records of a key may go to another partition"
		p.proposal.Partitions[c.Name] = int(to)
		p.addAt(growing, c, func(ctx context.Context, dryRun bool) error {
			added, err := client.AddPartitions(ctx, p.options.Client, c.Name, int(to), false, dryRun)
			return cmp.Or(err, errorOf(added.Error))
		})
	}
}

const deletesTopic = "this deletes its records"

func (p *Plan) deleteTopics(ctx context.Context, unlisted []string) {
	if p.options.Unattended {
		return
	}
	p.existing["topic"] = slices.Concat(unlisted, p.manifest.TopicNames())
	unlisted = slices.DeleteFunc(unlisted, func(name string) bool {
		// By custom, tools and services begin the names of their topics with an underscore.
		return strings.HasPrefix(name, "_") || !p.owns(name) || p.keeps("topic", name) || p.brokers().auditTo(name)
	})
	var protected map[string]*client.Problem
	if unlisted = p.withoutMirrored(ctx, unlisted); p.options.Prune {
		protected = client.Protections(ctx, p.options.Client, unlisted, topicrule.NotDeleted)
	}
	for _, name := range unlisted {
		if refused := protected[name]; refused != nil {
			p.add(Change{Action: Delete, Kind: "topic", Name: name}, func(context.Context, bool) error { return errorOf(refused) })
			continue
		}
		if p.options.Prune {
			p.proposal.DeletedTopics = append(p.proposal.DeletedTopics, name)
		}
		p.add(Change{Action: Delete, Kind: "topic", Name: name, Warning: deletesTopic}, unvalidated(func(ctx context.Context) error {
			problems, err := client.DeleteTopics(ctx, p.options.Client, []string{name}, false)
			return cmp.Or(err, errorOf(problems[name]))
		}))
	}
}
