package inflight

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/facts"
)

// orderModel drives an ordered window with random operations. It knows the keys of the log, and what is stored.
type orderModel struct {
	mutant  bool
	failure string

	rng  *rand.Rand
	w    *Window
	now  time.Duration
	keys [][]byte // by offset
	gone []bool   // compaction has removed the record
	held map[int64]string

	start   int64
	stored  []Batch
	writing *update
}

type update struct {
	start   int64
	batches []Batch
}

// TestOrderModel checks that no record is acquired while an earlier one of its key is unfinished in the
// stored state, that no other record has to wait, and that all records are finished in the end.
func TestOrderModel(t *testing.T) {
	for seed := range uint64(120) {
		if failure := runOrderModel(seed, false); failure != "" {
			t.Fatalf("seed %d: %s", seed, failure)
		}
	}
}

// The mutant frees a key when its write begins.
func TestOrderModelCatchesAMutant(t *testing.T) {
	if failure := runOrderModel(1, true); !strings.Contains(failure, "is delivered: it waits for") {
		t.Errorf("the model reports %q", failure)
	}
}

// runOrderModel returns the first failure, or nothing.
func runOrderModel(seed uint64, mutant bool) string {
	m := &orderModel{rng: rand.New(rand.NewPCG(seed, 0)), held: map[int64]string{}, mutant: mutant}
	rules := Rules{DeliveryLimit: int16(2 + seed%5), MaxLocks: 1 + int64(seed%7), DeadLetters: seed%2 == 0}
	if seed%3 == 0 {
		rules.Backoff, rules.MaxBackoff = 6, 30
	}
	for range 120 {
		key := fmt.Append(nil, m.rng.Uint64N(1+seed%12))
		m.keys = append(m.keys, [][]byte{nil, {}, key, key, key, key, key, key}[m.rng.IntN(8)])
		m.gone = append(m.gone, m.rng.IntN(10) == 0)
	}
	m.load(rules)
	steps := []func(){m.read, m.acquire, m.acquire, m.acknowledge, m.acknowledge, m.expire, m.archive, m.write, m.write, m.write, m.disturb}
	for step := 0; m.start < int64(len(m.keys)) && m.failure == ""; step++ {
		steps[m.rng.IntN(len(steps))]()
		m.compare()
		if step > 50_000 {
			m.fail("the window stays at offset %d", m.w.start)
		}
	}
	return m.failure
}

func (m *orderModel) fail(format string, args ...any) {
	m.failure = cmp.Or(m.failure, fmt.Sprintf(format, args...))
}

func (m *orderModel) load(rules Rules) {
	m.w, m.writing = New(rules, m.start, m.stored), nil
	m.w.OrderByKey(true)
	m.w.Stored(m.start, m.stored)
	clear(m.held)
}

func (m *orderModel) storedDone(offset int64) bool {
	return offset < m.start || slices.ContainsFunc(m.stored, func(b Batch) bool { return b.First <= offset && offset <= b.Last && b.State.done() })
}

// waitsFor returns an earlier record of the same key that is not stored as done, or -1.
func (m *orderModel) waitsFor(offset int64) int64 {
	for o := range offset {
		if m.keys[o] != nil && m.keys[offset] != nil && string(m.keys[o]) == string(m.keys[offset]) && !m.gone[o] && !m.storedDone(o) {
			return o
		}
	}
	return -1
}

func (m *orderModel) read() {
	from, wanted := m.w.NextUnread()
	for o := from; wanted && o < min(from+20, int64(len(m.keys))); o++ {
		if m.gone[o] {
			m.w.Skip(o, o)
		} else {
			wanted = m.w.AddKey(o, m.keys[o])
		}
	}
}

func (m *orderModel) acquire() {
	a := Acquisition{Member: string(rune('a' + m.rng.IntN(3))), Deadline: m.now + 10}
	offsets := m.w.Portion(1+m.rng.Int64N(3), 0, 0).Offsets
	if next, ok := m.w.Next(); ok != (len(offsets) > 0) || ok && next > offsets[0] {
		m.fail("the portion is %v, and Next returns %d, %t", offsets, next, ok)
	}
	for _, o := range offsets {
		if earlier := m.waitsFor(o); earlier >= 0 || m.held[o] != "" || m.storedDone(o) {
			m.fail("offset %d is delivered: it waits for %d, and %q holds it", o, earlier, m.held[o])
		}
		if m.w.AcquireRecord(&a, o, m.now) {
			m.held[o] = a.Member
		}
	}
	if locks := m.w.Count(Acquired); locks > m.w.Rules.MaxLocks {
		m.fail("%d records are locked", locks)
	}
}

func (m *orderModel) acknowledge() {
	for o := range int64(len(m.keys)) {
		if member := m.held[o]; member != "" && m.rng.IntN(2) == 0 {
			kind := []int8{Accept, Accept, Release, Release, Reject, GiveBack}[m.rng.IntN(6)]
			if err := m.w.Acknowledge(member, []Ack{{o, o, []int8{kind}}}, m.now, m.now+10); err != nil {
				m.fail("%v", err)
			}
			delete(m.held, o)
		}
	}
}

func (m *orderModel) expire() {
	m.now += time.Duration(m.rng.IntN(8))
	m.w.Expire(m.now)
	for o := range m.held {
		if o < m.w.start || m.w.runs[m.w.find(o)].State != Acquired {
			delete(m.held, o)
		}
	}
}

func (m *orderModel) archive() {
	for _, b := range m.w.NextDeadLetters(2) {
		m.w.DeadLettersWritten(b.First, b.Last)
	}
}

// write begins a write, or ends it. A write that fails may be stored all the same.
func (m *orderModel) write() {
	u := m.writing
	if u == nil {
		if m.w.Changed() {
			m.writing = &update{}
			m.writing.start, _, m.writing.batches = m.w.Changes()
			if m.mutant {
				m.w.Stored(m.writing.start, m.writing.batches)
			}
		}
		return
	}
	m.writing = nil
	outcome := m.rng.IntN(8)
	if outcome != 0 {
		m.start, m.stored = u.start, Merge(m.stored, u.batches, u.start)
	}
	if outcome < 2 {
		m.w.Unsaved()
	} else {
		m.w.Stored(u.start, u.batches)
	}
}

// disturb changes the leader, switches the order off and on, or lets a record expire.
func (m *orderModel) disturb() {
	switch m.rng.IntN(12) {
	case 0:
		m.load(m.w.Rules)
	case 1:
		m.w.OrderByKey(false)
		m.w.OrderByKey(true)
	case 2:
		if o := m.w.start + m.rng.Int64N(10); o < int64(len(m.keys)) {
			m.w.Outdate(&Acquisition{MaxRecords: 1}, o, o)
		}
	}
}

// compare checks the free records against the rule, once all is stored.
func (m *orderModel) compare() {
	if m.w.order.records > m.w.keyLimit() {
		m.fail("the window knows %d keys", m.w.order.records)
	}
	if m.writing != nil || m.w.Changed() {
		return
	}
	var got, want []int64
	var work int64
	for q := range m.w.free(m.w.start) {
		got, work = append(got, q.offsets[0]), work+int64(len(q.offsets))
	}
	if m.w.FreeWork() != work {
		m.fail("the free queues have %d records, not %d", work, m.w.FreeWork())
	}
	for o := m.w.start; o < m.w.order.unread; o++ {
		if !m.gone[o] && m.waitsFor(o) < 0 && (o >= m.w.end || m.w.runs[m.w.find(o)].acquirable()) {
			want = append(want, o)
		}
	}
	if !slices.Equal(got, want) {
		m.fail("the offsets %v are free, want %v", got, want)
	}
}

// orderedWindow has one record for each letter. A dot has no key.
func orderedWindow(maxLocks int64, keys string) *Window {
	w := New(Rules{DeliveryLimit: 5, MaxLocks: maxLocks}, 0, nil)
	w.OrderByKey(true)
	w.Stored(0, nil)
	for i, key := range []byte(keys) {
		if key == '.' {
			w.AddKey(int64(i), nil)
		} else {
			w.AddKey(int64(i), []byte{key})
		}
	}
	return w
}

func TestPortion(t *testing.T) {
	for _, c := range []struct {
		name, keys               string
		maxLocks, members, taken int64
		want                     string
	}{
		{"one member takes all free keys", "abcabc", 100, 1, 0, "[0 1 2] 3"},
		{"even if one has more records", "aaabb", 100, 1, 0, "[0 3] 2"},
		{"members divide the keys", "abcdefgh", 100, 4, 0, "[0 1] 2"},
		{"and the records without a key", "........", 100, 4, 0, "[0 1] 2"},
		{"and the locks", "abcdefghijkl", 8, 2, 0, "[0 1] 6"},
		{"fewer keys than members", "ab", 100, 8, 0, "[0] 1"},
		{"a long queue travels alone", "abcdefghaaaaaaa", 100, 2, 0, "[0] 1"},
		{"and ends the poll of others", "bcadefghaaaaaaa", 100, 2, 0, "[0 1] 2"},
		{"also of other partitions", "abcdefghaaaaaaa", 100, 2, 3, "[] 3"},
	} {
		p := orderedWindow(c.maxLocks, c.keys).Portion(c.members, c.taken, 0)
		if got := fmt.Sprint(p.Offsets, p.Most); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// The work of other partitions counts too, or many partitions with few keys each would give polls of one record.
func TestPortionCountsTheWorkOfAllPartitions(t *testing.T) {
	w := orderedWindow(100, "abcdabcd")
	if alone, among := w.Portion(4, 0, 0).Offsets, w.Portion(4, 0, 80).Offsets; len(alone) != 1 || len(among) != 4 {
		t.Errorf("the portion is %v alone, and %v among other partitions", alone, among)
	}
}

// finishPolls lets one of two members finish polls of at most ten records, each in a given time.
func finishPolls(t *testing.T, w *Window, count int, each time.Duration) (polls [][]int64) {
	for i := range count {
		a, now := Acquisition{Member: "m", Deadline: time.Hour}, time.Duration(i+1)*each
		offsets := w.Portion(2, 0, 0).Offsets
		offsets = offsets[:min(10, len(offsets))]
		for _, o := range offsets {
			w.AcquireRecord(&a, o, now)
			if err := w.Acknowledge("m", []Ack{{o, o, []int8{Accept}}}, now, time.Hour); err != nil {
				t.Fatal(err)
			}
		}
		start, _, batches := w.Changes()
		w.Stored(start, batches)
		polls = append(polls, offsets)
	}
	return polls
}

// Two members could spend a long time on two keys.
func TestLongQueuesDoNotStarveOtherKeys(t *testing.T) {
	polls := finishPolls(t, orderedWindow(100, strings.Repeat("ab", 200)+"c."), 2*PollsPerTurn, time.Millisecond)
	if served := slices.Concat(polls...); !slices.Contains(served, 400) || !slices.Contains(served, 401) {
		t.Errorf("the polls are %v", polls)
	}
}

// However long a poll takes, the oldest record waits for one poll at most, and that is as small as its own.
func TestBusyKeyIsNotPassedOver(t *testing.T) {
	for _, each := range []time.Duration{time.Millisecond, 2 * time.Second, 20 * time.Second} {
		polls := finishPolls(t, orderedWindow(100, strings.Repeat("a", 300)+strings.Repeat(".", 100)), 5*PollsPerTurn, each)
		for i, offsets := range polls {
			if turn := i%PollsPerTurn == PollsPerTurn-1; len(offsets) != 1 || turn != (offsets[0] >= 300) {
				t.Fatalf("with %v for each, the polls are %v", each, polls)
			}
		}
	}
}

func TestSuspectOfAnOrderedWindowTravelsAlone(t *testing.T) {
	w := orderedWindow(100, "abc")
	for _, want := range []int{3, 3, 3, 1} {
		offsets := w.Portion(1, 0, 0).Offsets
		if len(offsets) != want {
			t.Fatalf("the portion is %v, want %d records", offsets, want)
		}
		for _, o := range offsets {
			w.AcquireRecord(&Acquisition{Member: "m", Deadline: 1}, o, 1)
		}
		w.ReleaseAll("m")
	}
}

func TestKeyOrder(t *testing.T) {
	w := orderedWindow(1, "abbbabbbbbc") // the limit of ten leaves out c
	w.Rules.MaxLocks = 2
	w.AcquireRecord(&Acquisition{Member: "m", Deadline: time.Hour}, 0, time.Second)
	w.AcquireRecord(&Acquisition{Member: "n", Deadline: time.Hour}, 1, 3*time.Second)
	w.Rules.MaxLocks = 1
	want := &facts.KeyOrder{Waiting: 8, Limit: 10, LimitReached: true, Blockers: []facts.Blocker{
		{Offset: 1, Behind: 7, State: "acquired", Member: "n", Deliveries: 1, AgeMs: 1000},
		{Offset: 0, Behind: 1, State: "acquired", Member: "m", Deliveries: 1, AgeMs: 3000},
	}}
	if got := w.KeyOrder(11, 4*time.Second); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
	w.ReleaseAll("n")
	if !w.KeyOrder(11, 0).LimitReached {
		t.Error("the limit is not reached while the longest queue waits for a member")
	}
	if w.KeyOrder(10, 0).LimitReached {
		t.Error("the limit is reached, although the log has no further record")
	}
}

func TestKeyOrderTellsWhoHasRetried(t *testing.T) {
	w := orderedWindow(1, "aa")
	w.Rules.DeliveryLimit = 10
	for i, member := range []string{"m", "n", "n", "m"} {
		w.AcquireRecord(&Acquisition{Member: member, Deadline: time.Hour}, 0, time.Second)
		w.ReleaseAll(member)
		if b := w.KeyOrder(2, 0).Blockers[0]; (b.RetriedBy == "n") != (i > 0) || b.SeveralMembers != (i == 3) {
			t.Errorf("after %d deliveries: %+v", i+1, b)
		}
	}
	w.Stored(1, nil)
	if len(w.order.retries) > 0 {
		t.Errorf("%v is left of a finished record", w.order.retries)
	}
}
