package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/activity"
	"ottla/internal/coordinator"
	"ottla/internal/facts"
	"ottla/internal/meter"
)

// This file describes the offsets of groups: when they expire, and who has moved them.

// Facts describes each group, without events and lag. The entry is zero if this node does not coordinate the group.
func (c *Coordinator) Facts(ctx context.Context, reqMeter *meter.Meter, ids []string) []facts.Group {
	all := make([]facts.Group, len(ids))
	begin := func(i int) *coordinator.Call[*Machine] {
		return c.begin(ctx, ids[i], func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return coordinator.Answer(to, m.facts(at, ids[i]))
		})
	}
	coordinator.AskEach(reqMeter, len(ids), begin, func(i int, answer facts.Group, err error) {
		if err == nil {
			all[i] = answer
		}
	})
	return all
}

func (m *Machine) facts(at coordinator.Moment, id string) facts.Group {
	described := facts.Group{Since: facts.Millis(m.loadedMs)}
	g, offsets := m.groups[id], m.offsets[id]
	described.Awaited = m.awaited(at, g)
	if g == nil || offsets == nil {
		return described
	}
	lastCommit, firstExpiry := int64(0), never
	for topic, partitions := range offsets.committed {
		kept := m.keeps(g, topic)
		for partition, c := range partitions {
			lastCommit = max(lastCommit, c.timestamp)
			if !kept {
				firstExpiry = min(firstExpiry, m.expiry(at, g, topic, partition))
			}
		}
	}
	described.LastCommit, described.OffsetsExpire = facts.Millis(lastCommit), facts.Millis(firstExpiry)
	return described
}

// moves has one entry for each topic whose offsets have changed together. The entry describes the largest change.
type moves []facts.Offsets

// add takes the partitions of a topic one after the other.
func (list *moves) add(topic string, partition int32, from, to int64) {
	if n := len(*list); n == 0 || (*list)[n-1].Topic != topic {
		*list = append(*list, facts.Offsets{Topic: topic})
	}
	last := &(*list)[len(*list)-1]
	last.Partitions++
	if max(to-from, from-to) > max(last.To-last.From, last.From-last.To) {
		last.Partition, last.From, last.To = partition, from, to
	}
}

// record records e for each topic.
func (list moves) record(store *activity.Store, group string, e facts.Event) {
	for _, e.Offsets = range list {
		store.Record(activity.Group(group), e)
	}
}

// resets returns the offsets that a commit from outside the group has moved. It is called before the commit's records are applied.
//
// A reader that assigns its partitions itself commits from outside all the time. So a move forward counts only if
// members have made the commit before it.
func (m *Machine) resets(req *kmsg.OffsetCommitRequest) (moved moves) {
	g, offsets := m.groups[req.Group], m.offsets[req.Group]
	if g == nil || offsets == nil {
		return nil
	}
	afterMembers := g.protocolType() != "" && !offsets.fromOutside
	if offsets.fromOutside = req.Generation < 0; !offsets.fromOutside {
		return nil
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if old, ok := offsets.committed[t.Topic][p.Partition]; ok && (p.Offset < old.offset || p.Offset > old.offset && afterMembers) {
				moved.add(t.Topic, p.Partition, old.offset, p.Offset)
			}
		}
	}
	return moved
}

// deletions returns the offsets that an accepted OffsetDelete removes. It is called before its records are applied.
func (m *Machine) deletions(req *kmsg.OffsetDeleteRequest) (deleted moves) {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if old, ok := m.offsets[req.Group].committed[t.Topic][p.Partition]; ok && !m.groups[req.Group].subscribed(t.Topic) {
				deleted.add(t.Topic, p.Partition, old.offset, -1)
			}
		}
	}
	return deleted
}

// movedReply is a response, and the offsets that its request has changed. The reply arrives only if the change is committed.
type movedReply struct {
	response any
	moved    moves
}

// withMoves adds the changes to the only reply of out.
func withMoves(out coordinator.Output, moved moves) coordinator.Output {
	if len(moved) > 0 {
		out.Replies[0].Response = &movedReply{out.Replies[0].Response, moved}
	}
	return out
}

// askMoving is ask for a step that may use withMoves. It records the changes as events of a kind.
func askMoving[R kmsg.Response](ctx context.Context, c *Coordinator, group string, by Client, kind facts.Kind, step coordinator.Step[*Machine]) (R, error) {
	answer, err := coordinator.Await[any](c.begin(ctx, group, step))
	if reply, ok := answer.(*movedReply); ok {
		reply.moved.record(c.options.Activity, group, facts.Event{Kind: kind, Client: by.describe()})
		answer = reply.response
	}
	resp, _ := answer.(R) // it is nil after an error
	if err != nil {
		return resp, err
	}
	return resp, c.mayGive(resp)
}
