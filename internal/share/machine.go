package share

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// machine holds the share partitions of one partition of __share_group_state.
//
//  1. The state of a share partition is its last snapshot, merged with the
//     updates after it. Every 500th write is a snapshot.
//  2. A leader reads before it writes. That fences the earlier leaders.
//  3. A reset has a higher state epoch. That fences what a leader has cached.
//  4. The log is deleted below the oldest snapshot in use. A share partition
//     whose snapshot is old gets a new one, so that it does not keep the log
//     (KAFKA-18170).
//
// Rejected: a compacted topic. Compaction would keep only the last update.
type machine struct {
	config func() *config.Broker
	// full reports whether the states of all shards leave no memory for a new one.
	full func(state.Key) bool
	// bytes is the memory of states. Any goroutine may read it.
	bytes *atomic.Int64

	states map[state.Key]*stored
	end    int64 // offset after the last record
	timers coordinator.Timers[duty]

	mirrorVersions coordinator.MirrorVersions
}

// stored is the state of a share partition and the facts of its last snapshot.
type stored struct {
	state.State
	snapshotEpoch    int32
	offset           int64
	created, written int64 // ms since 1970
	updates          int32 // since the snapshot
}

// duty is periodic work of a machine.
type duty int8

const (
	snapshotCold duty = iota
	prune
	resumeLetters
)

// pruneBelow is the action that deletes the log below an offset.
type pruneBelow int64

// maxBatches bounds a stored state. A window has fewer runs, and a snapshot of
// this many fits into a record batch.
const maxBatches = 45_000

// decide decides one operation. It sets the result in op and returns the records.
func (m *machine) decide(at coordinator.Moment, verb state.Verb, op *state.Op) []coordinator.Record {
	s := m.states[op.Key]
	if op.Err = m.check(at.Image, verb, op, s); op.Err != nil {
		return nil
	}
	switch {
	case verb == state.Initialize:
		return initialize(at, op, s)
	case verb == state.Read:
		epoch := op.LeaderEpoch
		if op.State = s.State; epoch > s.LeaderEpoch {
			return m.write(at, op.Key, s, state.State{LeaderEpoch: epoch, StartOffset: state.Unset})
		}
	case verb == state.Write:
		return m.write(at, op.Key, s, op.State)
	case s == nil:
		op.State = state.State{StartOffset: state.Unset, Complete: state.Unset}
	case verb == state.Delete:
		return []coordinator.Record{tombstone(op.Key)}
	default:
		op.State = s.State
		op.Batches = nil
	}
	return nil
}

// check refuses an operation. s is nil if nothing is stored.
func (m *machine) check(img *metadata.Image, verb state.Verb, op *state.Op, s *stored) error {
	byLeader := verb == state.Read || verb == state.Write
	switch {
	case op.Partition < 0:
		return protocol.Errorf(protocol.InvalidRequest, "The partition id cannot be a negative number.")
	case len(op.Group) > maxGroupID:
		return protocol.InvalidGroupID
	case byLeader && s == nil:
		return protocol.Errorf(protocol.InvalidRequest, "The share partition is not initialized.")
	case byLeader && op.LeaderEpoch != state.Unset && op.LeaderEpoch < s.LeaderEpoch:
		return protocol.FencedLeaderEpoch
	case s != nil && op.StateEpoch != state.Unset &&
		(verb == state.Write && op.StateEpoch != s.StateEpoch || verb == state.Initialize && op.StateEpoch < s.StateEpoch):
		return protocol.FencedStateEpoch
	case op.In(img) == nil:
		return protocol.UnknownTopicOrPartition
	case op.StartOffset < state.Unset || op.StartOffset > maxOffset || slices.ContainsFunc(op.Batches, invalidBatch):
		return protocol.Errorf(protocol.InvalidRequest, "An offset, a delivery count or a state is out of range.")
	case verb == state.Write && len(s.Batches)+2*len(op.Batches) > maxBatches && len(merged(s.State, op.State).Batches) > maxBatches:
		return protocol.Errorf(protocol.InvalidRequest, "A share partition has at most %d state batches.", maxBatches)
	case verb == state.Initialize && s == nil && m.full(op.Key):
		return protocol.Errorf(protocol.PolicyViolation, "The memory for share groups is used up.")
	}
	return nil
}

// maxOffset leaves space to add the size of a window to an offset.
const maxOffset = math.MaxInt64 / 2

func invalidBatch(b inflight.Batch) bool {
	return b.First < 0 || b.First > b.Last || b.Last > maxOffset || b.Deliveries < 0 || b.State < inflight.Available || b.State > inflight.Archived
}

// initialize resets a state. A request that is repeated in the same state epoch
// changes nothing: members may have acknowledged records since the first one.
func initialize(at coordinator.Moment, op *state.Op, s *stored) []coordinator.Record {
	next := stored{State: state.State{StateEpoch: op.StateEpoch, StartOffset: op.StartOffset}, created: at.Wall}
	if op.StartOffset == state.Unset {
		next.Complete = state.Unset
	}
	if s != nil {
		if s.StateEpoch == op.StateEpoch {
			return nil
		}
		next.snapshotEpoch, next.LeaderEpoch = s.snapshotEpoch+1, max(s.LeaderEpoch, 0) // it is no longer a mirror's
	}
	return []coordinator.Record{snapshotRecord(op.Key, next, at.Wall)}
}

// write returns an update, or a snapshot if one is due. A write that comes late
// lowers neither the start offset nor the count of complete records.
func (m *machine) write(at coordinator.Moment, key state.Key, s *stored, update state.State) []coordinator.Record {
	if update.StartOffset < s.StartOffset || update.StartOffset == state.Unset || update.StartOffset == s.StartOffset && update.Complete < s.Complete {
		update.StartOffset, update.Complete = s.StartOffset, s.Complete
	}
	update.LeaderEpoch = max(update.LeaderEpoch, s.LeaderEpoch)
	if s.updates < m.config().ShareGroups.UpdatesPerSnapshot {
		return []coordinator.Record{updateRecord(key, s.snapshotEpoch, update)}
	}
	next := stored{State: merged(s.State, update), snapshotEpoch: s.snapshotEpoch + 1, created: at.Wall}
	return []coordinator.Record{snapshotRecord(key, next, at.Wall)}
}

// merged returns a state after an update.
func merged(s, update state.State) state.State {
	if update.StartOffset != state.Unset {
		s.StartOffset = update.StartOffset
	}
	s.LeaderEpoch, s.Complete = max(s.LeaderEpoch, update.LeaderEpoch), update.Complete
	s.Batches = inflight.Merge(s.Batches, update.Batches, s.StartOffset)
	return s
}

// keys returns the keys for which f is true, ascending.
func (m *machine) keys(f func(state.Key, *stored) bool) (keys []state.Key) {
	for key, s := range m.states {
		if f(key, s) {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, compareKeys)
	return keys
}

func compareKeys(x, y state.Key) int {
	return cmp.Or(cmp.Compare(x.Group, y.Group), bytes.Compare(x.TopicID[:], y.TopicID[:]), cmp.Compare(x.Partition, y.Partition))
}

// EndTransaction does nothing: the topic has no transactions.
func (*machine) EndTransaction(int64, bool) {}

// Loaded starts the periodic work.
func (m *machine) Loaded(at coordinator.Moment) coordinator.Output {
	c := &m.config().ShareGroups
	m.timers.Set(snapshotCold, at.Mono+c.ColdSnapshotInterval)
	m.timers.Set(prune, at.Mono+c.PruneInterval)
	return m.TopicsChanged(at, nil)
}

// TopicsChanged deletes the states of deleted topics, and has new leaders reminded of dead letters.
func (m *machine) TopicsChanged(at coordinator.Moment, topics []metadata.TopicDelta) coordinator.Output {
	m.resumeSoon(at)
	return m.dropDeleted(at, topics)
}

func (m *machine) dropDeleted(at coordinator.Moment, topics []metadata.TopicDelta) coordinator.Output {
	out := coordinator.Output{Split: true}
	if topics != nil && !slices.ContainsFunc(topics, func(d metadata.TopicDelta) bool { return d.New == nil }) {
		return out
	}
	for _, key := range m.keys(func(k state.Key, _ *stored) bool { return at.Image.TopicByID(k.TopicID) == nil }) {
		out.Records = append(out.Records, tombstone(key))
	}
	return out
}

// Next returns when the next duty is due.
func (m *machine) Next() (time.Duration, bool) { return m.timers.Next() }

// Tick does a duty that is due.
func (m *machine) Tick(at coordinator.Moment) coordinator.Output {
	c := &m.config().ShareGroups
	switch d, due := m.timers.Due(at.Mono); {
	case !due:
		return coordinator.Output{}
	case d == resumeLetters:
		return m.resumeLetters(at)
	case d == snapshotCold:
		m.timers.Set(d, at.Mono+c.ColdSnapshotInterval)
		return m.snapshotCold(at, c.ColdSnapshotInterval)
	}
	m.timers.Set(prune, at.Mono+c.PruneInterval)
	out := m.dropDeleted(at, nil) // in case that the tombstones could not be written
	out.Actions = []coordinator.Action{pruneBelow(m.oldestSnapshot())}
	return out
}

// oldestSnapshot returns the lowest offset that a load needs.
func (m *machine) oldestSnapshot() int64 {
	oldest := m.end
	for _, s := range m.states {
		oldest = min(oldest, s.offset)
	}
	return oldest
}

// snapshotCold repeats the snapshots that are older than age. It writes nothing
// if the needed part of the log has only current snapshots.
func (m *machine) snapshotCold(at coordinator.Moment, age time.Duration) coordinator.Output {
	out := coordinator.Output{Split: true}
	if m.end-m.oldestSnapshot() == int64(len(m.states)) {
		return out
	}
	cold := func(_ state.Key, s *stored) bool {
		return at.Wall-s.written >= age.Milliseconds() || at.Wall < s.written
	}
	for _, key := range m.keys(cold) {
		next := *m.states[key]
		next.snapshotEpoch++
		out.Records = append(out.Records, snapshotRecord(key, next, at.Wall))
	}
	return out
}
