package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/recordschema"
)

// memberState is a member's reconciliation state, numbered as in Kafka's records.
type memberState int8

const (
	stable               memberState = 0
	unrevokedPartitions  memberState = 1 // it must revoke first
	unreleasedPartitions memberState = 2 // it waits for partitions that others hold
	unknownState         memberState = 127
)

// Special member epochs in requests.
const (
	epochJoin        = 0
	epochLeave       = -1
	epochLeaveStatic = -2 // a static member leaves temporarily; also stored in its record
)

// consumerMember is a member of a consumer group. It is immutable: a change makes a
// copy.
type consumerMember struct {
	id string
	// sub is the member's metadata. It must not be modified.
	sub *ConsumerGroupMemberMetadataValue

	epoch, previousEpoch int32
	state                memberState
	// assigned holds the partitions that the member owns or should take. revoking holds
	// those it must give up. Both are sorted, contain no empty lists, and have an epoch
	// for each partition.
	assigned, revoking []CurrentTopicPartitions
}

// newConsumerMember returns a member without metadata. As in Kafka, its regular
// expression is empty, which means none.
func newConsumerMember(id string) *consumerMember {
	return &consumerMember{id: id, sub: &ConsumerGroupMemberMetadataValue{RebalanceTimeoutMs: -1, SubscribedTopicRegex: new(string)}}
}

// regex is the regular expression that the member subscribes to, "" for none.
func (m *consumerMember) regex() string {
	if m.sub.SubscribedTopicRegex == nil {
		return ""
	}
	return *m.sub.SubscribedTopicRegex
}

// reconciled reports whether the member has reached its target.
func (m *consumerMember) reconciled(assignmentEpoch int32) bool {
	return m.state == stable && m.epoch == assignmentEpoch
}

// says returns the member updated from a heartbeat. Nil fields keep their previous
// values. classic is nil unless the member sent a JoinGroup.
func (m *consumerMember) says(c Client, req *kmsg.ConsumerGroupHeartbeatRequest, classic *ClassicMemberMetadata) *consumerMember {
	sub := *m.sub
	sub.ClientID, sub.ClientHost, sub.ClassicMemberMetadata, sub.UnknownTags = c.ID, c.Host, classic, nil
	if req.InstanceID != nil {
		sub.InstanceID = req.InstanceID
	}
	if req.RackID != nil {
		sub.RackID = req.RackID
	}
	if req.RebalanceTimeoutMillis != -1 {
		sub.RebalanceTimeoutMs = req.RebalanceTimeoutMillis
	}
	if req.ServerAssignor != nil {
		sub.ServerAssignor = req.ServerAssignor
	}
	if req.SubscribedTopicNames != nil {
		names := slices.Clone(req.SubscribedTopicNames)
		slices.Sort(names)
		sub.SubscribedTopicNames = slices.Compact(names)
	}
	if req.SubscribedTopicRegex != nil {
		sub.SubscribedTopicRegex = req.SubscribedTopicRegex
	}
	if sub.equal(m.sub) {
		return m
	}
	next := *m
	next.sub = &sub
	return &next
}

// equal reports whether two members have the same metadata.
func (v *ConsumerGroupMemberMetadataValue) equal(w *ConsumerGroupMemberMetadataValue) bool {
	return v.ClientID == w.ClientID && v.ClientHost == w.ClientHost && v.RebalanceTimeoutMs == w.RebalanceTimeoutMs &&
		equalText(v.InstanceID, w.InstanceID) && equalText(v.RackID, w.RackID) &&
		equalText(v.ServerAssignor, w.ServerAssignor) && equalText(v.SubscribedTopicRegex, w.SubscribedTopicRegex) &&
		slices.Equal(v.SubscribedTopicNames, w.SubscribedTopicNames) &&
		(v.ClassicMemberMetadata == nil) == (w.ClassicMemberMetadata == nil) &&
		(v.ClassicMemberMetadata == nil || sameRecord(v, w))
}

func equalText(x, y *string) bool { return x == y || x != nil && y != nil && *x == *y }

// sameAssignment reports whether two members have the same partitions, epochs and
// state.
func (m *consumerMember) sameAssignment(n *consumerMember) bool {
	return m.epoch == n.epoch && m.previousEpoch == n.previousEpoch && m.state == n.state &&
		samePartitions(m.assigned, n.assigned) && samePartitions(m.revoking, n.revoking)
}

func samePartitions(x, y []CurrentTopicPartitions) bool {
	return slices.EqualFunc(x, y, func(a, b CurrentTopicPartitions) bool {
		return a.TopicID == b.TopicID && slices.Equal(a.Partitions, b.Partitions) && slices.Equal(a.AssignmentEpochs, b.AssignmentEpochs)
	})
}

// subscriptionRecord returns the member's metadata record.
func (m *consumerMember) subscriptionRecord(group string) coordinator.Record {
	return newRecord(&ConsumerGroupMemberMetadataKey{group, m.id}, m.sub)
}

// assignmentRecord returns the member's current assignment record.
func (m *consumerMember) assignmentRecord(group string) coordinator.Record {
	return newRecord(&ConsumerGroupCurrentMemberAssignmentKey{group, m.id}, &ConsumerGroupCurrentMemberAssignmentValue{
		MemberEpoch: m.epoch, PreviousMemberEpoch: m.previousEpoch, State: int8(m.state),
		AssignedPartitions: m.assigned, PartitionsPendingRevocation: m.revoking,
	})
}

// tombstones returns the records that delete the member. Kafka depends on their order
// at load.
func (m *consumerMember) tombstones(group string) []coordinator.Record {
	return []coordinator.Record{
		newRecord(&ConsumerGroupCurrentMemberAssignmentKey{group, m.id}, nil),
		newRecord(&ConsumerGroupTargetAssignmentMemberKey{group, m.id}, nil),
		newRecord(&ConsumerGroupMemberMetadataKey{group, m.id}, nil),
	}
}

// leftForNow returns the static member after a temporary leave. It keeps its
// assignment. The assignment epochs are reset, because none of its commits can be
// late.
func (m *consumerMember) leftForNow() *consumerMember {
	next := *m
	next.epoch, next.revoking = epochLeaveStatic, nil
	next.assigned = slices.Clone(m.assigned)
	for i := range next.assigned {
		next.assigned[i].AssignmentEpochs = make([]int32, len(next.assigned[i].Partitions))
	}
	return &next
}

// replacement returns the static member that replaces m.
func (m *consumerMember) replacement(id string) *consumerMember {
	next := *m
	next.id, next.epoch, next.previousEpoch = id, epochJoin, epochJoin
	return &next
}

// normalize sorts a record's partitions and drops empty lists. Partitions without
// epochs, written by Kafka before 4.3, get the member epoch.
func normalize(lists []CurrentTopicPartitions, memberEpoch int32) []CurrentTopicPartitions {
	var out []CurrentTopicPartitions
	for _, tp := range lists {
		if len(tp.Partitions) == 0 {
			continue
		}
		n := CurrentTopicPartitions{TopicID: tp.TopicID}
		order := make([]int, len(tp.Partitions))
		for i := range order {
			order[i] = i
		}
		slices.SortFunc(order, func(x, y int) int { return int(tp.Partitions[x]) - int(tp.Partitions[y]) })
		for _, i := range order {
			epoch := max(memberEpoch, 0)
			if len(tp.AssignmentEpochs) == len(tp.Partitions) {
				epoch = tp.AssignmentEpochs[i]
			}
			n.Partitions = append(n.Partitions, tp.Partitions[i])
			n.AssignmentEpochs = append(n.AssignmentEpochs, epoch)
		}
		out = append(out, n)
	}
	slices.SortFunc(out, func(x, y CurrentTopicPartitions) int { return compareIDs(x.TopicID, y.TopicID) })
	return out
}

func compareIDs(x, y recordschema.UUID) int { return slices.Compare(x[:], y[:]) }

// assignedSince returns the member epoch at which a partition in lists was assigned.
func assignedSince(lists []CurrentTopicPartitions, topic recordschema.UUID, partition int32) (epoch int32, ok bool) {
	for i := range lists {
		if lists[i].TopicID != topic {
			continue
		}
		if at, found := slices.BinarySearch(lists[i].Partitions, partition); found {
			return lists[i].AssignmentEpochs[at], true
		}
	}
	return 0, false
}
