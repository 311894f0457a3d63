package group

import (
	"slices"

	"ottla/internal/coordinator"
	"ottla/internal/recordschema"
)

// The types of the records of share groups.
const (
	shareGroupMemberMetadata          recordType = 10
	shareGroupMetadata                recordType = 11
	shareGroupTargetAssignmentMeta    recordType = 12
	shareGroupTargetAssignmentMember  recordType = 13
	shareGroupCurrentMemberAssignment recordType = 14
	shareGroupStatePartitionMetadata  recordType = 15
)

// foldShare reads a record as foldInto does, and calls apply with its group.
// value stays zero for a tombstone.
func (m *Machine) foldShare(r coordinator.Record, key recordKey, id *string, value recordschema.Value, apply func(g *shareGroup, tombstone bool)) error {
	g, tombstone, err := foldInto(m, newShareGroup, r, key, id, value)
	if g != nil {
		g.checked = nil
		apply(g, tombstone)
	}
	return err
}

func (m *Machine) applyShareGroup(r coordinator.Record, _ coordinator.Origin) error {
	var key ShareGroupMetadataKey
	var value ShareGroupMetadataValue
	return m.foldShare(r, &key, &key.GroupID, &value, func(g *shareGroup, tombstone bool) {
		if g.meta = value; tombstone {
			m.dropGroup(g.groupID)
		}
	})
}

// member returns a copy of a member, the zero value for an unknown one.
func (g *shareGroup) member(id string) shareMember {
	if member := g.members[id]; member != nil {
		return *member
	}
	return shareMember{}
}

func (m *Machine) applyShareMember(r coordinator.Record, _ coordinator.Origin) error {
	var key ShareGroupMemberMetadataKey
	var value ShareGroupMemberMetadataValue
	return m.foldShare(r, &key, &key.GroupID, &value, func(g *shareGroup, tombstone bool) {
		if tombstone {
			g.setMember(key.MemberID, nil)
			return
		}
		slices.Sort(value.SubscribedTopicNames)
		g.setMember(key.MemberID, &shareMember{value, g.member(key.MemberID).current})
	})
}

// applyShareCurrent ignores a tombstone: that of the member follows it.
func (m *Machine) applyShareCurrent(r coordinator.Record, _ coordinator.Origin) error {
	var key ShareGroupCurrentMemberAssignmentKey
	var value ShareGroupCurrentMemberAssignmentValue
	return m.foldShare(r, &key, &key.GroupID, &value, func(g *shareGroup, tombstone bool) {
		if !tombstone {
			g.setMember(key.MemberID, &shareMember{g.member(key.MemberID).sub, value})
		}
	})
}

func (m *Machine) applyShareTargetMetadata(r coordinator.Record, _ coordinator.Origin) error {
	var key ShareGroupTargetAssignmentMetadataKey
	var value ShareGroupTargetAssignmentMetadataValue
	return m.foldShare(r, &key, &key.GroupID, &value, func(g *shareGroup, _ bool) { g.assignment = value })
}

func (m *Machine) applyShareTarget(r coordinator.Record, _ coordinator.Origin) error {
	var key ShareGroupTargetAssignmentMemberKey
	var value ShareGroupTargetAssignmentMemberValue
	return m.foldShare(r, &key, &key.GroupID, &value, func(g *shareGroup, tombstone bool) {
		if g.target[key.MemberID] = value.TopicPartitions; tombstone {
			delete(g.target, key.MemberID)
		}
	})
}

func (m *Machine) applyShareTopics(r coordinator.Record, _ coordinator.Origin) error {
	var key ShareGroupStatePartitionMetadataKey
	var value ShareGroupStatePartitionMetadataValue
	return m.foldShare(r, &key, &key.GroupID, &value, func(g *shareGroup, _ bool) { g.setTopics(shareTopicsOf(&value)) })
}
