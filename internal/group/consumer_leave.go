package group

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// consumerLeave removes a member from its group. A static member that leaves with
// epoch -2 stays until its session expires.
func (m *Machine) consumerLeave(at coordinator.Moment, req *kmsg.ConsumerGroupHeartbeatRequest) (coordinator.Output, *kmsg.ConsumerGroupHeartbeatResponse, *refusal) {
	var out coordinator.Output
	g, fail := m.consumerGroup(req.Group)
	if fail != nil {
		return out, nil, fail
	}
	resp := newHeartbeatResponse(req)
	resp.MemberID, resp.MemberEpoch = &req.MemberID, req.MemberEpoch
	member := g.members[req.MemberID]
	if req.InstanceID != nil {
		member = g.static(req.InstanceID)
		fail = checkInstance(member, req.MemberID, *req.InstanceID)
	} else if member == nil {
		fail = unknownMember(g, req.MemberID)
	}
	switch {
	case fail != nil:
		return out, nil, fail
	case req.InstanceID != nil && req.MemberEpoch == epochLeaveStatic:
		g.noteGone(member, memberLeft, false)
		out.Records = []coordinator.Record{member.leftForNow().assignmentRecord(g.groupID)}
	default:
		g.noteGone(member, memberLeft, true)
		out = g.fence(at, member)
	}
	return out, resp, nil
}

// consumerGroup returns the consumer group of an id.
func (m *Machine) consumerGroup(id string) (*consumerGroup, *refusal) {
	return groupOf[*consumerGroup](m, id, Consumer)
}

// leave implements leavable. An administrator or a classic client removes members by
// member id, or static members by instance id. Their partitions are freed immediately,
// and the group epoch is bumped once.
func (g *consumerGroup) leave(at coordinator.Moment, members []kmsg.LeaveGroupRequestMember) (out coordinator.Output, errs []error) {
	var gone []*consumerMember
	errs = make([]error, len(members))
	for i, who := range members {
		member := g.members[who.MemberID]
		if who.InstanceID != nil {
			member = g.static(who.InstanceID)
		}
		switch {
		case member == nil:
			errs[i] = protocol.UnknownMemberID
		case who.InstanceID != nil && who.MemberID != "" && who.MemberID != member.id:
			errs[i] = protocol.FencedInstanceID
		case !slices.Contains(gone, member):
			g.noteGone(member, leaving(who), len(gone) == 0)
			gone = append(gone, member)
		}
	}
	if len(gone) > 0 {
		out = g.fence(at, gone...)
	}
	return out, errs
}

// fence removes members, frees their partitions and bumps the group epoch. The next
// heartbeat of another member computes the assignment.
func (g *consumerGroup) fence(at coordinator.Moment, gone ...*consumerMember) (out coordinator.Output) {
	names, use := maps.Clone(g.names), maps.Clone(g.regexUse)
	for _, member := range gone {
		out.Records = append(out.Records, member.tombstones(g.groupID)...)
		for _, name := range member.sub.SubscribedTopicNames {
			add(names, name, -1)
		}
		if regex := member.regex(); regex != "" {
			add(use, regex, -1)
		}
	}
	for _, regex := range slices.Sorted(maps.Keys(g.regexes)) {
		if use[regex] == 0 && g.regexUse[regex] > 0 {
			out.Records = append(out.Records, newRecord(&ConsumerGroupRegularExpressionKey{g.groupID, regex}, nil))
			continue
		}
		for _, name := range g.regexes[regex].Topics {
			names[name]++
		}
	}
	if g.classics > 0 {
		g.downgradeNext(at)
	}
	hash := g.m.hashes.of(at.Image, slices.Sorted(maps.Keys(names)))
	out.Records = append(out.Records, newRecord(&ConsumerGroupMetadataKey{g.groupID}, &ConsumerGroupMetadataValue{Epoch: g.epoch + 1, MetadataHash: hash}))
	return out
}

// fenceAgain is the retry delay if the records that fence a member cannot be written.
const fenceAgain = time.Second

// due fences a member whose session or revoke timeout expired. It ignores the revoke
// timeout if the revocation is already written. The timer is set again in case the
// write fails. A successful write cancels it.
func (g *consumerGroup) due(at coordinator.Moment, key timerKey) coordinator.Output {
	member := g.members[key.member]
	if member == nil || key.kind == joinTimeout && !member.classic() ||
		key.kind == revokeTimeout && (member.state != unrevokedPartitions || member.epoch == epochLeaveStatic) {
		return coordinator.Output{}
	}
	g.m.timers.Set(key, at.Mono+fenceAgain)
	g.noteGone(member, timeouts[key.kind], true)
	return g.fence(at, member)
}

// loaded starts the members' session and revoke timers.
func (g *consumerGroup) loaded(at coordinator.Moment) coordinator.Output {
	own := g.m.config().ConsumerGroup(at.Image.Configs(metadata.ResourceGroup, g.groupID))
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		member := g.members[id]
		g.m.timers.Set(timerKey{g.groupID, id, sessionTimeout}, at.Mono+member.session(own.SessionTimeout))
		if member.classic() {
			g.m.timers.Cancel(timerKey{g.groupID, id, joinTimeout})
			g.downgradeNext(at)
		}
		if member.state == unrevokedPartitions && member.epoch != epochLeaveStatic {
			g.m.timers.Set(timerKey{g.groupID, id, revokeTimeout}, at.Mono+time.Duration(member.sub.RebalanceTimeoutMs)*time.Millisecond)
		}
	}
	return coordinator.Output{}
}
