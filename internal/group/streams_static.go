package group

import (
	"cmp"

	"ottla/internal/group/streams"
	"ottla/internal/protocol"
)

// A static member of a streams group leaves with epoch -2 and keeps its tasks until its
// session ends. The next member with its instance id takes its place without a rebalance.

// static returns the member with an instance id, or nil. likely is tried first.
func (g *streamsGroup) static(instance *string, likely string) *streamsMember {
	if m := g.members[likely]; m != nil && equalText(m.meta.InstanceID, instance) {
		return m
	}
	for _, m := range g.members {
		if equalText(m.meta.InstanceID, instance) {
			return m
		}
	}
	return nil
}

// checkInstance refuses a member that is not joining and does not own its instance id.
func (h *streamsBeat) checkInstance() *refusal {
	if h.req.InstanceID == nil {
		return nil
	}
	switch owner := h.group.static(h.req.InstanceID, h.req.MemberID); {
	case owner == nil:
		return unknownInstance(*h.req.InstanceID)
	case owner.id != h.req.MemberID:
		return fencedInstance(h.req.MemberID, *h.req.InstanceID, owner.id)
	}
	return nil
}

// takeInstance lets a member that joins replace the one that has left its instance id.
// It inherits the target, and gets those tasks like any member: its process may be another.
func (h *streamsBeat) takeInstance() *refusal {
	g, id := h.group, h.member.id
	owner := g.static(h.req.InstanceID, id)
	switch {
	case owner == nil, owner.id == id:
		return nil
	case owner.Epoch != epochLeaveStatic:
		return unreleasedInstance(id, *h.req.InstanceID, owner.id)
	}
	h.before, h.member = owner, &streamsMember{id: id, replaces: owner.id, meta: owner.meta}
	h.records = append(h.records, g.memberTombstones(owner.id)...)
	h.write(&streams.TargetAssignmentMemberKey{GroupID: g.groupID, MemberID: id}, g.target[owner.id].Record())
	return nil
}

// storedID is the id under which the group has the member's target.
func (m *streamsMember) storedID() string { return cmp.Or(m.replaces, m.id) }

// leaveForNow keeps the member and its tasks. It has stopped them, so it revokes none.
func (h *streamsBeat) leaveForNow(m *streamsMember) {
	left := streams.Current{Epoch: epochLeaveStatic, PreviousEpoch: m.PreviousEpoch, State: streams.Stable, Assigned: m.Assigned}
	h.write(&streams.CurrentMemberAssignmentKey{GroupID: h.group.groupID, MemberID: m.id}, left.Record())
}

// needsRebalance reports whether new metadata of a member may change the assignment. A static
// member may come back with another client id, host or endpoint.
func needsRebalance(before, now streams.MemberMetadataValue) bool {
	if now.InstanceID != nil {
		now.ClientID, now.ClientHost = before.ClientID, before.ClientHost
		now.UserEndpoint, now.RebalanceTimeoutMs = before.UserEndpoint, before.RebalanceTimeoutMs
	}
	return !sameRecord(&before, &now)
}

func unknownInstance(instance string) *refusal {
	return refuse(protocol.UnknownMemberID, "Instance id %s is unknown.", instance)
}

func fencedInstance(id, instance, owner string) *refusal {
	return refuse(protocol.FencedInstanceID, "Static member %s with instance id %s was fenced by member %s.", id, instance, owner)
}

func unreleasedInstance(id, instance, owner string) *refusal {
	return refuse(protocol.UnreleasedInstanceID, "Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.", id, instance, owner)
}
