package group

import (
	"maps"
	"slices"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// Share is the kind of share groups.
const Share Kind = "share"

// shareGroup is a group of KIP-932. Its epochs are those of a consumerGroup. But
// partitions are not exclusive, so a member gets its target at once and revokes
// nothing. The group commits no offsets: its progress is in the share coordinator
// (package share).
//
// A heartbeat:
//
//  1. Find the group and the member, or make them when the epoch is 0.
//  2. If a subscribed partition has no state in the share coordinator, a
//     stateJob creates it first. Then the heartbeat begins again.
//  3. The group epoch grows when a subscription, a subscribed topic or ottla.share.order changed.
//  4. When the group epoch is ahead of the assignment epoch, and the last
//     assignment is share.assignment.interval.ms old, a new one is computed.
//  5. The member takes its target.
//
// Rejected: to answer first and create the state in the background, as Kafka
// does. A new group would wait a heartbeat interval for its first record.
type shareGroup struct {
	m       *Machine
	groupID string

	meta       ShareGroupMetadataValue
	assignment ShareGroupTargetAssignmentMetadataValue
	members    map[string]*shareMember
	target     map[string][]TargetTopicPartitions
	topics     shareTopics

	// checked is an image for which the metadata hash is right and all partitions
	// are initialized. It is soft, and every record of the group clears it.
	checked *metadata.Image
}

// shareMember is a member of a share group. A change makes another one.
type shareMember struct {
	sub     ShareGroupMemberMetadataValue
	current ShareGroupCurrentMemberAssignmentValue
}

// size is what a member keeps, 0 for nil.
func (s *shareMember) size() int {
	if s == nil {
		return 0
	}
	n := keptMember + len(s.sub.ClientID) + namesSize(s.sub.SubscribedTopicNames)
	if s.sub.RackID != nil {
		n += len(*s.sub.RackID)
	}
	return n
}

func newShareGroup(m *Machine, id string) *shareGroup {
	g := &shareGroup{m: m, groupID: id, members: map[string]*shareMember{}, target: map[string][]TargetTopicPartitions{}, topics: shareTopics{}}
	g.meta.Epoch, g.assignment.AssignmentEpoch = firstEpoch, firstEpoch
	return g
}

// obtainShare returns a share group. If there is no group of that id it returns
// a new one, which exists once one of its records is applied.
func (m *Machine) obtainShare(id string) (*shareGroup, *refusal) {
	if m.groups[id] == nil {
		return newShareGroup(m, id), nil
	}
	return groupOf[*shareGroup](m, id, Share)
}

func (g *shareGroup) id() string                     { return g.groupID }
func (*shareGroup) kind() Kind                       { return Share }
func (*shareGroup) protocolType() string             { return "share" }
func (g *shareGroup) empty() bool                    { return len(g.members) == 0 }
func (g *shareGroup) size() int                      { return len(g.members) }
func (*shareGroup) subscribed(string) bool           { return false }
func (*shareGroup) touch(coordinator.Moment, string) {}
func (*shareGroup) expires() bool                    { return false }
func (*shareGroup) changedMs() int64                 { return 0 }
func (*shareGroup) checkFetch(*string, int32) error  { return nil }
func (*shareGroup) checkDeleteOffsets() error        { return protocol.GroupIDNotFound }

func (*shareGroup) checkCommit(commitBy) (partitionCheck, error) {
	return nil, protocol.GroupIDNotFound
}

func (g *shareGroup) state() string {
	if g.empty() {
		return "Empty"
	}
	return "Stable"
}

func (g *shareGroup) config(at coordinator.Moment) config.ShareGroup {
	return g.m.config().ShareGroup(at.Image.Configs(metadata.ResourceGroup, g.groupID))
}

// shareStateRemains tells Coordinator.DeleteGroups to call deleteShareGroup.
const shareStateRemains = protocol.CoordinatorLoadInProgress

func (g *shareGroup) checkDelete() error {
	if !g.empty() {
		return protocol.NonEmptyGroup
	}
	return shareStateRemains
}

// tombstones forget an empty group, in Kafka's order.
func (g *shareGroup) tombstones() []coordinator.Record {
	return []coordinator.Record{
		newRecord(&ShareGroupTargetAssignmentMetadataKey{g.groupID}, nil),
		newRecord(&ShareGroupStatePartitionMetadataKey{g.groupID}, nil),
		newRecord(&ShareGroupMetadataKey{g.groupID}, nil),
	}
}

func (g *shareGroup) discard() {
	for id := range g.members {
		g.setMember(id, nil)
	}
	g.setTopics(shareTopics{})
}

// setMember puts a member into the group; nil takes it out.
func (g *shareGroup) setMember(id string, member *shareMember) {
	g.m.kept.add(member.size() - g.members[id].size())
	if g.members[id] = member; member == nil {
		delete(g.members, id)
		g.m.timers.Cancel(timerKey{g.groupID, id, sessionTimeout})
	}
}

func (g *shareGroup) setTopics(topics shareTopics) {
	g.m.kept.add(topics.size() - g.topics.size())
	g.topics = topics
}

func (g *shareGroup) epochRecord(epoch int32, hash int64) coordinator.Record {
	return newRecord(&ShareGroupMetadataKey{g.groupID}, &ShareGroupMetadataValue{Epoch: epoch, MetadataHash: hash})
}

// metadataHash covers the order of keys too, because the assignment depends on it.
func (g *shareGroup) metadataHash(at coordinator.Moment, names []string) int64 {
	hash := g.m.hashes.of(at.Image, names)
	if g.config(at).OrderByKey {
		return ^hash
	}
	return hash
}

// namesWith returns the subscribed topics, ascending, if one member subscribes
// to own instead of what it does now.
func (g *shareGroup) namesWith(memberID string, own []string) []string {
	names := slices.Clone(own)
	last := own
	for id, member := range g.members {
		if theirs := member.sub.SubscribedTopicNames; id != memberID && !slices.Equal(theirs, last) {
			names, last = append(names, theirs...), theirs
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// remove returns the records that take a member out.
func (g *shareGroup) remove(at coordinator.Moment, id string, why cause) []coordinator.Record {
	sub := g.member(id).sub
	g.m.note(g, why.of(id, Client{ID: sub.ClientID, Host: sub.ClientHost}, 0, true))
	return []coordinator.Record{
		newRecord(&ShareGroupCurrentMemberAssignmentKey{g.groupID, id}, nil),
		newRecord(&ShareGroupTargetAssignmentMemberKey{g.groupID, id}, nil),
		newRecord(&ShareGroupMemberMetadataKey{g.groupID, id}, nil),
		g.epochRecord(g.meta.Epoch+1, g.metadataHash(at, g.namesWith(id, nil))),
	}
}

// due removes a member whose session is over. The timer is set again, in case
// that the records cannot be written.
func (g *shareGroup) due(at coordinator.Moment, key timerKey) coordinator.Output {
	if key.kind != sessionTimeout || g.members[key.member] == nil {
		return coordinator.Output{}
	}
	g.m.timers.Set(key, at.Mono+fenceAgain)
	return coordinator.Output{Records: g.remove(at, key.member, sessionOver)}
}

// loaded begins the sessions of the members.
func (g *shareGroup) loaded(at coordinator.Moment) coordinator.Output {
	timeout := g.config(at).SessionTimeout
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		g.m.timers.Set(timerKey{g.groupID, id, sessionTimeout}, at.Mono+timeout)
	}
	return g.topicsChanged(at, nil)
}

// topicsChanged forgets deleted topics. The share coordinator deletes their
// states by itself.
func (g *shareGroup) topicsChanged(at coordinator.Moment, topics []metadata.TopicDelta) coordinator.Output {
	if topics != nil && !slices.ContainsFunc(topics, func(d metadata.TopicDelta) bool { return d.New == nil }) {
		return coordinator.Output{}
	}
	left := g.topics.existing(at.Image)
	if len(left) == len(g.topics) {
		return coordinator.Output{}
	}
	return coordinator.Output{Records: []coordinator.Record{left.record(g.groupID)}, Split: true}
}
