package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/mirror/link"
)

// survey is how the topics here differ from the source's.
type survey struct {
	cluster string
	// topics are all of the source. effective has the configs of those that were asked for.
	topics    map[string]*kmsg.MetadataResponseTopic
	effective map[string]map[string]string
	// notOwn and tellsOrigins have the results of these functions for the same topics. defaultsHere are this cluster's.
	notOwn       map[string][]string
	tellsOrigins map[string]bool
	defaultsHere map[string]string
	changes      []controller.MirrorTopic
	// starts has the log starts of the new topics.
	starts kadm.ListedOffsets
	// problems and notices are by topic.
	problems, notices map[string]string
	// forget has the notes of topics that were deleted here and are not copied again.
	forget map[string]string
}

// survey looks at the topics that are selected or being mirrored. Without allConfigs it
// asks only for the configs of new ones.
func (s *Service) survey(ctx context.Context, v view, src *source, allConfigs bool) (*survey, error) {
	cluster, topics, err := src.metadata(ctx, nil)
	if err != nil {
		return nil, err
	}
	sv := &survey{cluster: cluster, topics: topics, problems: map[string]string{}, notices: map[string]string{}, forget: map[string]string{}}
	sv.defaultsHere = s.effective(v.img, nil)
	var names, described []string
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		phase := v.phase(name)
		isNew := phase == "" && v.SelectsTopic(name) && !v.Promoted
		if isNew || phase == config.Mirroring && checkSameTopic(topics[name], v.notes[name]) == nil { // otherwise its partitions name the problem
			if names = append(names, name); isNew || allConfigs {
				described = append(described, name)
			}
		}
	}
	if err := sv.describe(ctx, src, described); err != nil {
		return nil, err
	}
	sv.listStarts(ctx, v, src, names)
	for _, name := range names {
		if sv.problems[name] != "" {
			continue
		}
		if err := s.compareTopic(v, sv, name); err != nil {
			sv.problems[name] = err.Error()
		}
	}
	for _, name := range v.in("") {
		if !slices.Contains(names, name) {
			sv.forget[topicNotes+name] = ""
		}
	}
	return sv, nil
}

// configsPerRequest keeps a DescribeConfigs below the limits of a broker.
const configsPerRequest = 500

func (sv *survey) describe(ctx context.Context, src *source, names []string) error {
	sv.effective, sv.notOwn, sv.tellsOrigins = map[string]map[string]string{}, map[string][]string{}, map[string]bool{}
	keys := append([]string{config.DelayPaused, config.MirrorName, config.FormerTopics, config.TopicDurability, config.PausedAll, config.RunAs, config.SourceDefaults}, followed...)
	for some := range slices.Chunk(names, configsPerRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: keys})
		}
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		resp, err := req.RequestWith(ctx, src)
		cancel()
		if err != nil {
			return src.unreachable(err)
		}
		for _, r := range resp.Resources {
			if err := refusal(r.ErrorCode); err != nil {
				sv.problems[r.ResourceName] = err.Error()
			}
			sv.takeConfigs(r.ResourceName, r.Configs)
		}
	}
	return nil
}

func (sv *survey) takeConfigs(topic string, configs []kmsg.DescribeConfigsResponseResourceConfig) {
	sv.effective[topic], sv.notOwn[topic], sv.tellsOrigins[topic] = map[string]string{}, notOwn(configs), tellsOrigins(configs)
	for _, c := range configs {
		if c.Value != nil {
			sv.effective[topic][c.Name] = *c.Value
		}
	}
}

// listStarts waits only briefly, so that a partition without a leader holds up no other.
func (sv *survey) listStarts(ctx context.Context, v view, src *source, names []string) {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return v.img.TopicByName(name) != nil || sv.problems[name] != "" })
	if len(names) > 0 { // none would mean all
		ctx, cancel := context.WithTimeout(ctx, lastRetry)
		defer cancel()
		sv.starts, _ = kadm.NewClient(src.Client).ListStartOffsets(ctx, names...)
	}
}

// startsOf returns note.Starts for a new topic.
func (sv *survey) startsOf(name string) []int64 {
	starts := slices.Repeat([]int64{-1}, len(sv.topics[name].Partitions))
	for p := range starts {
		if start, listed := sv.starts.Lookup(name, int32(p)); listed && start.Err == nil {
			starts[p] = start.Offset
		}
	}
	return starts
}

// compareTopic adds the change of one topic to a survey.
func (s *Service) compareTopic(v view, sv *survey, name string) error {
	there, here := sv.topics[name], v.topic(name)
	if err := cmp.Or(refusal(there.ErrorCode), checkNoConflict(v, name)); err != nil {
		return err
	}
	n := note{SourceID: sourceID(there), SinceMs: s.host.Now().UnixMilli(), Starts: sv.startsOf(name)}
	if here != nil {
		n = *v.notes[name]
	} else if deleted := v.notes[name]; deleted != nil {
		n.Own = deleted.Own
	}
	before, overrides, formerBefore := n.Configs, v.Configs, n.Former
	if effective, asked := sv.effective[name]; asked || here == nil {
		n.Former = effective[config.FormerTopics]
		var notices []string
		var err error
		if n.Configs, notices, err = toFollow(effective); err != nil {
			return err
		}
		if n.beginsLate(name, overrides) {
			notices = append(notices, "the source had deleted its oldest records before the mirror found it")
		}
		if len(notices) > 0 {
			sv.notices[name] = strings.Join(notices, "; ")
		}
	}
	if config.IsInternal(name) || n.Configs[config.DelayTarget] != "" {
		overrides = nil
	}
	change := controller.MirrorTopic{Name: name, Partitions: int32(len(there.Partitions)), Notes: n.as(name)}
	change.KnowsOrigins = sv.tellsOrigins[name] && (here == nil || !v.img.KnowsOrigins(name))
	if here == nil {
		defaults := maps.Clone(sv.defaultsHere)
		maps.DeleteFunc(defaults, func(key, _ string) bool { return sv.effective[name][key] != valueOf(nil, key) }) // the source must have told it
		change.Replicas, change.Phase, change.Configs = s.replicasOf(v, there), config.Mirroring, firstConfigs(n.Configs, overrides, defaults)
		n.Own.giveTo(&change, n.Configs, overrides)
		change.RunAs = s.followUser(v, metadata.ResourceTopic, name, change.Configs, sv.effective[name])
		change.SourceDefaults = newSourceDefaults(v, sv, &change, overrides)
		sv.changes = append(sv.changes, change)
		return nil
	}
	change.ID, change.Configs = here.ID, followConfigs(v.img.Configs(metadata.ResourceTopic, name), before, n.Configs, overrides)
	change.RunAs = s.followUser(v, metadata.ResourceTopic, name, change.Configs, sv.effective[name])
	change.SourceDefaults = newSourceDefaults(v, sv, &change, overrides)
	if len(there.Partitions) <= here.NumPartitions() {
		change.Partitions = 0
	}
	if change.Partitions > 0 || !maps.Equal(before, n.Configs) || n.Former != formerBefore || change.RunAs != nil || change.SourceDefaults != nil || change.KnowsOrigins {
		sv.changes = append(sv.changes, change)
	}
	return nil
}

// replicasOf returns the replication factor of a new topic, or -1 for the default. Kafka's default of 1 must not weaken a copy.
func (s *Service) replicasOf(v view, there *kmsg.MetadataResponseTopic) int16 {
	if v.Replicas > 0 || len(there.Partitions) == 0 {
		return cmp.Or(v.Replicas, -1)
	}
	const enough = 3 // a reassignment in the source may list many
	replicas := int16(min(len(there.Partitions[0].Replicas), len(slices.Collect(v.img.Brokers())), enough))
	if replicas <= s.host.Config().Topics.ReplicationFactor {
		return -1
	}
	return replicas
}

// checkNoConflict refuses a topic of the source whose name is taken here.
func checkNoConflict(v view, name string) error {
	switch other := controller.MirrorOf(v.img, name); {
	case v.topic(name) != nil || v.img.TopicByName(name) == nil:
		return nil
	case other != "":
		return fmt.Errorf("the mirror %s copies a topic of this name. Leave it out with --exclude", other)
	case name == config.SchemasTopic:
		return errors.New("this cluster has schemas of its own, whose ids may clash with the source's. Delete its topic " + name + ", or leave them out with --no-schemas; a reversal takes --exclude " + name)
	}
	return errors.New("this cluster has a topic of that name already. Leave it out with --exclude. " +
		"Before you delete it here instead, check that you have not swapped -b and --from, and that nobody needs its records")
}

// addSurvey adds the changes of topics. New ones come together with the source's ACLs, so that no denial is late.
func (s *Service) addSurvey(ctx context.Context, v view, src *source, sv *survey, c *controller.MirrorChange) {
	isNew := func(t controller.MirrorTopic) bool { return t.ID == metadata.UUID{} }
	if c.Topics = sv.changes; !slices.ContainsFunc(c.Topics, isNew) {
		return
	}
	if err := s.addACLs(ctx, v, src, c); err != nil {
		for _, t := range c.Topics {
			if isNew(t) {
				sv.problems[t.Name] = "it waits for its ACLs. " + err.Error()
			}
		}
		c.Topics = slices.DeleteFunc(slices.Clone(c.Topics), isNew)
	}
}

// followTopics creates and changes topics. The survey then has all their problems.
func (s *Service) followTopics(ctx context.Context, v view, src *source, sv *survey) error {
	c := controller.MirrorChange{Notes: sv.forget}
	s.addSurvey(ctx, v, src, sv, &c)
	failed, err := s.change(ctx, v, c)
	maps.Copy(sv.problems, failed)
	return err
}

// keptConfigs names, by topic, the configs that differ from the source's without an override.
func keptConfigs(v view, topics []string) map[string]string {
	kept := map[string]string{}
	for _, name := range topics {
		if v.phase(name) == link.Promoted {
			continue
		}
		here, there := v.img.Configs(metadata.ResourceTopic, name), map[string]string{}
		maps.Copy(there, v.notes[name].Configs)
		for key := range v.Configs {
			there[key] = valueOf(here, key)
		}
		if text := differences(here, there); text != "" {
			kept[name] = text
		}
	}
	return kept
}
