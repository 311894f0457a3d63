package group

import (
	"maps"
	"math"
	"slices"

	"ottla/internal/coordinator"
	"ottla/internal/facts"
	"ottla/internal/metadata"
)

// sorted returns the sorted group ids, so that the same state produces the same
// records.
func (m *Machine) sorted() []string { return slices.Sorted(maps.Keys(m.groups)) }

// expireLater schedules the next expiry check.
func (m *Machine) expireLater(at coordinator.Moment) {
	m.timers.Set(timerKey{kind: expireOffsets}, at.Mono+m.config().Groups.RetentionCheckInterval)
}

// expire deletes expired offsets, and empty groups with no offsets left (KIP-211):
//
//  1. A rebalancing group keeps all offsets (group.expires). Every group keeps the
//     offsets of its subscribed topics.
//  2. An offset with its own retention expires after that time. Other offsets expire
//     offsets.retention.minutes after their commit, and after the last member that read
//     their topic. Kafka waits for the latter only in an empty classic group.
//  3. An offset that an open transaction may change is kept.
//  4. The progress of a share group counts as offsets, but ends only with its topics. A
//     group that returned without it would skip the records that wait for it.
//  5. An offset that a mirror has copied is kept while its source has the group. The
//     source may be away for longer than the retention, and a failover needs the offset.
//
// It also deletes the offsets of deleted topics, in case the disk was full when the
// topic was deleted.
func (m *Machine) expire(at coordinator.Moment, _ timerKey) coordinator.Output {
	m.expireLater(at)
	out := m.forgetTopics(at, nil)
	for _, id := range m.sorted() {
		g := m.groups[id]
		records, left := m.expireGroup(at, g)
		out.Records = append(out.Records, records...)
		if share, is := g.(*shareGroup); is {
			left = len(share.topics) > 0 || share.job(at) != nil
		}
		if !left && g.empty() {
			out.Records = append(out.Records, g.tombstones()...)
		}
	}
	return out
}

// expireGroup expires the offsets of one group. left reports whether any remain.
func (m *Machine) expireGroup(at coordinator.Moment, g group) (records []coordinator.Record, left bool) {
	offsets, now := m.offsets[g.id()], at.Expiry()
	if offsets == nil {
		return nil, false
	}
	left = len(offsets.pending) > 0
	if !g.empty() && g.expires() {
		m.noteReaders(g.id())
		offsets.noteUnread(g)
	}
	var expired moves
	for _, topic := range slices.Sorted(maps.Keys(offsets.committed)) {
		if m.keeps(g, topic) {
			left = true
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(offsets.committed[topic])) {
			if now < m.expiry(at, g, topic, id) {
				left = true
				continue
			}
			records = append(records, offsetTombstone(g.id(), topic, id))
			expired.add(topic, id, offsets.committed[topic][id].offset, -1)
		}
	}
	expired.record(m.activity, g.id(), facts.Event{Kind: facts.OffsetsExpired, Detail: "the group has not used them for offsets.retention.minutes"})
	return records, left
}

// keeps reports whether no offset of a topic may expire in the group's current state.
func (m *Machine) keeps(g group, topic string) bool {
	return !g.expires() || !m.config().OffsetsExpire() || g.subscribed(topic)
}

const never int64 = math.MaxInt64

// expiry returns when a committed offset expires, in ms, unless the group keeps its topic.
func (m *Machine) expiry(at coordinator.Moment, g group, topic string, partition int32) int64 {
	offsets := m.offsets[g.id()]
	c := offsets.committed[topic][partition]
	switch {
	case offsets.unstable(topic, partition), c.mirrored && at.Image.MirrorsGroup(g.id()):
		return never
	case c.expires >= 0:
		return c.expires
	}
	since, retention := max(c.timestamp, offsets.unreadSince(g, topic)), m.config().Groups.OffsetsRetention.Milliseconds()
	return min(since, never-retention) + retention
}

// unreadSince returns a time since which no member has subscribed to a topic. The group's last change is
// such a time. But the readers of other topics may come and go for ever, so an earlier one is remembered.
func (o *groupOffsets) unreadSince(g group, topic string) int64 {
	if ms, noted := o.unread[topic]; noted {
		return ms
	}
	return g.changedMs()
}

// noteUnread remembers unreadSince for the topics without a subscription.
func (o *groupOffsets) noteUnread(g group) {
	maps.DeleteFunc(o.unread, func(topic string, _ int64) bool { return o.committed[topic] == nil })
	for topic := range o.committed {
		if g.subscribed(topic) {
			continue
		}
		if o.unread == nil {
			o.unread = map[string]int64{}
		}
		o.unread[topic] = o.unreadSince(g, topic)
	}
}

// noteReaders precedes a request of a member, which may change the group.
func (m *Machine) noteReaders(id string) {
	g, o := m.groups[id], m.offsets[id]
	switch {
	case g == nil || o == nil:
	case g.empty():
		o.noteUnread(g)
	case len(o.unread) > 0 && (g.expires() || g.state() == string(classicStable)): // the subscriptions are known
		maps.DeleteFunc(o.unread, func(topic string, _ int64) bool { return g.subscribed(topic) })
	}
}

// forgetTopics deletes the offsets of deleted topics. If topics is nil, it checks all
// topics. A recreated topic is a different topic: offsets with its id are kept.
func (m *Machine) forgetTopics(at coordinator.Moment, topics []metadata.TopicDelta) coordinator.Output {
	out := coordinator.Output{Split: true}
	if topics == nil {
		m.forgetWhere(&out, at, nil)
		return out
	}
	gone := map[string]bool{}
	for _, d := range topics {
		if d.New == nil && d.Old != nil {
			gone[d.Old.Name] = true
		}
	}
	if len(gone) > 0 {
		m.forgetWhere(&out, at, gone)
	}
	return out
}

// forgetWhere deletes the offsets of deleted topics. If named is not nil, it checks
// only those topics.
func (m *Machine) forgetWhere(out *coordinator.Output, at coordinator.Moment, named map[string]bool) {
	gone := func(topic string, id metadata.UUID) bool {
		return (named == nil || named[topic]) && goneTopic(at.Image.TopicByName(topic), id, named[topic])
	}
	for _, id := range slices.Sorted(maps.Keys(m.offsets)) {
		for _, o := range m.offsets[id].places(gone) {
			out.Records = append(out.Records, offsetTombstone(id, o.topic, o.partition))
		}
	}
}

// goneTopic reports whether an offset's topic was deleted. now is the current topic
// with that name. Offsets from an older Kafka have no topic id and use went, which is
// set if a topic with that name was deleted.
func goneTopic(now *metadata.Topic, id metadata.UUID, went bool) bool {
	switch {
	case now == nil:
		return true
	case id == metadata.UUID{}:
		return went
	}
	return now.ID != id
}
