package group

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/group/assignor"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
)

// consumerGroup is a KIP-848 group. The broker computes the assignment, and each
// member converges on it through its own heartbeats.
//
// There are three increasing epochs. The group epoch is bumped when a subscription or
// a subscribed topic changes (G2). The assignment epoch is the group epoch that the
// target assignment was computed for. A member epoch is the assignment epoch that the
// member has reached. The invariant is:
//
//	member epoch ≤ assignment epoch ≤ group epoch
//
// A heartbeat runs these steps:
//
//  1. Find the member, or create it if its epoch is 0. A static member replaces the
//     one with its instance id that left with epoch -2, and inherits its assignment. A
//     member with a wrong epoch is fenced, unless it sent its previous epoch and may
//     have missed a reply.
//  2. Update the member's metadata and resolve its regular expression.
//  3. Bump the group epoch if the subscription or the metadata hash of the group's
//     topics changed.
//  4. Compute the target assignment of all members from the previous one, if the group
//     epoch is ahead of the assignment epoch and the last assignment is at least
//     consumer.assignment.interval.ms old.
//  5. Reconcile the member with its target (see reconciliation). First it revokes
//     partitions, then its epoch advances, then it gets the partitions that no member
//     holds (G10).
//
// Every change is a record, in Kafka's order. The group does not change until the
// records are applied. A member is fenced if its session expires or it does not revoke
// within its rebalance timeout. Its partitions are then free, and it must rejoin with
// epoch 0.
//
// Rejected: computing the target when a member leaves, as a classic group does. No
// member can use it before the next heartbeat, and every departure would cost one
// assignment.
type consumerGroup struct {
	m       *Machine
	groupID string

	epoch           int32
	epochMs         int64 // the timestamp of the record with epoch
	metadataHash    int64
	assignmentEpoch int32
	assignmentTime  int64 // in ms since 1970; 0 if written by Kafka 4.2 or older
	members         map[string]*consumerMember
	target          map[string][]assignor.TopicPartitions
	regexes         map[string]*ConsumerGroupRegularExpressionValue
	// legacyMetadata is set while the log has Kafka 4.0's topic metadata record. The next
	// change deletes that record.
	legacyMetadata bool

	// Derived from the fields above.

	statics   map[string]string // instance id → member id
	names     map[string]int    // topic name → members that subscribe to it by name
	regexUse  map[string]int    // regular expression → members
	assignors map[string]int    // name → members that prefer it
	held      map[partitionID]int
	// classics counts the members of the classic protocol, supporters those of them
	// that support each of their protocols.
	classics   int
	supporters map[string]int

	// Soft state, not persisted.

	// checked is the image that the metadata hash was verified against.
	checked *metadata.Image
	// resolved is the image that the regular expressions were last matched against, at
	// resolvedAt (Moment.Wall). matches holds the result until a heartbeat consumes it. No
	// new match is requested before matchingUntil (Moment.Mono).
	resolved      *metadata.Image
	resolvedAt    int64
	matches       *matches
	matchingUntil time.Duration
}

type partitionID struct {
	topic     recordschema.UUID
	partition int32
}

// firstEpoch is the epoch of a group that has no record yet, as in Kafka.
const firstEpoch = 1

func newConsumerGroup(m *Machine, id string) *consumerGroup {
	return &consumerGroup{
		m: m, groupID: id, epoch: firstEpoch, assignmentEpoch: firstEpoch, members: map[string]*consumerMember{}, target: map[string][]assignor.TopicPartitions{},
		regexes: map[string]*ConsumerGroupRegularExpressionValue{},
		statics: map[string]string{}, names: map[string]int{}, regexUse: map[string]int{}, assignors: map[string]int{},
		held: map[partitionID]int{}, supporters: map[string]int{},
	}
}

func (g *consumerGroup) id() string { return g.groupID }

func (*consumerGroup) kind() Kind { return Consumer }

func (*consumerGroup) protocolType() string { return "consumer" }

func (g *consumerGroup) empty() bool { return len(g.members) == 0 }

func (g *consumerGroup) size() int { return len(g.members) }

// state returns Assigning if an assignment is due, and Reconciling while a member has
// not reached its target.
func (g *consumerGroup) state() string {
	switch {
	case g.empty():
		return "Empty"
	case g.epoch > g.assignmentEpoch:
		return "Assigning"
	}
	for _, m := range g.members {
		if !m.reconciled(g.assignmentEpoch) {
			return "Reconciling"
		}
	}
	return "Stable"
}

func (g *consumerGroup) subscribed(topic string) bool {
	if g.names[topic] > 0 {
		return true
	}
	for _, r := range g.regexes {
		if slices.Contains(r.Topics, topic) {
			return true
		}
	}
	return false
}

func (g *consumerGroup) checkCommit(c commitBy) (partitionCheck, error) {
	m := g.members[c.memberID]
	switch {
	case c.outsider(g):
		return nil, nil
	case m == nil:
		return nil, protocol.UnknownMemberID
	}
	return c.checkEpoch(m.epoch, m.classic(), func(_ string, topic metadata.UUID, partition int32) (int32, bool) {
		if since, ok := assignedSince(m.assigned, topic, partition); ok {
			return since, true
		}
		return assignedSince(m.revoking, topic, partition)
	})
}

func (g *consumerGroup) checkFetch(memberID *string, epoch int32) error {
	return checkFetchEpoch(g.members, memberID, epoch, func(m *consumerMember) int32 { return m.epoch })
}

func (g *consumerGroup) checkDelete() error {
	if !g.empty() {
		return protocol.NonEmptyGroup
	}
	return nil
}

// checkDeleteOffsets always succeeds. Kafka allows deleting the offsets of
// unsubscribed topics.
func (*consumerGroup) checkDeleteOffsets() error { return nil }

// tombstones follows Kafka's order: current assignments, target assignments, member
// metadata, then the group.
func (g *consumerGroup) tombstones() []coordinator.Record {
	ids := slices.Sorted(maps.Keys(g.members))
	var records []coordinator.Record
	for _, id := range ids {
		records = append(records, newRecord(&ConsumerGroupCurrentMemberAssignmentKey{g.groupID, id}, nil))
	}
	for _, id := range ids {
		records = append(records, newRecord(&ConsumerGroupTargetAssignmentMemberKey{g.groupID, id}, nil))
	}
	records = append(records, newRecord(&ConsumerGroupTargetAssignmentMetadataKey{g.groupID}, nil))
	for _, id := range ids {
		records = append(records, newRecord(&ConsumerGroupMemberMetadataKey{g.groupID, id}, nil))
	}
	for _, regex := range slices.Sorted(maps.Keys(g.regexes)) {
		records = append(records, newRecord(&ConsumerGroupRegularExpressionKey{g.groupID, regex}, nil))
	}
	return append(records,
		newRecord(&ConsumerGroupPartitionMetadataKey{g.groupID}, nil),
		newRecord(&ConsumerGroupMetadataKey{g.groupID}, nil))
}

// touch does nothing. A commit does not count as a heartbeat in this protocol.
func (*consumerGroup) touch(coordinator.Moment, string) {}

// expires implements group. Subscriptions are unknown until all regular expressions are matched.
func (g *consumerGroup) expires() bool {
	for regex := range g.regexUse {
		if g.regexes[regex] == nil {
			return false
		}
	}
	return true
}

func (g *consumerGroup) changedMs() int64 { return g.epochMs }

// topicsChanged does nothing. The next heartbeat checks the latest image.
func (*consumerGroup) topicsChanged(coordinator.Moment, []metadata.TopicDelta) coordinator.Output {
	return coordinator.Output{}
}

// setMember stores a member, or removes it if m is nil. It updates the derived fields.
func (g *consumerGroup) setMember(id string, m *consumerMember) {
	if old := g.members[id]; old != nil {
		g.count(old, -1)
		delete(g.members, id)
	}
	if m != nil {
		g.members[id] = m
		g.count(m, 1)
	}
}

func (g *consumerGroup) count(m *consumerMember, by int) {
	g.m.kept.add(by * m.size())
	if instance := m.sub.InstanceID; instance != nil {
		switch {
		case by > 0:
			g.statics[*instance] = m.id
		case g.statics[*instance] == m.id:
			delete(g.statics, *instance)
		}
	}
	for _, name := range m.sub.SubscribedTopicNames {
		add(g.names, name, by)
	}
	if m.classic() {
		g.classics += by
	}
	for _, p := range m.protocols() {
		add(g.supporters, p.name, by)
	}
	if regex := m.regex(); regex != "" {
		add(g.regexUse, regex, by)
	}
	if m.sub.ServerAssignor != nil {
		add(g.assignors, *m.sub.ServerAssignor, by)
	}
	for _, lists := range [][]CurrentTopicPartitions{m.assigned, m.revoking} {
		for _, tp := range lists {
			for _, p := range tp.Partitions {
				add(g.held, partitionID{tp.TopicID, p}, by)
			}
		}
	}
}

// add adjusts a count and deletes the key at zero.
func add[K comparable](counts map[K]int, key K, by int) {
	if counts[key] += by; counts[key] == 0 {
		delete(counts, key)
	}
}

// static returns the static member of an instance id, nil when there is none.
func (g *consumerGroup) static(instance *string) *consumerMember {
	if instance == nil {
		return nil
	}
	return g.members[g.statics[*instance]]
}

// preferredAssignor returns the offered assignor that most members prefer. counts
// holds the members' votes. Ties go to the one that the broker lists first.
func preferredAssignor(counts map[string]int, offered []string) string {
	if len(offered) == 0 {
		return assignor.UniformName
	}
	return slices.MaxFunc(offered, func(x, y string) int { return cmp.Compare(counts[x], counts[y]) })
}
