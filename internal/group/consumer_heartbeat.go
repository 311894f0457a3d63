package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/group/assignor"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/recordschema"
)

// refusal is an error with a message for the client. It wraps a protocol.Code.
type refusal struct {
	code    protocol.Code
	message string
}

func (r *refusal) Error() string { return r.message }

func (r *refusal) Unwrap() error { return r.code }

func refuse(code protocol.Code, format string, args ...any) *refusal {
	return &refusal{code, fmt.Sprintf(format, args...)}
}

// ConsumerGroupHeartbeat handles a consumer group heartbeat, including joins and
// leaves. The request must have passed checkHeartbeat. found is nil on the first call.
// If the response is an unresolved, the caller calls again with the matches in found.
func (m *Machine) ConsumerGroupHeartbeat(at coordinator.Moment, to coordinator.Ticket, c Client, req *kmsg.ConsumerGroupHeartbeatRequest, found *matches) coordinator.Output {
	m.heardFrom(req.Group)
	out, resp, fail := m.consumerHeartbeat(at, c, req, found)
	switch {
	case fail == notMatched:
		return coordinator.Answer(to, &unresolved{image: at.Image, exprs: []string{strings.Clone(*req.SubscribedTopicRegex)}})
	case fail != nil:
		refused := newHeartbeatResponse(req)
		refused.ErrorCode, refused.ErrorMessage = int16(fail.code), kmsg.StringPtr(fail.message)
		return coordinator.Answer(to, refused)
	}
	out.Replies = append(out.Replies, coordinator.Reply{To: to, Response: resp})
	return out
}

func newHeartbeatResponse(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	resp.Version = req.Version
	return resp
}

func (m *Machine) consumerHeartbeat(at coordinator.Moment, c Client, req *kmsg.ConsumerGroupHeartbeatRequest, found *matches) (coordinator.Output, kmsg.Response, *refusal) {
	if req.MemberEpoch < 0 {
		out, resp, fail := m.consumerLeave(at, req)
		return out, resp, fail
	}
	h := m.newHeartbeat(at, c, req)
	h.matches = found
	if fail := h.decide(); fail != nil {
		return coordinator.Output{}, nil, fail
	}
	out := coordinator.Output{Records: h.records}
	if h.upgraded != nil {
		out.Replies = h.upgraded.handOver(at)
	}
	if h.due != nil {
		return out, &unresolved{h.reply(), at.Image, h.due}, nil
	}
	return out, h.reply(), nil
}

func (m *Machine) newHeartbeat(at coordinator.Moment, c Client, req *kmsg.ConsumerGroupHeartbeatRequest) *heartbeat {
	cfg := m.config()
	return &heartbeat{Machine: m, at: at, all: &cfg.ConsumerGroups, own: cfg.ConsumerGroup(at.Image.Configs(metadata.ResourceGroup, req.Group)), req: req, client: c}
}

// decide runs the steps and renews the member's session.
func (h *heartbeat) decide() *refusal {
	for _, step := range heartbeatSteps {
		if fail := step(h); fail != nil {
			return fail
		}
	}
	h.timers.Set(timerKey{h.group.groupID, h.member.id, sessionTimeout}, h.at.Mono+h.member.session(h.own.SessionTimeout))
	h.noteBeat(h.group, beat{
		memberID: h.member.id, client: h.client, pollIntervalMs: h.member.sub.RebalanceTimeoutMs,
		joins:   h.before == nil || h.before.id != h.member.id || h.before.epoch == epochLeaveStatic,
		changed: h.changed, bumped: h.epoch > h.group.epoch,
	})
	return nil
}

// checkHeartbeat rejects invalid requests. The checks are in Kafka's order.
func checkHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest, assignors []string) *refusal {
	switch {
	case (req.Version >= 1 || req.MemberEpoch > 0 || req.MemberEpoch == epochLeave) && blank(&req.MemberID):
		return refuse(protocol.InvalidRequest, "MemberId can't be empty.")
	case blank(&req.Group):
		return refuse(protocol.InvalidRequest, "GroupId can't be empty.")
	case blank(req.InstanceID):
		return refuse(protocol.InvalidRequest, "InstanceId can't be empty.")
	case blank(req.RackID):
		return refuse(protocol.InvalidRequest, "RackId can't be empty.")
	case req.MemberEpoch == epochJoin && req.RebalanceTimeoutMillis == -1:
		return refuse(protocol.InvalidRequest, "RebalanceTimeoutMs must be provided in first request.")
	case req.MemberEpoch == epochJoin && (req.Topics == nil || len(req.Topics) > 0):
		return refuse(protocol.InvalidRequest, "TopicPartitions must be empty when (re-)joining.")
	case req.MemberEpoch == epochJoin && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return refuse(protocol.InvalidRequest, "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	case req.MemberEpoch == epochLeaveStatic && req.InstanceID == nil:
		return refuse(protocol.InvalidRequest, "InstanceId can't be null.")
	case req.MemberEpoch < epochLeaveStatic:
		return refuse(protocol.InvalidRequest, "MemberEpoch is invalid.")
	case tooLong(&req.MemberID), tooLong(req.InstanceID), tooLong(req.RackID):
		return refuse(protocol.InvalidRequest, "MemberId, InstanceId and RackId can have %d bytes at most.", maxID)
	case req.ServerAssignor != nil && !slices.Contains(assignors, *req.ServerAssignor):
		return refuse(protocol.UnsupportedAssignor, "ServerAssignor %s is not supported. Supported assignors: %s.", *req.ServerAssignor, strings.Join(assignors, ", "))
	}
	return nil
}

func tooLong(id *string) bool { return id != nil && len(*id) > maxID }

// admit rejects a subscription that grows when there is no memory for it.
func (h *heartbeat) admit() *refusal {
	n := 0 // a nil field keeps its value
	if h.req.SubscribedTopicNames != nil {
		n += namesSize(h.req.SubscribedTopicNames) - namesSize(h.found.sub.SubscribedTopicNames)
	}
	if h.req.SubscribedTopicRegex != nil {
		n += len(*h.req.SubscribedTopicRegex) - len(h.found.regex())
	}
	if h.before == nil {
		n += keptMember
	}
	if h.Machine.admit(h.req.Group, n) != nil {
		return noMemory
	}
	return nil
}

// heartbeatSteps are the steps described at consumerGroup.
var heartbeatSteps = []func(h *heartbeat) *refusal{
	(*heartbeat).findGroup, (*heartbeat).findMember, (*heartbeat).admit, (*heartbeat).update, (*heartbeat).bump, (*heartbeat).assign, (*heartbeat).reconcile,
}

// heartbeat holds the state of a heartbeat being handled: the current group and the
// pending changes.
type heartbeat struct {
	*Machine
	at  coordinator.Moment
	all *config.ConsumerGroups
	own config.ConsumerGroup
	req *kmsg.ConsumerGroupHeartbeatRequest
	// client is the sender.
	client Client
	// classic is set if req stands for a JoinGroup. upgraded is the classic group
	// that this heartbeat converts. See migrate.go.
	classic  *ClassicMemberMetadata
	upgraded *classicGroup

	group *consumerGroup
	// before is the member stored in the group, or nil for a new member. Its id differs if
	// a static member is being replaced.
	before *consumerMember
	// found is the member at the start of this heartbeat. member is the result.
	found, member *consumerMember

	// changed is set if the subscription changed. grows is set if that bumps the group
	// epoch.
	changed, grows bool
	// regexes holds the group's regular expressions after this heartbeat, or nil if they
	// are unchanged.
	regexes map[string]*ConsumerGroupRegularExpressionValue
	// matches holds the matches for this heartbeat, or nil. due lists the regular
	// expressions to match for later heartbeats.
	matches *matches
	due     []string

	epoch       int32 // group epoch
	targetEpoch int32
	target      []assignor.TopicPartitions
	records     []coordinator.Record
}

// findGroup finds the group, or makes it for a member that joins. It replaces
// an empty classic group, and upgrades one with members.
func (h *heartbeat) findGroup() *refusal {
	join := h.req.MemberEpoch == epochJoin
	switch g := h.groups[h.req.Group].(type) {
	case nil:
		if !join {
			return refuse(protocol.GroupIDNotFound, "Consumer group %s not found.", h.req.Group)
		}
		h.group = newConsumerGroup(h.Machine, strings.Clone(h.req.Group))
	case *consumerGroup:
		h.group = g
	default:
		switch {
		case !join || g.kind() != Classic:
			return refuse(protocol.GroupIDNotFound, "Group %s is not a consumer group.", h.req.Group)
		case !g.empty():
			return h.upgrade(h.classicGroup(h.req.Group))
		}
		h.records = append(h.records, g.tombstones()...)
		h.group = newConsumerGroup(h.Machine, strings.Clone(h.req.Group))
	}
	h.epoch = h.group.epoch
	return nil
}

// findMember finds the member, or creates it on a join.
func (h *heartbeat) findMember() *refusal {
	g, req := h.group, h.req
	if len(g.members) >= int(h.all.MaxSize) && g.members[req.MemberID] == nil && g.static(req.InstanceID) == nil {
		return refuse(protocol.GroupMaxSizeReached, "The consumer group has reached its maximum capacity of %d members.", h.all.MaxSize)
	}
	// A request's strings are valid only during the request.
	id := strings.Clone(req.MemberID)
	if id == "" {
		id = h.newID()
	}
	if req.InstanceID != nil {
		return h.findStatic(id)
	}
	h.before = g.members[id]
	if h.before == nil && req.MemberEpoch != epochJoin {
		return unknownMember(g, id)
	}
	return h.take(id)
}

// take continues with h.before, or with a new member.
func (h *heartbeat) take(id string) *refusal {
	h.found = h.before
	if h.found == nil {
		h.found = newConsumerMember(id)
	}
	return checkEpoch(h.found, h.req)
}

func (h *heartbeat) findStatic(id string) *refusal {
	g, req := h.group, h.req
	existing := g.static(req.InstanceID)
	if req.MemberEpoch != epochJoin {
		if fail := checkInstance(existing, id, *req.InstanceID); fail != nil {
			return fail
		}
		h.before = existing
		return h.take(id)
	}
	if existing == nil || existing.id == id && (h.classic != nil || existing.epoch != epochLeaveStatic && !existing.classic()) { // it was fenced, or missed an answer
		h.before = g.members[id]
		return h.take(id)
	}
	if existing.epoch != epochLeaveStatic && h.classic == nil && !existing.classic() { // the classic protocol has no epoch -2
		return unreleasedInstance(id, *req.InstanceID, existing.id)
	}
	h.before, h.found = existing, existing.replacement(id)
	if existing.id != id { // its tombstone would end the session that this heartbeat starts
		h.records = append(h.records, existing.tombstones(g.groupID)...)
	}
	h.records = append(h.records,
		h.found.subscriptionRecord(g.groupID),
		targetRecord(g.groupID, id, g.target[existing.id]),
		h.found.assignmentRecord(g.groupID))
	return nil
}

// checkInstance checks the id of a static member that is not joining.
func checkInstance(existing *consumerMember, id, instance string) *refusal {
	switch {
	case existing == nil:
		return unknownInstance(instance)
	case existing.id != id:
		return fencedInstance(id, instance, existing.id)
	}
	return nil
}

func unknownMember(g group, id string) *refusal {
	return refuse(protocol.UnknownMemberID, "Member %s is not a member of group %s.", id, g.id())
}

// checkEpoch fences a member with a wrong epoch. It accepts the previous epoch if the
// member owns only assigned partitions, because that member missed a reply.
func checkEpoch(m *consumerMember, req *kmsg.ConsumerGroupHeartbeatRequest) *refusal {
	return checkMemberEpoch(Consumer, req.MemberEpoch, m.epoch, func() bool { return req.MemberEpoch == m.previousEpoch && ownsOnly(req.Topics, m.assigned) })
}

func ownsOnly(owned []kmsg.ConsumerGroupHeartbeatRequestTopic, assigned []CurrentTopicPartitions) bool {
	if owned == nil {
		return false
	}
	for _, t := range owned {
		for _, p := range t.Partitions {
			if _, ok := assignedSince(assigned, t.TopicID, p); !ok {
				return false
			}
		}
	}
	return true
}

// update records the member's metadata.
func (h *heartbeat) update() *refusal {
	h.member = h.found.says(h.client, h.req, h.classic)
	if h.member != h.found || h.before == nil {
		h.records = append(h.records, h.member.subscriptionRecord(h.group.groupID))
	}
	if !slices.Equal(h.member.sub.SubscribedTopicNames, h.found.sub.SubscribedTopicNames) {
		h.changed, h.grows = true, true
	}
	h.grows = h.grows || h.changesAssignor()
	return h.updateRegexes()
}

// changesAssignor reports whether the group prefers another assignor after this heartbeat.
func (h *heartbeat) changesAssignor() bool {
	if h.member == h.found || h.member.sub.ServerAssignor == nil && h.found.sub.ServerAssignor == nil {
		return false
	}
	return h.assignorOf(h.membersAfter()) != h.assignorOf(h.group.members)
}

// assignorOf returns the assignor that members prefer.
func (h *heartbeat) assignorOf(members map[string]*consumerMember) string {
	counts := map[string]int{}
	for _, m := range members {
		if m.sub.ServerAssignor != nil {
			counts[*m.sub.ServerAssignor]++
		}
	}
	return preferredAssignor(counts, h.all.Assignors)
}

// bump increments the group epoch if needed.
func (h *heartbeat) bump() *refusal {
	g := h.group
	if !h.grows && g.checked == h.at.Image {
		return nil
	}
	hash := h.hashes.of(h.at.Image, h.subscribedNames())
	if h.grows || hash != g.metadataHash {
		h.epoch++
		h.records = append(h.records, newRecord(&ConsumerGroupMetadataKey{g.groupID}, &ConsumerGroupMetadataValue{Epoch: h.epoch, MetadataHash: hash}))
	} else {
		g.checked = h.at.Image
	}
	if g.legacyMetadata {
		h.records = append(h.records, newRecord(&ConsumerGroupPartitionMetadataKey{g.groupID}, nil))
	}
	return nil
}

// subscribedNames returns the group's subscribed topics after this heartbeat, sorted.
// It includes topics that do not exist.
func (h *heartbeat) subscribedNames() []string {
	names := maps.Clone(h.group.names)
	if h.before != nil {
		for _, name := range h.before.sub.SubscribedTopicNames {
			add(names, name, -1)
		}
	}
	for _, name := range h.member.sub.SubscribedTopicNames {
		add(names, name, 1)
	}
	for _, r := range h.regexesAfter() {
		for _, name := range r.Topics {
			names[name]++
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// assign computes the target assignment when it is due, and finds the member's
// share of it.
func (h *heartbeat) assign() *refusal {
	g := h.group
	h.targetEpoch, h.target = g.assignmentEpoch, g.target[h.found.id]
	if h.before != nil {
		h.target = g.target[h.before.id]
	}
	if h.epoch <= g.assignmentEpoch || !assignmentDue(h.at, g.assignmentTime, h.own.AssignmentInterval) {
		return nil
	}
	members := h.membersAfter()
	ids := slices.Sorted(maps.Keys(members))
	input := h.assignorInput(ids, members)
	targets := assignor.ByName(h.assignorOf(members))(input)
	for i, id := range ids {
		old, had := input.Members[i].Owned, h.hasTarget(id)
		if !had || !sameTarget(old, targets[i]) {
			h.records = append(h.records, targetRecord(g.groupID, id, targets[i]))
		}
		if id == h.member.id {
			h.target = targets[i]
		}
	}
	h.targetEpoch = h.epoch
	h.records = append(h.records, newRecord(&ConsumerGroupTargetAssignmentMetadataKey{g.groupID},
		&ConsumerGroupTargetAssignmentMetadataValue{AssignmentEpoch: h.epoch, AssignmentTimestamp: h.at.Wall}))
	return nil
}

// membersAfter are the members after this heartbeat.
func (h *heartbeat) membersAfter() map[string]*consumerMember {
	members := maps.Clone(h.group.members)
	if h.before != nil {
		delete(members, h.before.id)
	}
	members[h.member.id] = h.member
	return members
}

// hasTarget reports whether the log has a target assignment for a member.
func (h *heartbeat) hasTarget(id string) bool {
	if id == h.member.id && h.before != nil {
		id = h.before.id
	}
	_, ok := h.group.target[id]
	return ok || h.replaces() && id == h.before.id
}

// replaces reports whether a static member replaces another.
func (h *heartbeat) replaces() bool { return h.before != nil && h.before != h.found }

// assignorInput converts the group to the assignor's input.
func (h *heartbeat) assignorInput(ids []string, members map[string]*consumerMember) *assignor.Group {
	topics, index := assignorTopics(h.at.Image, h.subscribedNames())
	input := &assignor.Group{Topics: topics, Members: make([]assignor.Member, len(ids))}
	var last *consumerMember
	for i, id := range ids {
		m := members[id]
		input.Members[i] = assignor.Member{ID: id, InstanceID: m.sub.InstanceID, Owned: h.group.target[id]}
		if id == h.member.id && h.before != nil {
			input.Members[i].Owned = h.group.target[h.before.id]
		}
		// Most members have the same subscription as the previous one.
		if last != nil && slices.Equal(last.sub.SubscribedTopicNames, m.sub.SubscribedTopicNames) && last.regex() == m.regex() {
			input.Members[i].Topics = input.Members[i-1].Topics
		} else {
			input.Members[i].Topics = topicIndexes(index, m.sub.SubscribedTopicNames, h.matched(m))
		}
		last = m
	}
	return input
}

// assignorTopics returns the topics that exist, and their indexes by name.
func assignorTopics(img *metadata.Image, names []string) (topics []assignor.Topic, index map[string]int) {
	for _, name := range names {
		if t := img.TopicByName(name); t != nil {
			topics = append(topics, assignor.Topic{ID: t.ID, Partitions: int32(t.NumPartitions())})
		}
	}
	slices.SortFunc(topics, func(x, y assignor.Topic) int { return compareIDs(x.ID, y.ID) })
	index = make(map[string]int, len(topics))
	for i, t := range topics {
		index[img.TopicByID(t.ID).Name] = i
	}
	return topics, index
}

// topicIndexes returns the topics that a member subscribes to, as indexes, ascending.
func topicIndexes(index map[string]int, lists ...[]string) []int {
	var topics []int
	for _, names := range lists {
		for _, name := range names {
			if t, ok := index[name]; ok {
				topics = append(topics, t)
			}
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

func sameTarget(x, y []assignor.TopicPartitions) bool {
	return slices.EqualFunc(x, y, func(a, b assignor.TopicPartitions) bool {
		return a.TopicID == b.TopicID && slices.Equal(a.Partitions, b.Partitions)
	})
}

func targetRecord(group, member string, target []assignor.TopicPartitions) coordinator.Record {
	value := &ConsumerGroupTargetAssignmentMemberValue{}
	for _, tp := range target {
		value.TopicPartitions = append(value.TopicPartitions, TargetTopicPartitions{TopicID: tp.TopicID, Partitions: tp.Partitions})
	}
	return newRecord(&ConsumerGroupTargetAssignmentMemberKey{group, member}, value)
}

// reconcile moves the member toward its target. It does not cancel the revoke timer of
// a member that has revoked, because the write may fail. See due.
func (h *heartbeat) reconcile() *refusal {
	if !h.changed && h.member.reconciled(h.targetEpoch) {
		return nil
	}
	g := h.group
	next := (&reconciliation{
		member: h.member, targetEpoch: h.targetEpoch, target: h.target, owned: h.req.Topics, changed: h.changed,
		held:       func(topic recordschema.UUID, p int32) bool { return g.held[partitionID{topic, p}] > 0 },
		subscribes: h.subscribes,
	}).next()
	if next == nil {
		return refuse(protocol.FencedMemberEpoch, "The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin.")
	}
	if next.sameAssignment(h.member) {
		return nil
	}
	h.records = append(h.records, next.assignmentRecord(g.groupID))
	h.member = next
	if next.state == unrevokedPartitions {
		h.timers.Set(timerKey{g.groupID, next.id, revokeTimeout}, h.at.Mono+time.Duration(next.sub.RebalanceTimeoutMs)*time.Millisecond)
	}
	return nil
}

// subscribes reports whether the topic exists and the member subscribes to it.
func (h *heartbeat) subscribes(topic recordschema.UUID) bool {
	t := h.at.Image.TopicByID(topic)
	if t == nil {
		return false
	}
	for _, names := range [][]string{h.member.sub.SubscribedTopicNames, h.matched(h.member)} {
		if _, ok := slices.BinarySearch(names, t.Name); ok {
			return true
		}
	}
	return false
}

// reply builds the response with the member's epoch. It includes the assignment if the
// member may not know it: on a join, on a full request, and after a change.
func (h *heartbeat) reply() *kmsg.ConsumerGroupHeartbeatResponse {
	resp := newHeartbeatResponse(h.req)
	resp.MemberID, resp.MemberEpoch = &h.member.id, h.member.epoch
	resp.HeartbeatIntervalMillis = int32(h.own.HeartbeatInterval.Milliseconds())
	req := h.req
	full := req.RebalanceTimeoutMillis != -1 && (req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil) && req.Topics != nil
	if req.MemberEpoch == epochJoin || full || !samePartitions(h.found.assigned, h.member.assigned) {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for _, tp := range h.member.assigned {
			resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: tp.TopicID, Partitions: tp.Partitions})
		}
	}
	return resp
}
