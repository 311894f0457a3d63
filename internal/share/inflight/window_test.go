package inflight

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// fate is what the model knows of one offset.
type fate struct {
	state      State
	deliveries int16
	member     string
	deadline   time.Duration
}

// model drives a Window with random operations, and follows it offset by offset.
type model struct {
	*testing.T
	rng     *rand.Rand
	w       *Window
	now     time.Duration
	batches []Batch // of the log
	fates   []fate

	// What the coordinator has, and what that must mean.
	start   int64
	stored  []Batch
	updates [][]Batch
	durable []fate
}

// TestWindowModel checks that a record is held by one member at a time, is not
// delivered after its final state or beyond the limit, and is never lost: not
// below the start offset, and not by a lost, late or repeated update.
func TestWindowModel(t *testing.T) {
	for seed := range uint64(80) {
		m := &model{T: t, rng: rand.New(rand.NewPCG(seed, 0))}
		m.w = New(Rules{DeliveryLimit: int16(2 + seed%5), MaxLocks: 30, DeadLetters: seed%2 == 0}, 0, nil)
		if seed >= 50 {
			m.w.Rules.Backoff, m.w.Rules.MaxBackoff, m.w.Rules.MaxLocks = 6, 30, 3+int64(seed%4)
		}
		for len(m.fates) < 150 {
			first := int64(len(m.fates))
			m.fates = append(m.fates, make([]fate, 1+m.rng.IntN(9))...)
			m.batches = append(m.batches, Batch{First: first, Last: int64(len(m.fates) - 1)})
		}
		m.durable = slices.Clone(m.fates)
		steps := []func(){m.acquire, m.acquire, m.acquire, m.acknowledge, m.acknowledge, m.acknowledge, m.expire, m.disconnect, m.archive, m.store, m.store, m.crash, m.outdate}
		for step := 0; m.start < int64(len(m.fates)); step++ {
			steps[m.rng.IntN(len(steps))]()
			m.compare()
			if t.Failed() || step > 20_000 {
				t.Fatalf("seed %d, step %d, window %+v", seed, step, m.w)
			}
		}
	}
}

func (m *model) member() string { return string(rune('a' + m.rng.IntN(3))) }

func (m *model) acquire() {
	a := Acquisition{Member: m.member(), Deadline: m.now + 10, MaxRecords: 1 + m.rng.Int64N(15), Exact: m.rng.IntN(2) == 0, BatchSize: 5}
	for _, b := range m.batches {
		if before := a.Records; !a.Done && m.w.Acquire(&a, b.First, b.Last) != (a.Records > before) {
			m.Errorf("Acquire's result is wrong for %v", b)
		}
	}
	for _, r := range a.Ranges {
		for o := r.First; o <= r.Last; o++ {
			if f := m.fates[o]; f.state != Available || f.deadline != 0 || r.Deliveries != f.deliveries+1 || r.Deliveries > m.w.Rules.DeliveryLimit {
				m.Errorf("offset %d, %+v, is in delivery %d", o, f, r.Deliveries)
			}
			m.fates[o] = fate{Acquired, r.Deliveries, a.Member, a.Deadline}
		}
	}
	if a.Exact && a.Records > a.MaxRecords || a.Records >= a.MaxRecords+9 || m.w.Count(Acquired) >= m.w.Rules.MaxLocks+9 {
		m.Errorf("too many records: %+v", a)
	}
}

func (m *model) decide(f *fate, kind int8) {
	to := Archived
	switch {
	case kind == Renew:
		f.deadline = m.now + 10
		return
	case kind == GiveBack:
		*f = fate{deliveries: f.deliveries - 1}
		return
	case kind == Accept:
		to = Acknowledged
	case kind == Release && f.deliveries < m.w.Rules.DeliveryLimit:
		to = Available
	case kind != Gap && m.w.Rules.DeadLetters:
		to = Archiving
	}
	*f = fate{state: to, deliveries: f.deliveries}
	if to == Available && m.w.Rules.Backoff > 0 {
		f.deadline = m.now + min(m.w.Rules.Backoff<<(f.deliveries-1), m.w.Rules.MaxBackoff)
	}
}

// outdate fails a record batch: only acquirable records, from the first on.
func (m *model) outdate() {
	a := Acquisition{MaxRecords: 1}
	next, _ := m.w.Next()
	i := slices.IndexFunc(m.batches, func(b Batch) bool { return b.Last >= next })
	if i < 0 || m.rng.IntN(4) > 0 {
		return
	}
	m.w.Outdate(&a, m.batches[i].First, m.batches[i].Last)
	for o := next; o <= m.batches[i].Last && a.Outdated > 0; o++ {
		if f := &m.fates[o]; f.state == Available && f.deadline == 0 {
			m.decide(f, Reject)
			a.Outdated--
		}
	}
	if a.Outdated != 0 {
		m.Errorf("%d outdated records too many", a.Outdated)
	}
}

// acknowledge acknowledges some records of a member, and sometimes one more.
func (m *model) acknowledge() {
	member, legal := m.member(), true
	var acks []Ack
	for i, f := range m.fates {
		o := int64(i)
		if f.member != member && m.rng.IntN(500) > 0 || m.rng.IntN(4) == 0 {
			continue
		}
		legal = legal && (f.member == member || o < m.w.Start())
		if n := len(acks); n == 0 || acks[n-1].Last != o-1 {
			acks = append(acks, Ack{First: o})
		}
		a := &acks[len(acks)-1]
		a.Last, a.Types = o, append(a.Types, []int8{Gap, Accept, Release, Release, Release, Reject, Renew, GiveBack}[m.rng.IntN(8)])
	}
	if err := m.w.Acknowledge(member, acks, m.now, m.now+10); !Valid(acks) || (err == nil) != legal {
		m.Errorf("%v of %s: %v", acks, member, err)
	}
	for _, a := range acks {
		for i, kind := range a.Types {
			if f := &m.fates[a.First+int64(i)]; legal && f.state == Acquired {
				m.decide(f, kind)
			}
		}
	}
}

func (m *model) expire() {
	m.now += time.Duration(m.rng.IntN(8))
	m.w.Expire(m.now)
	for i, f := range m.fates {
		switch {
		case f.deadline > m.now:
		case f.state == Acquired:
			m.decide(&m.fates[i], Release)
		default:
			m.fates[i].deadline = 0
		}
	}
	next := m.w.NextDeadline()
	if slices.ContainsFunc(m.fates, func(f fate) bool { return f.deadline != 0 && (next == 0 || f.deadline < next) }) {
		m.Errorf("a lock or backoff ends before %v", next)
	}
}

func (m *model) disconnect() {
	member := m.member()
	m.w.ReleaseAll(member)
	for i, f := range m.fates {
		if f.member == member {
			m.decide(&m.fates[i], Release)
			m.fates[i].deadline = 0
		}
	}
}

// archive writes dead letters, and removes a record from the log.
func (m *model) archive() {
	for _, b := range m.w.NextDeadLetters(3) {
		m.w.DeadLettersWritten(b.First, b.Last)
		for o := b.First; o <= b.Last; o++ {
			m.fates[o].state = Archived
		}
	}
	o := min(m.w.Start()+m.rng.Int64N(20), int64(len(m.fates)-1))
	m.w.Skip(o, o)
	if m.fates[o].state == Available {
		m.fates[o].state, m.fates[o].deadline = Archived, 0
	}
}

func (m *model) store() {
	start, complete, update := m.w.Changes()
	if m.rng.IntN(4) == 0 {
		m.w.Unsaved()
		return
	}
	m.start, m.updates = start, append(m.updates, update)
	m.stored = Merge(Merge(m.stored, update, start), m.updates[m.rng.IntN(len(m.updates))], start)
	for i, f := range m.fates {
		if m.durable[i] = (fate{state: f.state, deliveries: f.deliveries}); f.state == Acquired {
			m.durable[i] = fate{deliveries: f.deliveries - 1}
		}
		if int64(i) >= start && f.state.done() {
			complete--
		}
	}
	if complete != 0 {
		m.Errorf("the count of complete records is off by %d", complete)
	}
}

func (m *model) crash() { m.w, m.fates = New(m.w.Rules, m.start, m.stored), slices.Clone(m.durable) }

func (m *model) compare() {
	for i, want := range m.fates {
		o, got := int64(i), fate{}
		if o <= m.w.start && want.state.done() != (o < m.w.start) {
			m.Errorf("offset %d is %+v, and the start offset %d", o, want, m.w.start)
		}
		if o >= m.w.start && o < m.w.end {
			r := m.w.runs[m.w.find(o)]
			got = fate{r.State, r.Deliveries, r.member, r.deadline}
		}
		joined := m.w.Rules.Backoff > 0 && got.state.done() && want.state.done()
		if o >= m.w.start && got != want && !joined {
			m.Errorf("offset %d is %+v, want %+v", o, got, want)
		}
	}
}

// FuzzMerge compares Merge with a table of offsets. Three bytes are a batch.
func FuzzMerge(f *testing.F) {
	for seed := range 30 {
		data := make([]byte, 3*seed)
		_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(data) // never fails
		f.Add(data, uint8(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte, start uint8) {
		var all, want []Batch
		var ranks [80]int // 1 + 5 × deliveries + state; 0 for none
		for ; len(data) >= 3; data = data[3:] {
			first, rank := int64(data[0]%64), int(data[2]%15)
			b := Batch{first, first + int64(data[1]%16), State(rank % 5), int16(rank / 5)}
			for all = append(all, b); first <= b.Last; first++ {
				ranks[first] = max(ranks[first], 1+rank)
			}
		}
		for o, rank := range ranks {
			if o >= int(start) && rank > 0 {
				want = appendBatch(want, Batch{int64(o), int64(o), State((rank - 1) % 5), int16((rank - 1) / 5)})
			}
		}
		if got := Merge(Merge(nil, all[:len(all)/3], 0), all[len(all)/3:], int64(start)); !slices.Equal(got, want) {
			t.Errorf("%v from %d: %v, want %v", all, start, got, want)
		}
	})
}

// A huge record batch does not make a huge window, and a window gives its memory back.
func TestWindowIsBounded(t *testing.T) {
	w := New(Rules{DeliveryLimit: 5, MaxLocks: 2000}, 0, nil)
	a := Acquisition{Member: "a", Deadline: 1, MaxRecords: 1}
	w.Acquire(&a, 0, 1<<31)
	if a.Records != 2000+overshoot || w.Bytes() > 2*runBytes {
		t.Fatalf("%d records in %d bytes", a.Records, w.Bytes())
	}
	if err := w.Acknowledge("a", []Ack{{0, a.Records - 1, slices.Repeat([]int8{Accept, Reject}, int(a.Records/2))}}, 0, 1); err != nil {
		t.Fatal(err)
	}
	if w.Start() != a.Records || w.Bytes() != 0 {
		t.Errorf("start offset %d, %d bytes", w.Start(), w.Bytes())
	}
}
