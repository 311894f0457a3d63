package group

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"ottla/internal/coordinator"
)

// Metrics holds a group's committed offsets and member count, for metrics.
type Metrics struct {
	Group   string
	Members int
	// Offsets is sorted by topic and partition. Omitted counts the offsets of the topics
	// that were left out.
	Offsets []CommittedOffset
	Omitted int
	// Topics are those that the members are known to subscribe to, sorted.
	Topics []string
	// State is zero for a share group.
	State State
}

// CommittedOffset is an offset that a group committed.
type CommittedOffset struct {
	Topic     string
	Partition int32
	Offset    int64
	// Subscribed is true if a member may be reading the topic.
	Subscribed bool
	// Done counts the offsets after Offset that a share group has finished.
	Done int64
}

// metricsPiece limits the offsets and groups listed in one shard step, so that
// requests do not wait long. A group's offsets are never split across steps.
const metricsPiece = 2_000

// Metrics lists the groups of the loaded shards, those with members first. The
// argument limit bounds the number of offsets. A group without offsets counts as one.
// omitted is the number of groups left out. Metrics waits like a request. A shard
// that does not answer before ctx is done counts as one omitted group.
func (c *Coordinator) Metrics(ctx context.Context, limit int) (all []Metrics, omitted int) {
	list := func(shard int32, ids []string) {
		for limit > 0 && len(ids) > 0 {
			piece, done, err := c.metricsPiece(ctx, shard, ids, limit)
			if err != nil {
				break
			}
			ids = ids[done:]
			for i := range piece {
				limit -= max(1, len(piece[i].Offsets))
			}
			all = append(all, piece...)
		}
		omitted += len(ids)
	}
	shards := c.runtime.Led()
	slices.Sort(shards)
	empty := make([][]string, len(shards))
	for i, shard := range shards {
		var active []string
		var err error
		if active, empty[i], err = c.groupIDs(ctx, shard); err != nil {
			omitted++
		}
		list(shard, active)
	}
	for i, shard := range shards {
		list(shard, empty[i])
	}
	return all, omitted
}

// groupIDs returns the sorted ids of a shard's groups with and without members.
// It sorts outside the shard to avoid delaying requests. ShareMetrics lists the share groups.
func (c *Coordinator) groupIDs(ctx context.Context, shard int32) (active, empty []string, err error) {
	_, err = c.runtime.Do(ctx, shard, func(m *Machine, _ coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		for id, g := range m.groups {
			switch {
			case g.kind() == Share:
			case g.size() > 0:
				active = append(active, id)
			default:
				empty = append(empty, id)
			}
		}
		return coordinator.Answer(to, nil)
	})
	if err != nil {
		return nil, nil, err
	}
	slices.Sort(active)
	slices.Sort(empty)
	return active, empty, nil
}

// metricsPiece lists the groups of a prefix of ids. done is the length of that prefix.
func (c *Coordinator) metricsPiece(ctx context.Context, shard int32, ids []string, limit int) (piece []Metrics, done int, err error) {
	_, err = c.runtime.Do(ctx, shard, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		piece, done = m.metrics(at, ids, limit)
		return coordinator.Answer(to, nil)
	})
	if err != nil {
		return nil, 0, err
	}
	for i := range piece {
		piece[i].sort()
	}
	return piece, done, nil
}

func (f *Metrics) sort() {
	slices.SortFunc(f.Offsets, func(x, y CommittedOffset) int {
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	slices.Sort(f.Topics)
	f.Topics = slices.Compact(f.Topics)
}

// metrics lists groups up to the limits metricsPiece and limit. It skips deleted
// groups and share groups.
func (m *Machine) metrics(at coordinator.Moment, ids []string, limit int) (piece []Metrics, done int) {
	size := 0
	for _, id := range ids {
		if size >= metricsPiece || limit <= 0 {
			break
		}
		done++
		g := m.groups[id]
		if g == nil || g.kind() == Share {
			continue
		}
		f := Metrics{Group: id, Members: g.size(), Topics: topicsOfMembers(g), State: m.stateOf(at, g)}
		if o := m.offsets[id]; o != nil {
			f.list(g, o.committed, limit)
		}
		piece = append(piece, f)
		limit -= max(1, len(f.Offsets))
		size += 1 + len(f.Offsets) + len(f.Topics) + f.Members
	}
	return piece, done
}

// topicsOfMembers may name a topic more than once.
func topicsOfMembers(g group) (topics []string) {
	if g.empty() {
		return nil
	}
	switch g := g.(type) {
	case *classicGroup:
		if g.protoType == consumerProtocolType {
			topics = slices.Collect(maps.Keys(g.topics))
		}
	case *consumerGroup:
		topics = slices.Collect(maps.Keys(g.names))
		for _, r := range g.regexes {
			topics = append(topics, r.Topics...)
		}
	case *streamsGroup:
		topics = slices.Collect(maps.Keys(g.topology.reader))
	case *shareGroup:
		for _, m := range g.members {
			topics = append(topics, m.sub.SubscribedTopicNames...)
		}
	}
	return topics
}

// list adds a group's offsets. Each topic is added completely or not at all.
func (f *Metrics) list(g group, topics map[string]partitions, limit int) {
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		if len(f.Offsets)+len(topics[topic]) > limit {
			f.Omitted += len(topics[topic])
			continue
		}
		subscribed := g.subscribed(topic)
		for partition, at := range topics[topic] {
			f.Offsets = append(f.Offsets, CommittedOffset{Topic: topic, Partition: partition, Offset: at.offset, Subscribed: subscribed})
		}
	}
}
