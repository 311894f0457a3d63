package sim

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
	"ottla/internal/record"
)

// groupState is what the committed records say about a group. It is folded here
// and not by group.Machine, whose mistakes it must not share.
type groupState struct {
	name   string
	epoch  int32              // or generation; 0 if unknown
	leader string             // of a classic group
	owned  map[string][]int32 // partitions of the workload's topic, by member
}

// The types of records in __consumer_offsets.
const (
	offsetRecord           = 1
	classicGroupRecord     = 2
	consumerGroupRecord    = 3
	memberAssignmentRecord = 8
)

// checkGroups checks a committed batch of __consumer_offsets, once.
func (w *world) checkGroups(log *committedLog, b record.Batch) {
	if b.NextOffset() <= log.folded {
		return
	}
	for r, err := range b.Records(w.codecs) {
		if r.Offset != log.folded {
			clear(log.groups) // the cleaner was faster than the inspection
		}
		log.folded = r.Offset + 1
		if err == nil && !b.IsControl() {
			err = w.checkGroupRecord(log, r)
		}
		if err != nil {
			w.fail("P5", "offset %d of __consumer_offsets: %v", r.Offset, err)
		}
	}
}

func (w *world) checkGroupRecord(log *committedLog, r record.Record) error {
	var key kmsg.GroupMetadataKey // all keys begin as this one
	if err := key.ReadFrom(r.Key); err != nil {
		return err
	}
	g := log.groups[key.Group]
	if g == nil {
		g = &groupState{name: key.Group, owned: map[string][]int32{}}
		log.groups[key.Group] = g
	}
	switch kind := key.Version; {
	case kind == memberAssignmentRecord:
		return w.checkMember(g, r)
	case kind == offsetRecord && r.Value != nil && w.mirror != nil && !w.isMirror():
		return w.mirror.noteCommit(r)
	case kind != classicGroupRecord && kind != consumerGroupRecord:
	case r.Value == nil:
		delete(log.groups, g.name)
	case kind == classicGroupRecord:
		return w.checkGeneration(g, r.Value)
	default:
		var v group.ConsumerGroupMetadataValue
		if err := v.Parse(versioned(r.Value)); err != nil {
			return err
		}
		w.check("G2", v.Epoch > g.epoch, "group %s has the epoch %d after %d", g.name, v.Epoch, g.epoch)
		g.epoch = v.Epoch
	}
	return nil
}

func versioned(value []byte) (body []byte, version int16) {
	return value[2:], int16(binary.BigEndian.Uint16(value))
}

// checkMember checks the assignment of a member of a consumer group. It owns a
// partition until it has revoked it (G10).
func (w *world) checkMember(g *groupState, r record.Record) error {
	var key group.ConsumerGroupCurrentMemberAssignmentKey
	var v group.ConsumerGroupCurrentMemberAssignmentValue
	err := key.Parse(r.Key)
	if r.Value != nil {
		err = errors.Join(err, v.Parse(versioned(r.Value)))
	}
	w.check("G2", v.MemberEpoch <= g.epoch || g.epoch == 0, "group %s has the epoch %d, and a member %d", g.name, g.epoch, v.MemberEpoch)
	delete(g.owned, key.MemberID)
	for _, t := range slices.Concat(v.AssignedPartitions, v.PartitionsPendingRevocation) {
		w.own(g, key.MemberID, t.Partitions)
	}
	return err
}

func (w *world) checkGeneration(g *groupState, value []byte) error {
	var v kmsg.GroupMetadataValue
	if err := v.ReadFrom(value); err != nil {
		return err
	}
	leader := ""
	if v.Leader != nil {
		leader = *v.Leader
	}
	w.check("G2", v.Generation >= g.epoch, "group %s has the generation %d after %d", g.name, v.Generation, g.epoch)
	w.check("G3", v.Generation > g.epoch || leader == g.leader, "%q and %q have led generation %d of group %s", g.leader, leader, g.epoch, g.name)
	g.epoch, g.leader = v.Generation, leader
	clear(g.owned)
	for _, member := range v.Members {
		var assignment kmsg.ConsumerMemberAssignment
		if err := assignment.ReadFrom(member.Assignment); err != nil && len(member.Assignment) > 0 {
			return err
		}
		for _, t := range assignment.Topics {
			w.own(g, member.MemberID, t.Partitions)
		}
	}
	return nil
}

func (w *world) own(g *groupState, member string, partitions []int32) {
	for other, owned := range g.owned {
		shared := slices.ContainsFunc(partitions, func(p int32) bool { return slices.Contains(owned, p) })
		w.check("G1", !shared, "in group %s, %s gets the partitions %v while %s has %v", g.name, member, partitions, other, owned)
	}
	g.owned[member] = append(g.owned[member], partitions...)
}
