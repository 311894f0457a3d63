package group

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/group/assignor"
	"ottla/internal/protocol"
	"ottla/internal/share/state"
)

// maxShareMemberID is the length of the longest member id: a UUID with hyphens.
const maxShareMemberID = 36

// checkShareHeartbeat refuses what no member may send, in Kafka's order.
func checkShareHeartbeat(req *kmsg.ShareGroupHeartbeatRequest) *refusal {
	switch {
	case blank(&req.MemberID) || len(req.MemberID) > maxShareMemberID:
		return &refusal{code: protocol.InvalidRequest}
	case blank(&req.GroupID):
		return refuse(protocol.InvalidRequest, "GroupId can't be empty.")
	case blank(req.RackID):
		return refuse(protocol.InvalidRequest, "RackId can't be empty.")
	case tooLong(req.RackID):
		return refuse(protocol.InvalidRequest, "RackId can have %d bytes at most.", maxID)
	case req.MemberEpoch == epochJoin && len(req.SubscribedTopicNames) == 0:
		return refuse(protocol.InvalidRequest, "SubscribedTopicNames must be set in first request.")
	case req.MemberEpoch < epochLeave:
		return refuse(protocol.InvalidRequest, "MemberEpoch is invalid.")
	}
	return nil
}

func refuseShare(fail *refusal) *kmsg.ShareGroupHeartbeatResponse {
	return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: int16(fail.code), ErrorMessage: fail.text()}
}

// text returns the message, nil if there is none.
func (r *refusal) text() *string {
	if r.message == "" {
		return nil
	}
	return &r.message
}

// shareHeartbeat is a heartbeat while it is decided. See shareGroup for the steps.
type shareHeartbeat struct {
	*shareGroup
	at       coordinator.Moment
	req      *kmsg.ShareGroupHeartbeatRequest
	memberID string
	own      config.ShareGroup

	// found is the member before the heartbeat, and next what it becomes.
	found, next shareMember
	epoch       int32 // of the group, afterwards
	// incomplete says that a subscribed partition is not initialized.
	incomplete bool
	records    []coordinator.Record
}

// shareGroupHeartbeat decides a heartbeat that passed checkShareHeartbeat. If job
// is not nil the heartbeat may begin it instead; the response is nil then.
func (m *Machine) shareGroupHeartbeat(at coordinator.Moment, c Client, req *kmsg.ShareGroupHeartbeatRequest, job *stateJob) ([]coordinator.Record, *kmsg.ShareGroupHeartbeatResponse) {
	m.heardFrom(req.GroupID)
	h := &shareHeartbeat{at: at, req: req, memberID: req.MemberID}
	if fail := h.find(m); fail != nil {
		return nil, refuseShare(fail)
	}
	if req.MemberEpoch == epochLeave {
		return h.remove(at, h.memberID, memberLeft), &kmsg.ShareGroupHeartbeatResponse{MemberID: &h.memberID, MemberEpoch: epochLeave}
	}
	if fail := h.update(c); fail != nil {
		return nil, refuseShare(fail)
	}
	m.timers.Set(timerKey{h.groupID, h.memberID, sessionTimeout}, at.Mono+h.own.SessionTimeout)
	if h.resubscribes() || h.checked != at.Image {
		names := h.namesWith(h.memberID, h.next.sub.SubscribedTopicNames)
		missing := h.uninitialized(at.Image, names)
		if h.incomplete = len(missing) > 0; h.incomplete && job != nil && h.job(at) == nil && m.admit(h.groupID, len(missing)*keptSharePartition) == nil {
			job.verb, job.ops = state.Initialize, missing
			return h.begin(at, job), nil
		}
		h.bump(names)
	}
	h.reconcile(h.assign())
	m.noteBeat(h.shareGroup, beat{memberID: h.memberID, client: c, joins: h.members[h.memberID] == nil, changed: h.resubscribes(), bumped: h.epoch > h.meta.Epoch})
	return h.records, h.reply()
}

func (h *shareHeartbeat) find(m *Machine) (fail *refusal) {
	sent := h.req.MemberEpoch
	if sent > epochJoin && m.groups[h.req.GroupID] == nil {
		return refuse(protocol.GroupIDNotFound, "Share group %s not found.", h.req.GroupID)
	}
	if h.shareGroup, fail = groupOf[*shareGroup](m, h.req.GroupID, Share); fail != nil && sent == epochJoin {
		h.shareGroup, fail = m.obtainShare(h.req.GroupID)
	}
	if fail != nil {
		return fail
	}
	h.own, h.found, h.epoch = h.config(h.at), h.member(h.memberID), h.meta.Epoch
	known, limit := h.members[h.memberID] != nil, m.config().ShareGroups.MaxSize
	switch job := h.job(h.at); {
	case !known && sent != epochJoin:
		return unknownMember(h.shareGroup, h.memberID)
	case !known && len(h.members) >= limit:
		return refuse(protocol.GroupMaxSizeReached, "The share group has reached its maximum capacity of %d members.", limit)
	case job != nil && job.admin:
		return shareBusy
	case sent == epochLeave:
		return nil
	}
	return checkMemberEpoch(Share, sent, h.found.current.MemberEpoch, func() bool { return sent == h.found.current.PreviousMemberEpoch })
}

// update notes what the member says of itself. Null fields keep their values.
func (h *shareHeartbeat) update(c Client) *refusal {
	h.next = h.found
	sub, old := &h.next.sub, &h.found.sub
	sub.ClientID, sub.ClientHost = c.ID, c.Host
	if h.req.RackID != nil {
		sub.RackID = h.req.RackID
	}
	if names := h.req.SubscribedTopicNames; names != nil {
		sub.SubscribedTopicNames = slices.Compact(slices.Sorted(slices.Values(names)))
	}
	if !h.resubscribes() && sub.ClientID == old.ClientID && sub.ClientHost == old.ClientHost && equalText(sub.RackID, old.RackID) {
		return nil
	}
	if h.m.admit(h.groupID, h.next.size()-h.members[h.memberID].size()) != nil {
		return noMemory
	}
	h.records = append(h.records, newRecord(&ShareGroupMemberMetadataKey{h.groupID, h.memberID}, sub))
	return nil
}

func (h *shareHeartbeat) resubscribes() bool {
	return !slices.Equal(h.next.sub.SubscribedTopicNames, h.found.sub.SubscribedTopicNames)
}

func (h *shareHeartbeat) bump(names []string) {
	if hash := h.metadataHash(h.at, names); h.resubscribes() || hash != h.meta.MetadataHash {
		h.epoch++
		h.records = append(h.records, h.epochRecord(h.epoch, hash))
	} else if !h.incomplete {
		h.checked = h.at.Image
	}
}

// assign computes the target assignment if it is due. It returns the assignment
// epoch and the member's target.
func (h *shareHeartbeat) assign() (int32, []TargetTopicPartitions) {
	own := h.target[h.memberID]
	// An empty first assignment would delay the real one by the interval.
	initializing := h.job(h.at) != nil && len(h.target) == 0
	if h.epoch <= h.assignment.AssignmentEpoch || !assignmentDue(h.at, h.assignment.AssignmentTimestamp, h.own.AssignmentInterval) || initializing {
		return h.assignment.AssignmentEpoch, own
	}
	input, assign := h.assignorInput(), assignor.Simple
	if h.own.OrderByKey {
		assign = assignor.Wide
	}
	for i, assigned := range assign(input) {
		id, target := input.Members[i].ID, h.topics.onlyInitialized(assigned)
		if old, had := h.target[id]; !had || !sameShares(old, target) {
			h.records = append(h.records, newRecord(&ShareGroupTargetAssignmentMemberKey{h.groupID, id}, &ShareGroupTargetAssignmentMemberValue{TopicPartitions: target}))
		}
		if id == h.memberID {
			own = target
		}
	}
	h.records = append(h.records, newRecord(&ShareGroupTargetAssignmentMetadataKey{h.groupID},
		&ShareGroupTargetAssignmentMetadataValue{AssignmentEpoch: h.epoch, AssignmentTimestamp: h.at.Wall}))
	return h.epoch, own
}

func (h *shareHeartbeat) assignorInput() *assignor.Group {
	topics, index := assignorTopics(h.at.Image, h.namesWith(h.memberID, h.next.sub.SubscribedTopicNames))
	input := &assignor.Group{Topics: topics}
	members := maps.Clone(h.members)
	members[h.memberID] = &h.next
	for _, id := range slices.Sorted(maps.Keys(members)) {
		member := assignor.Member{ID: id, Topics: topicIndexes(index, members[id].sub.SubscribedTopicNames)}
		for _, tp := range h.target[id] {
			member.Owned = append(member.Owned, assignor.TopicPartitions{TopicID: tp.TopicID, Partitions: tp.Partitions})
		}
		input.Members = append(input.Members, member)
	}
	return input
}

func sameShares(x, y []TargetTopicPartitions) bool {
	return slices.EqualFunc(x, y, func(a, b TargetTopicPartitions) bool {
		return a.TopicID == b.TopicID && slices.Equal(a.Partitions, b.Partitions)
	})
}

// reconcile gives the member its target, without the topics that it has left
// since that was computed.
func (h *shareHeartbeat) reconcile(epoch int32, target []TargetTopicPartitions) {
	current := &h.next.current
	if current.MemberEpoch != epoch {
		current.MemberEpoch, current.PreviousMemberEpoch = epoch, h.req.MemberEpoch
	} else if !h.resubscribes() {
		return
	}
	current.AssignedPartitions = slices.DeleteFunc(slices.Clone(target), func(tp TargetTopicPartitions) bool {
		t := h.at.Image.TopicByID(tp.TopicID)
		return t == nil || !contains(h.next.sub.SubscribedTopicNames, t.Name)
	})
	h.records = append(h.records, newRecord(&ShareGroupCurrentMemberAssignmentKey{h.groupID, h.memberID}, current))
}

// impatientInterval is the heartbeat interval while an assignment is pending.
const impatientInterval = 500 * time.Millisecond

// reply tells the member its assignment whenever it may not know it.
func (h *shareHeartbeat) reply() *kmsg.ShareGroupHeartbeatResponse {
	current, interval := &h.next.current, h.own.HeartbeatInterval
	if h.incomplete || current.MemberEpoch < h.epoch {
		interval = min(interval, impatientInterval)
	}
	resp := &kmsg.ShareGroupHeartbeatResponse{MemberID: &h.memberID, MemberEpoch: current.MemberEpoch, HeartbeatIntervalMillis: int32(interval.Milliseconds())}
	if h.req.SubscribedTopicNames != nil || h.req.MemberEpoch != h.found.current.MemberEpoch || !sameShares(current.AssignedPartitions, h.found.current.AssignedPartitions) {
		resp.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, tp := range current.AssignedPartitions {
			resp.Assignment.TopicPartitions = append(resp.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: tp.TopicID, Partitions: tp.Partitions})
		}
	}
	return resp
}
