package streams

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopologyOf converts the topology of a heartbeat to its record. The result
// aliases t.
func TopologyOf(t *kmsg.StreamsGroupHeartbeatRequestTopology) *TopologyValue {
	topic := func(t kmsg.TopicInfo) InternalTopic {
		return InternalTopic{
			Name: t.Topic, Partitions: t.NumPartitions, ReplicationFactor: t.ReplicationFactor,
			TopicConfigs: mapped(t.Configs, func(c kmsg.TopicInfoConfig) KeyValue { return KeyValue{Key: c.Key, Value: c.Value} }),
		}
	}
	copartition := func(g kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup) CopartitionGroup {
		return CopartitionGroup{SourceTopics: g.SourceTopics, SourceTopicRegex: g.SourceTopicRegex, RepartitionSourceTopics: g.RepartitionSourceTopics}
	}
	v := &TopologyValue{Epoch: t.Epoch}
	for _, s := range t.Subtopologies {
		v.Subtopologies = append(v.Subtopologies, Subtopology{
			SubtopologyID: s.SubtopologyID, SourceTopics: s.SourceTopics, SourceTopicRegex: s.SourceTopicRegex,
			StateChangelogTopics: mapped(s.StateChangelogTopics, topic), RepartitionSinkTopics: s.RepartitionSinkTopics,
			RepartitionSourceTopics: mapped(s.RepartitionSourceTopics, topic), CopartitionGroups: mapped(s.CopartitionGroups, copartition),
		})
	}
	return v
}

// Sorted returns a copy for comparisons. Two instances of an application may list their subtopologies and
// copartition groups in different orders.
func (v *TopologyValue) Sorted() *TopologyValue {
	sorted := func(indexes []int16) []int16 { return slices.Sorted(slices.Values(indexes)) }
	c := *v
	c.Subtopologies = mapped(v.Subtopologies, func(s Subtopology) Subtopology {
		s.CopartitionGroups = mapped(s.CopartitionGroups, func(g CopartitionGroup) CopartitionGroup {
			g.SourceTopics, g.SourceTopicRegex, g.RepartitionSourceTopics = sorted(g.SourceTopics), sorted(g.SourceTopicRegex), sorted(g.RepartitionSourceTopics)
			return g
		})
		slices.SortFunc(s.CopartitionGroups, func(a, b CopartitionGroup) int { return bytes.Compare(a.AppendTo(nil, 0), b.AppendTo(nil, 0)) })
		return s
	})
	slices.SortFunc(c.Subtopologies, func(a, b Subtopology) int { return strings.Compare(a.SubtopologyID, b.SubtopologyID) })
	return &c
}

// Inputs lists the topics that the subtopology reads.
func (s *Subtopology) Inputs() []string {
	return append(names(s.RepartitionSourceTopics), s.SourceTopics...)
}

func names(topics []InternalTopic) []string {
	return mapped(topics, func(t InternalTopic) string { return t.Name })
}

// Topics lists all topics that the topology names, ascending.
func (v *TopologyValue) Topics() (all []string) {
	for _, s := range v.Subtopologies {
		all = append(all, slices.Concat(s.Inputs(), s.RepartitionSinkTopics, names(s.StateChangelogTopics))...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Flaw returns why no set of topics can fit the topology, as a message for the
// client. It is "" for a valid topology.
func (v *TopologyValue) Flaw() string {
	if v.Epoch < 0 {
		return "Topology epoch must be non-negative."
	}
	seen := map[string]bool{}
	for _, s := range v.Subtopologies {
		if seen[s.SubtopologyID] {
			return fmt.Sprintf("Subtopology %s is defined twice.", s.SubtopologyID)
		}
		seen[s.SubtopologyID] = true
		if flaw := s.flaw(); flaw != "" {
			return flaw
		}
	}
	l := newLayout(v)
	l.findSources(func(string) int32 { return 1 })
	l.sizeRepartitions()
	for _, s := range v.Subtopologies {
		for _, t := range s.RepartitionSourceTopics {
			if l.partitions[t.Name] <= 0 {
				return fmt.Sprintf("The number of partitions of repartition topic %s is not set, and no source topic leads to it.", t.Name)
			}
		}
	}
	return ""
}

func (s *Subtopology) flaw() string {
	for _, t := range s.StateChangelogTopics {
		if t.Partitions != 0 {
			return fmt.Sprintf("Changelog topic %s must have an undefined partition count, but it is set to %d.", t.Name, t.Partitions)
		}
	}
	if len(s.Inputs()) == 0 {
		return "No source topics found for subtopology " + s.SubtopologyID
	}
	outside := func(indexes []int16, n int) bool {
		return slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= n })
	}
	for _, g := range s.CopartitionGroups {
		if outside(g.SourceTopics, len(s.SourceTopics)) || outside(g.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
			return fmt.Sprintf("A copartition group of subtopology %s refers to a topic that it does not read.", s.SubtopologyID)
		}
	}
	return ""
}
