package share

import (
	"context"
	"math"

	"ottla/internal/coordinator"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// Rewind makes the share partitions of a shard forget the offsets beyond targets, and returns them.
func (c *Coordinator) Rewind(ctx context.Context, shard int32, targets *coordinator.RewindTargets) ([]coordinator.Rewound, error) {
	rewound, err := coordinator.Await[[]coordinator.Rewound](c.runtime.Begin(ctx, shard, func(m *machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return m.rewind(at, to, targets)
	}))
	if err != nil {
		return nil, c.options.Code(err)
	}
	return rewound, nil
}

// rewind writes snapshots, because an update takes nothing back. It leaves the states that the new
// leader has read: they may be about new records.
func (m *machine) rewind(at coordinator.Moment, to coordinator.Ticket, targets *coordinator.RewindTargets) coordinator.Output {
	var rewound []coordinator.Rewound
	var records []coordinator.Record
	for _, key := range m.keys(func(k state.Key, s *stored) bool {
		target, ok := targets.Of(at.Image.TopicByID(k.TopicID), k.Partition)
		return ok && s.LeaderEpoch < target.LeaderEpoch && s.end() > target.End
	}) {
		s, topic := m.states[key], at.Image.TopicByID(key.TopicID)
		target, _ := targets.Of(topic, key.Partition)
		// A mirror would take a state with a newer time for the group's own.
		next := stored{State: s.below(target.End), snapshotEpoch: s.snapshotEpoch + 1, created: s.created}
		if s.LeaderEpoch != state.Unset { // otherwise it is a mirror's, and no leader has read it
			next.LeaderEpoch = target.LeaderEpoch // fences a late write of the old leader
		}
		records = append(records, snapshotRecord(key, next, at.Wall))
		rewound = append(rewound, coordinator.Rewound{Group: key.Group, Topic: topic.Name, Partition: key.Partition, From: s.end(), To: target.End})
	}
	out := coordinator.Answer(to, rewound)
	out.Records, out.Split = records, true
	return out
}

// end returns the offset from which the state knows nothing.
func (s *stored) end() int64 {
	if n := len(s.Batches); n > 0 {
		return s.Batches[n-1].Last + 1
	}
	return s.StartOffset
}

// below returns the state without the offsets from end on.
func (s *stored) below(end int64) state.State {
	next := s.State
	next.StartOffset, next.Batches = min(s.StartOffset, end), nil
	var complete int64
	for _, b := range s.Batches {
		if b.Last = min(b.Last, end-1); b.First > b.Last {
			break
		}
		if next.Batches = append(next.Batches, b); b.State == inflight.Acknowledged || b.State == inflight.Archived {
			complete += b.Len()
		}
	}
	next.Complete = int32(min(complete, math.MaxInt32))
	return next
}
