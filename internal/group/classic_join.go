package group

import (
	"bytes"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

const (
	// newMemberTimeout is how long a member may wait for its first generation. A waiting
	// client sends nothing, so its failure cannot be detected.
	newMemberTimeout = 5 * time.Minute
	// maxPending limits the member ids that were issued but not used yet.
	maxPending = 10_000
)

// joinStep holds the state of a JoinGroup being handled.
type joinStep struct {
	at        coordinator.Moment
	waiter    waiter
	client    Client
	req       *kmsg.JoinGroupRequest
	protocols []classicProtocol
	out       coordinator.Output
	activity  *activity.Store
}

// JoinGroup handles JoinGroup, versions 0–9. A member joins, rejoins, or asks for a
// member id. The reply waits for the end of the rebalance that the request starts or
// joins.
//
// Errors: INVALID_SESSION_TIMEOUT, INCONSISTENT_GROUP_PROTOCOL, UNKNOWN_MEMBER_ID,
// FENCED_INSTANCE_ID, MEMBER_ID_REQUIRED (rejoin with the id in the reply),
// GROUP_MAX_SIZE_REACHED.
func (m *Machine) JoinGroup(at coordinator.Moment, to coordinator.Ticket, c Client, req *kmsg.JoinGroupRequest) coordinator.Output {
	m.heardFrom(req.Group)
	j := joinStep{at: at, waiter: waiter{to, req.Version}, client: c, req: req, protocols: classicProtocols(req.Protocols), activity: m.activity}
	limits := m.config().Groups
	if s := millis(req.SessionTimeoutMillis); s < limits.MinSessionTimeout || s > limits.MaxSessionTimeout {
		err := refuse(protocol.InvalidSessionTimeout, "the session timeout %v is not between %v and %v", s, limits.MinSessionTimeout, limits.MaxSessionTimeout)
		return j.refuse(err, req.MemberID)
	}
	if req.Version == 0 {
		req.RebalanceTimeoutMillis = req.SessionTimeoutMillis
	}
	if req.MemberID != "" && m.classicGroup(req.Group) == nil && m.vacant(req.Group) {
		return j.refuse(protocol.UnknownMemberID, req.MemberID)
	}
	if err := j.admit(m); err != nil {
		return j.refuse(err, req.MemberID)
	}
	for i, p := range j.protocols { // a member must not keep the whole request alive
		j.protocols[i].metadata = bytes.Clone(p.metadata)
	}
	if g, ok := m.groups[req.Group].(*consumerGroup); ok && !g.empty() {
		return j.joinConsumers(g)
	}
	g, records, err := m.obtainClassic(at, req.Group)
	if err != nil {
		return j.refuse(err, "")
	}
	j.out.Records = records
	j.decide(g)
	return j.out
}

// admit rejects a member if its ids are too long, if the group's subscriptions would
// outgrow the group's record, or if there is no memory for it.
func (j *joinStep) admit(m *Machine) error {
	if len(j.req.MemberID) > maxID+len("-")+36 || j.req.InstanceID != nil && len(*j.req.InstanceID) > maxID {
		return refuse(protocol.InvalidRequest, "a member id or an instance id can have at most %d bytes", maxID)
	}
	n, have := keptMember+protocolsSize(j.protocols), 0
	if g := m.classicGroup(j.req.Group); g != nil {
		have = g.bytes
		if c := g.byID[j.req.MemberID]; c != nil {
			n -= c.size()
		}
	}
	if n > 0 && have+n > defaultGroupBytes {
		if limit := m.maxGroupBytes(j.at.Image); int64(have+n) > limit {
			return refuse(protocol.GroupMaxSizeReached, "the subscriptions of all members can have at most %d bytes, which is %d times max.message.bytes of %s",
				limit, groupBytesPerRecordByte, config.OffsetsTopic)
		}
	}
	return m.admit(j.req.Group, n)
}

// Kafka cannot write a classic group whose chosen protocol exceeds one record of __consumer_offsets,
// by default 1 MiB. The limit of its member metadata is higher, because members list several protocols.
const (
	groupBytesPerRecordByte = 8
	defaultGroupBytes       = groupBytesPerRecordByte << 20
)

func (m *Machine) maxGroupBytes(img *metadata.Image) int64 {
	topic, _ := m.config().TopicInForce(img.Configs(metadata.ResourceTopic, config.OffsetsTopic)) // an invalid config has its default
	return max(defaultGroupBytes, groupBytesPerRecordByte*int64(topic.MaxMessageBytes))
}

// vacant reports whether the group is missing or empty.
func (m *Machine) vacant(groupID string) bool {
	g := m.groups[groupID]
	return g == nil || g.empty()
}

// decide dispatches on the caller: a new member, the holder of a pending member id, or
// an existing member.
func (j *joinStep) decide(g *classicGroup) {
	memberID := j.req.MemberID
	switch {
	case !g.accepts(memberID):
		g.remove(&j.out, memberID, beyondMaxSize)
		g.forgetPending(memberID)
		g.maybeCompleteJoin(j.at, &j.out)
		j.refuse(refuse(protocol.GroupMaxSizeReached, "group.max.size is %d", g.m.config().Groups.MaxSize), "")
	case !g.supports(j.req.ProtocolType, j.protocols):
		j.refuse(j.inconsistent(g), memberID)
	case memberID == "":
		j.somebody(g)
	case g.isPending(memberID) && j.req.InstanceID != nil:
		j.refuse(refuse(protocol.UnknownServerError, "a static member has sent the member id of a dynamic one"), "") // the code is Kafka's
	case g.isPending(memberID):
		j.add(g, memberID)
	default:
		if err := g.checkMember(memberID, j.req.InstanceID); err != nil {
			j.refuse(err, memberID)
			return
		}
		j.again(g, g.byID[memberID])
	}
}

// somebody handles a join without a member id and generates one.
func (j *joinStep) somebody(g *classicGroup) {
	instanceID := j.req.InstanceID
	switch {
	case instanceID != nil:
		newID := g.m.newMemberID(*instanceID)
		if former := g.statics[*instanceID]; former != nil {
			j.replace(g, former, newID)
			return
		}
		j.add(g, newID)
	case j.waiter.version < 4:
		j.add(g, g.m.newMemberID(j.client.ID))
	case len(g.pending) >= maxPending:
		j.refuse(refuse(protocol.GroupMaxSizeReached, "%d clients have got a member id, and have not joined with it", maxPending), "")
	default:
		memberID := g.m.newMemberID(j.client.ID)
		g.pending[memberID] = struct{}{}
		g.m.timers.Set(g.timer(joinTimeout, memberID), j.at.Mono+millis(j.req.SessionTimeoutMillis))
		j.refuse(protocol.MemberIDRequired, memberID)
	}
}

// newMemberID returns the owner's prefix, truncated to maxID bytes, followed by a
// random UUID.
func (m *Machine) newMemberID(prefix string) string {
	id := uuid.UUID(m.randomBytes())
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	suffix := "-" + id.String()
	return prefix[:min(len(prefix), maxID)] + suffix
}

func (m *Machine) randomBytes() (b [16]byte) {
	for i := range b {
		b[i] = byte(m.random.Uint32())
	}
	return b
}

// member is the member that the request describes.
func (j *joinStep) member(memberID string) *classicMember {
	return &classicMember{
		id: memberID, instanceID: j.req.InstanceID, client: j.client,
		rebalanceTimeout: j.req.RebalanceTimeoutMillis, sessionTimeout: j.req.SessionTimeoutMillis,
		protocols: j.protocols, join: j.waiter,
	}
}

// add adds a member and starts a rebalance.
func (j *joinStep) add(g *classicGroup, memberID string) {
	g.forgetPending(memberID)
	c := j.member(memberID)
	c.fresh = true
	if len(g.inOrder) == 0 {
		g.protoType, g.leader = j.req.ProtocolType, memberID
	}
	g.insert(c)
	g.note(c, memberJoined.because(j.req.Reason))
	g.initial.joined = true
	g.m.timers.Set(g.timer(sessionTimeout, memberID), j.at.Mono+newMemberTimeout)
	g.rebalance(j.at, &j.out)
}

// again handles a member that rejoins. A lost reply is sent again. A rebalance starts
// if the protocols or subscriptions changed, or if the leader wants to reassign.
func (j *joinStep) again(g *classicGroup, c *classicMember) {
	same := c.matches(j.protocols) && !g.downgraded
	switch {
	case g.current == classicCompletingRebalance && same,
		g.current == classicStable && same && g.leader != c.id:
		j.out.Replies = append(j.out.Replies, g.joined(c, j.waiter))
	default:
		if g.current != classicPreparingRebalance {
			g.note(c, j.rejoining(same))
		}
		g.update(c, j, &j.out)
		g.rebalance(j.at, &j.out)
	}
}

// update stores the member's metadata and parks its JoinGroup. An earlier JoinGroup
// that still waits was abandoned by the client.
func (g *classicGroup) update(c *classicMember, j *joinStep, out *coordinator.Output) {
	if c.join.waits() {
		out.Replies = append(out.Replies, joinError(c.join, protocol.UnknownMemberID, ""))
	}
	g.setJoin(c, j.waiter)
	g.setProtocols(c, j.protocols)
	c.rebalanceTimeout, c.sessionTimeout = j.req.RebalanceTimeoutMillis, j.req.SessionTimeoutMillis
}

// replace handles a static member that restarted without its member id. It takes over
// the position and assignment of the old member, which is fenced (KIP-345).
//
// A stable group stays stable if the protocol is unchanged, and the new id is written.
// Version 9 tells a leader to skip the assignment (KIP-814). In older versions the
// member must not learn that it leads, so the reply names its old id as the leader.
func (j *joinStep) replace(g *classicGroup, former *classicMember, newID string) {
	c := j.member(newID)
	c.client, c.assignment, c.unsynced = former.client, former.assignment, former.unsynced
	g.m.timers.Set(g.timer(sessionTimeout, newID), j.at.Mono+millis(c.sessionTimeout))
	if g.current == classicStable && g.voteWith(former, c) == *g.protocol {
		g.m.note(g, staticRestart.of(newID, j.client, c.rebalanceTimeout, false))
		j.persist(g, former, c)
		return
	}
	g.note(j.member(newID), staticRestart)
	g.fence(&j.out, former)
	g.m.timers.Cancel(g.timer(sessionTimeout, former.id))
	g.replaceMember(former, c)
	g.rebalance(j.at, &j.out)
}

// persist writes a stable group in which c replaces former. Apply makes the
// replacement.
func (j *joinStep) persist(g *classicGroup, former, c *classicMember) {
	w := c.join
	c.join = waiter{}
	g.joiner = c
	leader := g.leader == former.id
	resp := g.newJoined(w, c.id)
	value := g.value(nil)
	for i := range value.Members {
		if value.Members[i].MemberID == former.id {
			value.Members[i] = c.record(*g.protocol)
		}
	}
	if leader {
		value.Leader = &c.id
	}
	if leader && w.version >= 9 {
		resp.LeaderID, resp.SkipAssignment = c.id, true
		resp.Members = g.subscribers(*g.protocol, former, c)
	}
	j.out.Records = append(j.out.Records, coordinator.Record{Key: groupMetadataKey(g.groupID), Value: value.AppendTo(nil)})
	j.out.Replies = append(j.out.Replies, coordinator.Reply{To: w.to, Response: resp})
}

// refuse replies with the code of err. The client continues with memberID.
func (j *joinStep) refuse(err error, memberID string) coordinator.Output {
	j.noteRefusal(err)
	j.out.Replies = append(j.out.Replies, joinError(j.waiter, err, memberID))
	return j.out
}

// accepts reports whether the group has space. During a rebalance only rejoined members
// count, so a group above a lowered limit drops the last ones to rejoin.
func (g *classicGroup) accepts(memberID string) bool {
	limit := int(g.m.config().Groups.MaxSize)
	c := g.byID[memberID]
	switch g.current {
	case classicEmpty:
		return true
	case classicPreparingRebalance:
		return c != nil && c.join.waits() || g.joining < limit
	default:
		return c != nil || len(g.inOrder) < limit
	}
}

// supports reports whether a member can join with these protocols.
func (g *classicGroup) supports(protocolType string, protocols []classicProtocol) bool {
	if g.empty() {
		return protocolType != "" && len(protocols) > 0
	}
	if protocolType != g.protoType {
		return false
	}
	for _, p := range protocols {
		if g.supported(p.name) {
			return true
		}
	}
	return false
}

// joined is the reply to a member that is in the generation.
func (g *classicGroup) joined(c *classicMember, w waiter) coordinator.Reply {
	resp := g.newJoined(w, c.id)
	if g.leader == c.id {
		resp.Members = g.subscribers(*g.protocol, nil, nil)
	}
	return coordinator.Reply{To: w.to, Response: resp}
}

// newJoined builds a reply for the current generation. It points to no state that may
// change before it is sent.
func (g *classicGroup) newJoined(w waiter, memberID string) *kmsg.JoinGroupResponse {
	resp := newJoinReply(w, memberID)
	protocolType := g.protoType
	resp.Generation, resp.Protocol, resp.ProtocolType, resp.LeaderID = g.generation, g.protocol, &protocolType, g.leader
	return resp
}

// subscribers returns the member list for the leader, with c in place of former.
func (g *classicGroup) subscribers(name string, former, c *classicMember) []kmsg.JoinGroupResponseMember {
	members := make([]kmsg.JoinGroupResponseMember, 0, len(g.inOrder))
	for _, member := range g.inOrder {
		if member == former {
			member = c
		}
		members = append(members, kmsg.JoinGroupResponseMember{
			MemberID: member.id, InstanceID: member.instanceID, ProtocolMetadata: member.metadata(name),
		})
	}
	return members
}

func newJoinReply(w waiter, memberID string) *kmsg.JoinGroupResponse {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.Version, resp.MemberID = w.version, memberID
	return resp
}

func joinError(w waiter, err error, memberID string) coordinator.Reply {
	resp := newJoinReply(w, memberID)
	resp.ErrorCode = int16(protocol.CodeOf(err))
	return coordinator.Reply{To: w.to, Response: resp}
}
