package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/topicrule"
)

// Warnings returns those of creating the topics.
func (n NewTopics) Warnings(ctx context.Context, cl *kgo.Client) Warnings {
	var p Proposal
	for _, name := range n.Names {
		partitions := max(len(n.Assignment), int(n.Partitions))
		p.CreatedTopics = append(p.CreatedTopics, topicrule.Topic{Name: name, Partitions: partitions, Configs: n.Configs})
	}
	return p.Warnings(ctx, cl)
}

// ruleWarnings names the rules of package topicrule that hold before a proposal, and not after it.
func (p Proposal) ruleWarnings(ctx context.Context, cl *kgo.Client, readTopics topicReader) (all Warnings) {
	if len(p.CreatedTopics)+len(p.DeletedTopics)+len(p.Partitions) == 0 && !p.changesTraits() {
		return nil
	}
	before, err := readTopics()
	if err != nil {
		for _, name := range slices.Sorted(maps.Keys(p.Partitions)) {
			all = append(all, Warning{Code: TopicRuleBroken, Topic: name}.CannotTell(err, "whether %s is the target of a delay topic", name))
		}
	}
	if before == nil {
		return all
	}
	var defaults defaultsChange
	if p.changesTraits() || p.createsTarget(before) {
		defaults, _ = p.defaultsOnce(ctx, cl)() // the owner of a topic may lack the right, and health has the rest
	}
	known := map[topicrule.Violation]bool{}
	for _, v := range defaults.before.rules().CheckAll(before) {
		known[v] = true
	}
	for _, v := range defaults.after.rules().CheckAll(p.applyTo(before, defaults.after)) {
		if !known[v] && isTraitKey(v.Config) { // the others were not read, and the cluster refuses them
			all = append(all, Warning{Code: TopicRuleBroken, Topic: v.Topic}.Saying("after this change: %s", v))
		}
	}
	return all
}

func isTraitKey(name string) bool { return slices.Contains(topicrule.Keys(), TopicConfigName(name)) }

func (p Proposal) changesTraits() bool {
	changes := append(slices.Collect(maps.Values(p.Topics)), p.Defaults)
	for _, t := range p.CreatedTopics {
		changes = append(changes, ConfigChange{Set: t.Configs})
	}
	return slices.ContainsFunc(changes, func(c ConfigChange) bool { return c.changes(isTraitKey) })
}

func (p Proposal) createsTarget(s topicrule.State) bool {
	for _, t := range s {
		if t.Target() != "" && slices.ContainsFunc(p.CreatedTopics, func(created topicrule.Topic) bool { return created.Name == t.Target() }) {
			return true
		}
	}
	return false
}

// rules has what holds on any of the brokers.
func (d Defaults) rules() (c topicrule.Cluster) {
	for broker := range d {
		c.Compacts = c.Compacts || strings.Contains(d.value(broker, "cleanup.policy"), "compact")
		c.AuditTopic = max(c.AuditTopic, d.value(broker, "ottla.audit.topic"))
	}
	return c
}

// applyTo returns the topics after a proposal.
func (p Proposal) applyTo(before topicrule.State, defaults Defaults) topicrule.State {
	after := topicrule.State{}
	for name, t := range before {
		after[name] = &topicrule.Topic{Name: name, Partitions: cmp.Or(p.Partitions[name], t.Partitions), Configs: maps.Clone(t.Configs)}
		maps.Copy(after[name].Configs, p.Topics[name].Set)
		for _, key := range p.Topics[name].Delete {
			delete(after[name].Configs, key)
		}
	}
	usual, _ := strconv.Atoi(cmp.Or(cmp.Or(defaults.Values("num.partitions")...), "1"))
	for _, t := range p.CreatedTopics {
		if target := after[t.Target()]; target != nil {
			t.Partitions = cmp.Or(t.Partitions, target.Partitions)
		}
		t.Partitions = cmp.Or(t.Partitions, usual)
		refusal := (&topicrule.Cluster{Find: before.Find}).CheckChange(nil, t.AsCreated(), before.DelayTopicOf)
		if before[t.Name] == nil && refusal == nil {
			after[t.Name] = t.AsCreated()
		}
	}
	for _, name := range p.DeletedTopics {
		delete(after, name)
	}
	return after
}

// topicReader calls readTopicStates once for all warnings of a proposal.
type topicReader func() (topicrule.State, error)

// readTopicStates returns the topics that the user may describe. With an error some lack their configs, or the state is nil.
func readTopicStates(ctx context.Context, cl *kgo.Client) (_ topicrule.State, unread error) {
	meta, err := MetadataOf(ctx, cl, nil)
	if err != nil {
		return nil, err
	}
	s := topicrule.State{}
	for _, t := range meta.Topics {
		s[Deref(t.Topic)] = &topicrule.Topic{Name: Deref(t.Topic), Partitions: len(t.Partitions), Configs: map[string]string{}}
	}
	for some := range slices.Chunk(slices.Sorted(maps.Keys(s)), topicsPerRequest) {
		described, err := DescribeConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, some, ConfigQuery{Keys: topicrule.Keys()})
		if err != nil {
			return s, err
		}
		for _, t := range described {
			if t.Error != nil && !config.IsInternal(t.Name) {
				unread = fmt.Errorf("reading the configs of %s: %s", t.Name, t.Error)
			}
			for _, c := range t.Configs {
				if c.own && c.Value != nil && s[t.Name] != nil {
					s[t.Name].Configs[c.Name] = *c.Value
				}
			}
		}
	}
	return s, unread
}
