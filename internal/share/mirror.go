package share

import (
	"cmp"
	"context"
	"math"
	"slices"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// A state that a mirror has set has the leader epoch state.Unset. The first leader that reads it for
// a fetch raises that. From then on the state is the group's own, and the mirror leaves it alone.

// MirroredStates are the positions that share groups have in the source of a mirror.
type MirroredStates struct {
	Mirror string
	// Version is that of the mirror before the positions were read.
	Version int64
	States  []MirroredState
}

// MirroredState is a part of MirroredStates. The share partition must be initialized.
type MirroredState struct {
	Key state.Key
	// SinceMs is when the mirror took the topic. A state from before is replaced.
	SinceMs int64
	// StartOffset is state.Unset to keep the stored state, as far as that is within Bounds.
	StartOffset int64
	// Done has the first and the last offset of each range that is finished.
	Done   [][2]int64 `json:",omitempty"`
	Bounds coordinator.Bounds
}

// Mirror sets states in the shards of this node. It returns those that are the groups' own, and stay.
func (c *Coordinator) Mirror(ctx context.Context, all *MirroredStates) (own []state.Key, _ error) {
	for some := range slices.Chunk(all.States, maxOps) {
		calls, kept, refused := make([]*coordinator.Call[*machine], len(some)), make([]bool, len(some)), make([]error, len(some))
		for i := range some {
			calls[i] = c.runtime.Begin(ctx, c.runtime.Partition(some[i].Key.String()), func(m *machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
				out := coordinator.Answer(to, nil)
				out.Records, kept[i], refused[i] = m.mirror(at, all, &some[i])
				return out
			})
		}
		var failed error
		for i, call := range calls {
			if _, err := call.Wait(); err != nil {
				failed = c.options.Code(err)
			} else if failed = cmp.Or(failed, refused[i]); kept[i] {
				own = append(own, some[i].Key)
			}
		}
		if failed != nil {
			return nil, failed
		}
	}
	return own, nil
}

// mirror writes a snapshot, because an update takes nothing back.
func (m *machine) mirror(at coordinator.Moment, all *MirroredStates, wanted *MirroredState) (_ []coordinator.Record, own bool, _ error) {
	s, t := m.states[wanted.Key], at.Image.TopicByID(wanted.Key.TopicID)
	switch {
	case !m.mirrorVersions.Admit(all.Mirror, all.Version):
		return nil, false, protocol.InvalidUpdateVersion
	case t == nil || at.Image.Configs(metadata.ResourceTopic, t.Name)[config.MirrorName] != all.Mirror:
		return nil, false, protocol.UnknownTopicID
	case s == nil:
		return nil, false, protocol.Errorf(protocol.InvalidRequest, "The share partition is not initialized.")
	}
	recent := s.created >= wanted.SinceMs && s.StartOffset != state.Unset
	if recent && s.LeaderEpoch != state.Unset {
		return nil, true, nil
	}
	next := stored{State: wanted.after(s.State), snapshotEpoch: s.snapshotEpoch + 1, created: max(at.Wall, wanted.SinceMs)}
	switch {
	case next.StartOffset < 0 || next.StartOffset > maxOffset:
		return nil, false, protocol.Errorf(protocol.InvalidRequest, "An offset is out of range.")
	case recent && next.StartOffset == s.StartOffset && slices.Equal(next.Batches, s.Batches):
		return nil, false, nil
	}
	return []coordinator.Record{snapshotRecord(wanted.Key, next, at.Wall)}, false, nil
}

// after returns what becomes of a stored state.
func (wanted *MirroredState) after(s state.State) state.State {
	start, done := wanted.StartOffset, []inflight.Batch(nil)
	for _, span := range wanted.Done[:min(len(wanted.Done), maxBatches)] {
		done = append(done, inflight.Batch{First: span[0], Last: span[1], State: inflight.Acknowledged, Deliveries: 1})
	}
	if start == state.Unset {
		if start = s.StartOffset; s.LeaderEpoch == state.Unset {
			done = slices.Clone(s.Batches)
		}
	}
	next := state.State{StateEpoch: s.StateEpoch, LeaderEpoch: state.Unset, StartOffset: wanted.Bounds.Clamp(start)}
	if next.StartOffset >= start { // otherwise the group was set back in the source
		next.Batches = inflight.Merge(nil, slices.DeleteFunc(done, invalidBatch), next.StartOffset)
	}
	for _, b := range next.Batches {
		next.Complete = int32(min(int64(next.Complete)+b.Len(), math.MaxInt32))
	}
	return next
}
