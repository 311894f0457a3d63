package share

import (
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// shard is a machine with its log.
type shard struct {
	*testing.T
	m     *machine
	at    coordinator.Moment
	log   []coordinator.Record
	start int64
	full  bool
}

var someTopic = metadata.UUID{1}

func newShard(t *testing.T) *shard {
	img, _, err := metadata.Empty().Apply([]metadata.Message{
		&metadata.TopicRecord{Name: "t", TopicID: someTopic},
		&metadata.PartitionRecord{TopicID: someTopic, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1},
	}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	s := &shard{T: t, at: coordinator.Moment{Image: img}}
	s.m = s.load()
	s.m.Loaded(s.at)
	return s
}

// load returns a machine that has read what is left of the log.
func (s *shard) load() *machine {
	cfg := &config.Broker{ShareGroups: config.ShareGroups{UpdatesPerSnapshot: 3, ColdSnapshotInterval: 20 * time.Second, PruneInterval: 3 * time.Second}}
	m := &machine{config: func() *config.Broker { return cfg }, full: func(state.Key) bool { return s.full }, bytes: new(atomic.Int64), states: map[state.Key]*stored{}}
	s.apply(m, s.start)
	return m
}

func (s *shard) apply(m *machine, from int64) {
	for i, r := range s.log[from:] {
		if err := m.Apply(r, coordinator.Origin{Offset: from + int64(i)}); err != nil {
			s.Fatal(err)
		}
	}
}

func (s *shard) write(records []coordinator.Record) {
	s.log = append(s.log, records...)
	s.apply(s.m, int64(len(s.log)-len(records)))
}

func (s *shard) do(verb state.Verb, group string, in state.State) error {
	op := state.Op{Key: state.NewKey(group, someTopic, 0), State: in}
	s.write(s.m.decide(s.at, verb, &op))
	return op.Err
}

// second lets a second pass.
func (s *shard) second() {
	s.at.Mono, s.at.Wall = s.at.Mono+time.Second, s.at.Wall+1000
	out := s.m.Tick(s.at)
	s.write(out.Records)
	for _, a := range out.Actions {
		s.start = int64(a.(pruneBelow))
	}
}

func TestFencing(t *testing.T) {
	s := newShard(t)
	for _, c := range []struct {
		name  string
		verb  state.Verb
		in    state.State
		err   error
		start int64
	}{
		{"first", state.Initialize, state.State{StateEpoch: 2, StartOffset: -1}, nil, -1},
		{"leader", state.Read, state.State{LeaderEpoch: 5}, nil, -1},
		{"progress", state.Write, state.State{StateEpoch: 2, LeaderEpoch: 5, StartOffset: 10}, nil, 10},
		{"late write", state.Write, state.State{StateEpoch: 2, LeaderEpoch: 5, StartOffset: 7}, nil, 10},
		{"repeated initialization", state.Initialize, state.State{StateEpoch: 2, StartOffset: -1}, nil, 10},
		{"late initialization", state.Initialize, state.State{StateEpoch: 1}, protocol.FencedStateEpoch, 10},
		{"reset", state.Initialize, state.State{StateEpoch: 3, StartOffset: 4}, nil, 4},
		{"old leader after the reset", state.Read, state.State{LeaderEpoch: 4}, protocol.FencedLeaderEpoch, 4},
		{"cache from before the reset", state.Write, state.State{StateEpoch: 2, LeaderEpoch: 5, StartOffset: 20}, protocol.FencedStateEpoch, 4},
		{"cache of a deleted namesake", state.Write, state.State{StateEpoch: 9, LeaderEpoch: 5, StartOffset: 20}, protocol.FencedStateEpoch, 4},
		{"overflow", state.Write, state.State{StateEpoch: 3, LeaderEpoch: 5, Batches: []inflight.Batch{{Last: math.MaxInt64}}}, protocol.InvalidRequest, 4},
	} {
		err := s.do(c.verb, "g", c.in)
		if got := s.load().states[state.NewKey("g", someTopic, 0)].StartOffset; !errors.Is(err, c.err) || got != c.start {
			t.Errorf("%s: %v, start offset %d", c.name, err, got)
		}
	}
	s.full = true
	if s.do(state.Initialize, "new", state.State{}) == nil || s.do(state.Initialize, "g", state.State{StateEpoch: 4}) != nil {
		t.Error("without memory only new states must be refused")
	}
}

// The pruned log always gives the live state. An idle log shrinks to one record for
// each state, and stops growing.
func TestPruning(t *testing.T) {
	for seed := range uint64(20) {
		s, rng := newShard(t), rand.New(rand.NewPCG(seed, 0))
		for step := range int64(150) {
			first := step + rng.Int64N(30)
			verb := []state.Verb{state.Initialize, state.Initialize, state.Read, state.Delete, state.Write}[min(rng.IntN(12), 4)]
			_ = s.do(verb, string(rune('a'+rng.IntN(4))), state.State{ // refused if not initialized
				LeaderEpoch: int32(step / 10), StartOffset: step, Batches: []inflight.Batch{{First: first, Last: first + 3, Deliveries: int16(rng.IntN(5))}},
			})
			s.second()
			if loaded := s.load(); !reflect.DeepEqual(loaded.states, s.m.states) || loaded.bytes.Load() != s.m.bytes.Load() {
				t.Fatalf("seed %d, step %d: the log from %d gives another state", seed, step, s.start)
			}
		}
		var end int
		for range 2 {
			end = len(s.log)
			for range 100 {
				s.second()
			}
		}
		if len(s.log) != end || end-int(s.start) != len(s.m.states) {
			t.Fatalf("seed %d: %d states in the offsets %d to %d, before to %d", seed, len(s.m.states), s.start, len(s.log), end)
		}
	}
}

// States never expire, because a group that returns would skip records.
func TestAYearOfAbandonedGroupsFits(t *testing.T) {
	const groupsADay, partitions = 100, 12
	year := 365 * groupsADay * partitions * new(stored).bytes(state.Key{Group: "worker-0a1b2c3d-aaaa-4bbb-8ccc-0123456789ab"})
	if limit := config.MemoryShareStates.Of(1 << 30); year > limit/10*8 {
		t.Errorf("a year takes %d MiB of %d", year>>20, limit>>20)
	}
}

func TestStateAndDeliveriesOfABatchHaveARange(t *testing.T) {
	for b, invalid := range map[inflight.Batch]bool{
		{State: inflight.Available}:                 false,
		{State: inflight.Archived, Deliveries: 5}:   false,
		{State: inflight.Archived + 1}:              true,
		{State: inflight.Available - 1}:             true,
		{State: inflight.Available, Deliveries: -1}: true,
	} {
		if invalidBatch(b) != invalid {
			t.Errorf("%+v is invalid: %t", b, !invalid)
		}
	}
}
