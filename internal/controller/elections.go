package controller

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// ElectLeaders elects preferred leaders, or the longest log that runs for leaderless
// partitions (KIP-460).
func (c *Controller) ElectLeaders(ctx context.Context, req *kmsg.ElectLeadersRequest) *kmsg.ElectLeadersResponse {
	resp, err := c.electWhenTold(ctx, req)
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

// logEndsPause is the time between two attempts of an election that waits for log ends.
const logEndsPause = 100 * time.Millisecond

// electWhenTold postpones all elections of a request while one lacks a log end. Within a session each
// broker either sends a heartbeat or is fenced. After that time, only the elections that still wait fail.
func (c *Controller) electWhenTold(ctx context.Context, req *kmsg.ElectLeadersRequest) (*kmsg.ElectLeadersResponse, error) {
	began, timeout := c.o.Elapsed(), time.Duration(req.TimeoutMillis)*time.Millisecond
	patience := min(timeout/2, 2*c.o.Config.Metadata.BrokerSessionTimeout)
	for waited := time.Duration(0); ; waited = c.o.Elapsed() - began {
		resp, err := submitWithin(ctx, c, int32((timeout - waited).Milliseconds()), func(v *view) (out outcome[*kmsg.ElectLeadersResponse], err error) {
			records, resp, untold, err := electLeaders(v, req)
			if !untold || waited >= patience {
				out.records, out.reply = records, resp
			}
			return out, err
		})
		if resp != nil || err != nil {
			return resp, err
		}
		if !xsync.Sleep(ctx, min(logEndsPause, patience)) {
			return nil, protocol.RequestTimedOut
		}
	}
}

// electLeaders sets untold if an election has failed because it lacks a log end.
func electLeaders(v *view, req *kmsg.ElectLeadersRequest) (records []metadata.Message, _ *kmsg.ElectLeadersResponse, untold bool, _ error) {
	kind := electPreferred
	switch {
	case req.Version == 0, req.ElectionType == 0:
	case req.ElectionType == 1:
		kind = electEmpty
	default:
		return nil, nil, false, protocol.Errorf(protocol.InvalidRequest, "Unknown election type %d", req.ElectionType)
	}
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	for name, partitions := range electionsAsked(v, req) {
		t := kmsg.NewElectLeadersResponseTopic()
		t.Topic = name
		for p := range partitions {
			m, err := electLeader(v, name, p, kind)
			if m != nil {
				records = append(records, m)
			}
			untold = untold || errors.As(err, new(untoldError))
			// If all partitions were requested, omit those that need no election.
			if req.Topics != nil || !errors.Is(err, protocol.ElectionNotNeeded) {
				t.Partitions = append(t.Partitions, electedPartition(p, err))
			}
		}
		resp.Topics = append(resp.Topics, t)
	}
	if req.Topics == nil { // the caller cannot split it, and each election stands alone
		return records, resp, untold, nil
	}
	return records, resp, untold, bounded(records)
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
	case len(change.chosen.untold) > 0:
		return nil, untoldError{protocol.Errorf(protocol.EligibleLeadersNotAvailable,
			"Broker %d runs, but has not told where its log ends. Try again, or stop that broker to elect a leader without its records.", change.chosen.untold[0])}
	}
	return nil, withText(protocol.EligibleLeadersNotAvailable)
}

// untoldError marks the refusal of an election that a heartbeat may yet make possible.
type untoldError struct{ error }

func (e untoldError) Unwrap() error { return e.error }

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
	return leaderChangesBy(v, func(_ string, c *partitionChange) { c.leaving, c.uncleanShutdown = remove, unclean }, affected)
}

// leaderChangesBy lets depart say for each topic which broker leaves, and how.
func leaderChangesBy(v *view, depart func(topic string, c *partitionChange), affected func(*metadata.Partition) bool) (records []metadata.Message) {
	for t := range v.img.Topics() {
		var common partitionChange
		for p := range t.Partitions() {
			if !affected(p) {
				continue
			}
			if common.view == nil {
				common = v.changes(t)
				depart(t.Name, &common)
				if v.uncleanElections(t.Name) {
					common.election = electUnclean
				}
			}
			change := common.of(p)
			change.isr = without(p.ISR, []int32{change.leaving, change.uncleanShutdown})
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
