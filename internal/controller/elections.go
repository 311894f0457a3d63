package controller

import (
	"context"
	"errors"
	"iter"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// ElectLeaders elects preferred leaders, or any live replica for leaderless partitions
// (KIP-460).
func (c *Controller) ElectLeaders(ctx context.Context, req *kmsg.ElectLeadersRequest) *kmsg.ElectLeadersResponse {
	resp, err := submitWithin(ctx, c, req.TimeoutMillis, func(v *view) (outcome[*kmsg.ElectLeadersResponse], error) {
		records, resp, err := electLeaders(v, req)
		return outcome[*kmsg.ElectLeadersResponse]{records: records, reply: resp}, err
	})
	if err == nil {
		return resp
	}
	resp = req.ResponseKind().(*kmsg.ElectLeadersResponse)
	resp.ErrorCode = code(err)
	for i := range req.Topics {
		t := kmsg.NewElectLeadersResponseTopic()
		t.Topic = req.Topics[i].Topic
		for _, p := range req.Topics[i].Partitions {
			t.Partitions = append(t.Partitions, electedPartition(p, err))
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func electLeaders(v *view, req *kmsg.ElectLeadersRequest) ([]metadata.Message, *kmsg.ElectLeadersResponse, error) {
	kind := electPreferred
	switch {
	case req.Version == 0, req.ElectionType == 0:
	case req.ElectionType == 1:
		kind = electEmpty
	default:
		return nil, nil, protocol.Errorf(protocol.InvalidRequest, "Unknown election type %d", req.ElectionType)
	}
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	var records []metadata.Message
	for name, partitions := range electionsAsked(v, req) {
		t := kmsg.NewElectLeadersResponseTopic()
		t.Topic = name
		for p := range partitions {
			m, err := electLeader(v, name, p, kind)
			if m != nil {
				records = append(records, m)
			}
			// If all partitions were requested, omit those that need no election.
			if req.Topics != nil || !errors.Is(err, protocol.ElectionNotNeeded) {
				t.Partitions = append(t.Partitions, electedPartition(p, err))
			}
		}
		resp.Topics = append(resp.Topics, t)
	}
	if req.Topics == nil { // the caller cannot split it, and each election stands alone
		return records, resp, nil
	}
	return records, resp, bounded(records)
}

// electionsAsked yields the requested partitions by topic. A null topic list means all
// partitions.
func electionsAsked(v *view, req *kmsg.ElectLeadersRequest) iter.Seq2[string, iter.Seq[int32]] {
	return func(yield func(string, iter.Seq[int32]) bool) {
		for i := range req.Topics {
			t := &req.Topics[i]
			if !yield(t.Topic, func(one func(int32) bool) {
				for _, p := range t.Partitions {
					if !one(p) {
						return
					}
				}
			}) {
				return
			}
		}
		if req.Topics != nil {
			return
		}
		for t := range v.img.Topics() {
			if !yield(t.Name, func(one func(int32) bool) {
				for p := range t.Partitions() {
					if !one(p.ID) {
						return
					}
				}
			}) {
				return
			}
		}
	}
}

// electLeader decides one partition; the message is nil when there is an error.
func electLeader(v *view, name string, index int32, kind election) (metadata.Message, error) {
	t := v.img.TopicByName(name)
	if t == nil {
		return nil, protocol.Errorf(protocol.UnknownTopicOrPartition, "No such topic as %s", name)
	}
	p := t.Partition(index)
	if p == nil {
		return nil, protocol.Errorf(protocol.UnknownTopicOrPartition, "No such partition as %s-%d", name, index)
	}
	if !kind.needed(p) {
		return nil, withText(protocol.ElectionNotNeeded)
	}
	change := v.change(t, p)
	change.election = kind
	m := change.build()
	switch {
	case m != nil:
		return m, nil
	case kind == electPreferred:
		return nil, withText(protocol.PreferredLeaderNotAvailable)
	}
	return nil, withText(protocol.EligibleLeadersNotAvailable)
}

func electedPartition(p int32, err error) kmsg.ElectLeadersResponseTopicPartition {
	out := kmsg.NewElectLeadersResponseTopicPartition()
	out.Partition, out.ErrorCode, out.ErrorMessage = p, code(err), text(err)
	return out
}

// leaderChanges returns the partition changes caused by a broker joining or leaving.
// The broker remove loses its leaderships and ISR memberships. The broker unclean also
// leaves the ELR. NoLeader means no broker. v must reflect the new state of the
// brokers.
func leaderChanges(v *view, remove, unclean int32, affected func(*metadata.Partition) bool) []metadata.Message {
	return leaderChangesIn(v, v.img.Topics(), remove, unclean, affected)
}

func leaderChangesIn(v *view, topics iter.Seq[*metadata.Topic], remove, unclean int32, affected func(*metadata.Partition) bool) (records []metadata.Message) {
	for t := range topics {
		var common partitionChange
		for p := range t.Partitions() {
			if !affected(p) {
				continue
			}
			if common.view == nil {
				common = v.changes(t)
				common.leaving, common.uncleanShutdown = remove, unclean
				if v.uncleanElections(t.Name) {
					common.election = electUnclean
				}
			}
			change := common.of(p)
			change.isr = without(p.ISR, []int32{remove, unclean})
			if m := change.build(); m != nil {
				records = append(records, m)
			}
		}
	}
	if len(records) > maxRecordsPerBatch {
		return electionsFirst(records)
	}
	return records
}

// electionsFirst moves the changes of leaders into the first batches. Their partitions serve
// nobody until then, whereas one that has lost a follower can still be read.
func electionsFirst(changes []metadata.Message) []metadata.Message {
	elections, others := changes[:0], make([]metadata.Message, 0, len(changes))
	for _, m := range changes {
		if m.(*metadata.PartitionChangeRecord).Leader == metadata.NoLeaderChange {
			others = append(others, m)
		} else {
			elections = append(elections, m)
		}
	}
	return append(elections, others...)
}
