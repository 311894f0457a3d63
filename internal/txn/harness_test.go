package txn

import (
	"slices"
	"testing"
	"time"

	"ottla/internal/config"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
)

// harness stands in for coordinator.Runtime, without goroutines. The test decides when records are
// committed, when an append fails, and when the coordinator moves.
type harness struct {
	testing.TB
	cfg     *config.Broker
	machine *Machine
	at      coordinator.Moment
	epoch   int32

	log       []coordinator.Record
	committed int
	held      []held
	callers   map[coordinator.Ticket]func(*result)
	ticket    coordinator.Ticket

	failures int // of the next appends
	full     bool
	wrote    func(coordinator.Record)
	act      func(markers)
}

// held is a reply or an action that waits until so many records are committed.
type held struct {
	records int
	release func()
}

func newHarness(t testing.TB, cfg *config.Broker) *harness {
	h := &harness{TB: t, cfg: cfg, wrote: func(coordinator.Record) {}}
	h.feature(2)
	h.load(0)
	return h
}

func (h *harness) must(err error) {
	if err != nil {
		h.Helper()
		h.Fatal(err)
	}
}

// feature sets transaction.version.
func (h *harness) feature(level int) {
	img, _, err := metadata.Empty().Apply([]metadata.Message{&metadata.FeatureLevelRecord{Name: metadata.FeatureTransactionVersion, FeatureLevel: int16(level)}}, 1, 1)
	h.must(err)
	h.at.Image = img
}

// load starts the next epoch with the first n records.
func (h *harness) load(n int) {
	h.log, h.held, h.callers = h.log[:n], nil, map[coordinator.Ticket]func(*result){}
	h.epoch++
	h.machine = newMachine(func() *config.Broker { return h.cfg }, func(string, int) bool { return h.full }, &totals{})
	for _, r := range h.log {
		h.must(h.machine.Apply(r, coordinator.Origin{}))
	}
	h.carryOut(h.machine.Loaded(h.at))
}

// seed gives an id to a producer.
func (h *harness) seed(id string, p Producer) {
	d := (&Init{ID: id, TimeoutMillis: 60_000, fresh: p.ID}).decide(h.machine, h.at, nil)
	d.write.ProducerEpoch = p.Epoch
	h.carryOut(h.machine.write(h.at, id, d.write))
}

func (h *harness) caller(answered func(*result)) coordinator.Ticket {
	h.ticket++
	h.callers[h.ticket] = answered
	return h.ticket
}

func (h *harness) submit(id string, r request, answered func(*result)) {
	h.carryOut(h.machine.submit(h.at, h.caller(answered), id, r))
}

func (h *harness) carryOut(out coordinator.Output) {
	if len(out.Records) > 0 && h.failures > 0 {
		h.failures--
		return
	}
	for _, r := range out.Records {
		h.log = append(h.log, r)
		h.must(h.machine.Apply(r, coordinator.Origin{}))
		h.wrote(r)
	}
	for _, r := range out.Replies {
		answered := h.callers[r.To]
		delete(h.callers, r.To) // a second answer panics
		h.held = append(h.held, held{len(h.log), func() { answered(r.Response.(*result)) }})
	}
	for _, a := range out.Actions {
		h.held = append(h.held, held{len(h.log), func() { h.act(a.(markers)) }})
	}
}

// commit moves the high watermark to n records.
func (h *harness) commit(n int) {
	for h.committed = n; len(h.held) > 0 && h.held[0].records <= n; {
		first := h.held[0]
		h.held = slices.Delete(h.held, 0, 1)
		first.release()
	}
}

// pass lets time pass and runs the timers.
func (h *harness) pass(d time.Duration) {
	for end := h.at.Mono + d; ; {
		next, _ := h.machine.Next()
		step := max(0, min(next, end)-h.at.Mono)
		h.at.Mono, h.at.Wall = h.at.Mono+step, h.at.Wall+step.Milliseconds()
		if next > end {
			return
		}
		h.carryOut(h.machine.Tick(h.at))
	}
}
