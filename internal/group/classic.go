package group

import (
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// classicGroup is a group of the classic protocol. Its members agree on generations.
// One member, the leader, computes the assignment of each generation.
//
//  1. A member sends JoinGroup and gets a member id. It must join again with that id
//     (KIP-394), unless it is static (KIP-345) or an old client.
//  2. A new member, a changed member or a rejoining leader starts a rebalance:
//     PreparingRebalance. The other members get REBALANCE_IN_PROGRESS on their
//     heartbeats and rejoin. The JoinGroup replies are delayed.
//  3. The join phase ends when all members have joined, or after their longest
//     rebalance timeout. Missing members are removed, but static ones stay until their
//     session expires. The first rebalance of an empty group ends instead when no new
//     member has joined for group.initial.rebalance.delay.ms. This avoids one
//     rebalance per member at startup.
//  4. The generation is incremented. The members vote among the protocols that all of
//     them support. Every JoinGroup is answered: CompletingRebalance. Only the
//     leader's reply lists the members and their subscriptions.
//  5. The members send SyncGroup and wait for the leader's, which carries the
//     assignments. These are written as a GroupMetadata record. Applying it makes the
//     group Stable. Members that do not sync within the rebalance timeout are removed,
//     and the group returns to step 2.
//  6. A member that leaves or whose session expires is removed, and the group returns
//     to step 2. If it was the last member, the group becomes Empty, which is also
//     written.
//
// The durable state is the last GroupMetadata record: a Stable generation with its
// assignments, or an empty group. All state between two records is soft. An unwritten
// generation owns nothing, and a new coordinator resumes from the last written one. It
// may reuse the unwritten generation's number, because no member owned a partition in
// that generation.
//
// Rejected: writing every phase, as KIP-848 does. Older versions of Kafka and its
// tools read GroupMetadata as a stable generation.
type classicGroup struct {
	m       *Machine
	groupID string

	current classicState
	// since is when the state was entered, in ms, or -1 if unknown.
	since      int64
	generation int32
	// protoType is "" until the first member joins.
	protoType string
	// protocol is the generation's protocol, or nil if there is none.
	protocol *string
	// leader is a member id, or "" if the group is empty.
	leader string
	// downgraded is set from a downgrade until the next generation (migrate.go).
	downgraded bool
	// explained is set once an event has named the cause of the rebalance that ends this generation.
	explained bool
	classicMembers

	// pending holds the member ids that were issued but not used yet.
	pending map[string]struct{}
	// initial tracks the first rebalance of an empty group.
	initial initialRebalance
	// joiner replaces the member with the same instance id when the record of this step is
	// applied.
	joiner *classicMember
	// restartedUntil identifies the last rewind targets that have removed the members (rewind.go).
	restartedUntil int64
}

// classicState is a state's name as Kafka shows it.
type classicState string

// The states of classic groups. Dead is what DescribeGroups calls a group that
// does not exist.
const (
	classicEmpty               classicState = "Empty"
	classicPreparingRebalance  classicState = "PreparingRebalance"
	classicCompletingRebalance classicState = "CompletingRebalance"
	classicStable              classicState = "Stable"
	classicDead                classicState = "Dead"
)

// newClassicGroup returns a group without members.
func newClassicGroup(m *Machine, groupID string, wall int64) *classicGroup {
	return &classicGroup{
		m: m, groupID: groupID, current: classicEmpty, since: wall,
		classicMembers: newClassicMembers(m.kept), pending: map[string]struct{}{},
	}
}

// classicGroup returns the group, or nil if it is missing or of another kind.
func (m *Machine) classicGroup(groupID string) *classicGroup {
	g, _ := m.groups[groupID].(*classicGroup)
	return g
}

// obtainClassic returns the group, creating it if needed, and the records for that
// change. An empty group of another kind is replaced. If that group has members or is
// a share group, the error is INCONSISTENT_GROUP_PROTOCOL. A group that only has
// offsets is already classic.
func (m *Machine) obtainClassic(at coordinator.Moment, groupID string) (*classicGroup, []coordinator.Record, error) {
	former := m.groups[groupID]
	if g, ok := former.(*classicGroup); ok {
		return g, nil, nil
	}
	if former != nil && (!former.empty() || former.kind() == Share) {
		return nil, nil, protocol.InconsistentGroupProtocol
	}
	g := newClassicGroup(m, groupID, at.Wall)
	m.setGroup(groupID, g)
	switch {
	case former == nil:
		return g, []coordinator.Record{g.record(nil)}, nil
	case former.kind() == Classic:
		return g, nil, nil
	default:
		return g, append(former.tombstones(), g.record(nil)), nil
	}
}

// id implements group, and so do all methods below.
func (g *classicGroup) id() string { return g.groupID }

func (g *classicGroup) kind() Kind { return Classic }

func (g *classicGroup) state() string { return string(g.current) }

func (g *classicGroup) protocolType() string { return g.protoType }

func (g *classicGroup) empty() bool { return g.current == classicEmpty }

func (g *classicGroup) size() int { return len(g.inOrder) }

func (g *classicGroup) tombstones() []coordinator.Record {
	return []coordinator.Record{{Key: groupMetadataKey(g.groupID)}}
}

// expires implements group. Subscriptions are unknown during a rebalance.
func (g *classicGroup) expires() bool {
	return g.empty() || g.current == classicStable && g.protoType == consumerProtocolType && g.topics != nil
}

func (g *classicGroup) changedMs() int64 { return g.since }

func (g *classicGroup) checkDelete() error {
	if !g.empty() {
		return protocol.NonEmptyGroup
	}
	return nil
}

// checkDeleteOffsets implements group. Subscriptions are known only for consumers.
func (g *classicGroup) checkDeleteOffsets() error {
	if !g.empty() && g.protoType != consumerProtocolType {
		return protocol.NonEmptyGroup
	}
	return nil
}

// checkFetch allows every fetch. The classic protocol does not identify the caller.
func (g *classicGroup) checkFetch(*string, int32) error { return nil }

// checkCommit depends on whether the caller claims to be a member.
//
//   - A non-member may commit while the group is empty. In a transaction it may always
//     commit, because older versions of TxnOffsetCommit name no member.
//   - A member may commit in its generation, except between JoinGroup and SyncGroup
//     (REBALANCE_IN_PROGRESS). Its partitions may already be assigned to another
//     member then.
func (g *classicGroup) checkCommit(c commitBy) (partitionCheck, error) {
	claims := c.generation >= 0 || c.memberID != "" || c.instanceID != nil
	switch {
	case c.generation < 0 && g.empty():
		return nil, nil
	case !claims && !c.transactional:
		return nil, protocol.UnknownMemberID
	case claims:
		if err := g.checkMember(c.memberID, c.instanceID); err != nil {
			return nil, err
		}
		if !g.inGeneration(c.generation) {
			return nil, protocol.IllegalGeneration
		}
	}
	if !c.transactional && g.current == classicCompletingRebalance {
		return nil, protocol.RebalanceInProgress
	}
	return nil, nil
}

// topicsChanged implements group. The group leader watches the topics itself.
func (g *classicGroup) topicsChanged(coordinator.Moment, []metadata.TopicDelta) coordinator.Output {
	return coordinator.Output{}
}

// checkMember checks that a request may act for a member (G9).
func (g *classicGroup) checkMember(memberID string, instanceID *string) error {
	if instanceID != nil {
		switch holder := g.statics[*instanceID]; {
		case holder == nil:
			return protocol.UnknownMemberID
		case holder.id != memberID:
			return protocol.FencedInstanceID
		}
	}
	if g.byID[memberID] == nil {
		return protocol.UnknownMemberID
	}
	return nil
}
