package group

import (
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"ottla/internal/coordinator"
	"ottla/internal/group/streams"
	"ottla/internal/recordschema"
)

// The types of the records of streams groups. Compaction leaves them in any
// order (KAFKA-17306), so each makes its group and member if they are missing.
const (
	streamsGroupMetadata                recordType = 17
	streamsGroupMemberMetadata          recordType = 19
	streamsGroupTargetAssignmentMeta    recordType = 20
	streamsGroupTargetAssignmentMember  recordType = 21
	streamsGroupCurrentMemberAssignment recordType = 22
	streamsGroupTopology                recordType = 23
)

// keptTask is the memory of a task in the target, in its member and in holders.
const keptTask = 256

// decodedSize estimates the memory of a record that consists of short lists and
// names.
func decodedSize(v recordschema.Value) int { return 16 * len(v.AppendTo(nil, recordVersion)) }

func (m *Machine) applyStreamsGroup(r coordinator.Record, o coordinator.Origin) error {
	var key streams.MetadataKey
	var value streams.MetadataValue
	g, tombstone, err := foldInto(m, newStreamsGroup, r, &key, &key.GroupID, &value)
	switch {
	case g == nil:
	case tombstone:
		m.dropGroup(key.GroupID)
	default:
		g.meta, g.metaMs = value, o.Timestamp
	}
	return err
}

func (m *Machine) applyStreamsTopology(r coordinator.Record, _ coordinator.Origin) error {
	var key streams.TopologyKey
	var value streams.TopologyValue
	g, tombstone, err := foldInto(m, newStreamsGroup, r, &key, &key.GroupID, &value)
	switch flaw := value.Flaw(); {
	case g == nil:
	case tombstone:
		g.setTopology(noTopology())
	case flaw != "":
		return fmt.Errorf("topology of group %q: %s", key.GroupID, flaw)
	default:
		g.setTopology(newStreamsTopology(&value))
	}
	return err
}

func (m *Machine) applyStreamsMember(r coordinator.Record, _ coordinator.Origin) error {
	var key streams.MemberMetadataKey
	var value streams.MemberMetadataValue
	g, tombstone, err := foldInto(m, newStreamsGroup, r, &key, &key.GroupID, &value)
	switch {
	case g == nil:
	case tombstone:
		g.setMember(key.MemberID, nil)
		m.timers.cancelMember(g.groupID, key.MemberID)
		if g.empty() {
			m.timers.Cancel(timerKey{group: g.groupID, kind: firstAssignment})
		}
	default:
		next := g.copyOf(key.MemberID)
		next.meta = value
		g.setMember(key.MemberID, next)
	}
	return err
}

func (m *Machine) applyStreamsCurrent(r coordinator.Record, _ coordinator.Origin) error {
	var key streams.CurrentMemberAssignmentKey
	var value streams.CurrentMemberAssignmentValue
	g, tombstone, err := foldInto(m, newStreamsGroup, r, &key, &key.GroupID, &value)
	if g != nil && (!tombstone || g.members[key.MemberID] != nil) {
		next := g.copyOf(key.MemberID)
		next.Current = value.Current()
		g.setMember(key.MemberID, next)
	}
	return err
}

func (m *Machine) applyStreamsTargetMetadata(r coordinator.Record, _ coordinator.Origin) error {
	var key streams.TargetAssignmentMetadataKey
	value := streams.TargetAssignmentMetadataValue{AssignmentEpoch: firstEpoch}
	g, _, err := foldInto(m, newStreamsGroup, r, &key, &key.GroupID, &value)
	if g != nil {
		g.assignment = value
	}
	return err
}

func (m *Machine) applyStreamsTarget(r coordinator.Record, _ coordinator.Origin) error {
	var key streams.TargetAssignmentMemberKey
	var value streams.TargetAssignmentMemberValue
	g, tombstone, err := foldInto(m, newStreamsGroup, r, &key, &key.GroupID, &value)
	switch {
	case g == nil:
	case tombstone:
		g.setTarget(key.MemberID, nil)
	default:
		g.setTarget(key.MemberID, value.Tasks())
	}
	return err
}

// copyOf returns a copy of a member, or a new member.
func (g *streamsGroup) copyOf(id string) *streamsMember {
	if m := g.members[id]; m != nil {
		return new(*m)
	}
	return &streamsMember{id: id}
}

func (g *streamsGroup) setTopology(t *streamsTopology) {
	g.m.kept.add(t.size - g.topology.size)
	g.topology = t
}

func (g *streamsGroup) setTarget(id string, tasks streams.Tasks) {
	g.m.kept.add(keptTask * (len(tasks) - len(g.target[id])))
	if g.target[id] = tasks; tasks == nil {
		delete(g.target, id)
	}
}

// setMember replaces the member of an id. nil removes it.
func (g *streamsGroup) setMember(id string, m *streamsMember) {
	if old := g.members[id]; old != nil {
		delete(g.members, id)
		g.m.kept.add(-old.size())
		g.endpoints -= old.digest()
		for _, task := range old.held() {
			if g.holders[task] = slices.DeleteFunc(g.holders[task], func(h *streamsMember) bool { return h == old }); len(g.holders[task]) == 0 {
				delete(g.holders, task)
			}
		}
	}
	if m != nil {
		g.members[id] = m
		g.m.kept.add(m.size())
		g.endpoints += m.digest()
		for _, task := range m.held() {
			g.holders[task] = append(g.holders[task], m)
		}
	}
	if g.empty() {
		g.shutdown = nil
	}
}

// discard implements discardable.
func (g *streamsGroup) discard() {
	for id := range g.members {
		g.setMember(id, nil)
	}
	for id := range g.target {
		g.setTarget(id, nil)
	}
	g.setTopology(noTopology())
}

func (m *streamsMember) held() []streams.Task {
	return append(m.Assigned.Sorted(), m.Revoking.Sorted()...)
}

func (m *streamsMember) size() int { return keptMember + 2*len(m.id) + decodedSize(&m.meta) }

// digest is a hash of the member's endpoint and tasks, 0 without an endpoint.
func (m *streamsMember) digest() int32 {
	if m == nil || m.meta.UserEndpoint == nil {
		return 0
	}
	return int32(xxh3.Hash(m.Assigned.Record().AppendTo(m.meta.UserEndpoint.AppendTo(nil, recordVersion), recordVersion)))
}
