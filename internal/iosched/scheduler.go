// Package iosched decides when the background work of one disk may run.
//
// A disk serves its queue in order, so a flush waits for all that is in flight before it.
// Flushes for acknowledgements therefore never wait here. All other I/O does: it is admitted
// in small steps, while the steps in flight fit into a window that follows the flush latency.
//
// Start reading at Scheduler, then window.go. budget.go tells flushes what the disk has to spare.
package iosched

import (
	"errors"
	"sync"
	"time"
)

// Scheduler admits the background I/O of one disk.
//
//  1. A request costs its bytes and a fixed amount for the operation.
//  2. It starts when its cost fits into the window, or when nothing else is in flight.
//     So background work always advances, and fills the time between flushes.
//  3. The kinds that wait take turns by their shares. Within a kind the oldest goes first.
//  4. If nothing has started for stallTime, one more request does. A sector that the disk
//     retries for half a minute must not stop all others.
//
// All methods may be called by several goroutines. A nil Scheduler admits everything at once.
//
// Rejected: a rate for each kind. It needs the disk's limits, which a cloud volume changes
// when its burst credit ends. A window needs only the latency.
type Scheduler struct {
	now func() time.Time

	mu       sync.Mutex
	window   window
	budget   budget
	inFlight int64 // cost
	queues   [NumKinds]queue
	waiting  int
	// served is the queue.served of the kind that was admitted last.
	served int64
	stall  *time.Timer
	counts [NumKinds]Counts
}

// queue has the waiting requests of a kind. Each is a blocked goroutine, which limits their number.
type queue struct {
	waiters []waiter
	// served is the admitted cost, divided by the kind's share.
	served int64
}

type waiter struct {
	cost     int64
	admitted chan struct{}
}

// Request describes one step of background work.
type Request struct {
	Kind  Kind
	Bytes int64
	// Urgency divides the cost; 0 means 1. It is for work that will stop acknowledgements
	// if it falls further behind.
	Urgency int64
}

// OperationCost is about the bytes that a cloud volume transfers in the time of one operation.
const OperationCost = 32 << 10

const stallTime = 250 * time.Millisecond

// MinStep and MaxStep are the range of Step.
const (
	MinStep = 256 << 10
	MaxStep = 1 << 20
)

// New returns a Scheduler that reads the time from now. It learns the limits of the disk that are not stated.
func New(now func() time.Time, stated Limits) *Scheduler {
	return &Scheduler{now: now, window: window{bytes: minWindow}, budget: budget{updated: now(), learner: learner{stated: stated}}}
}

// ErrNeedless tells Do that other work has done the I/O meanwhile. Its bytes are not counted.
var ErrNeedless = errors.New("needless I/O")

// Do waits until r is admitted, and returns the result of do, which does its I/O. do must not
// wait for anything that waits for the Scheduler.
func (s *Scheduler) Do(r Request, do func() error) error {
	if s == nil {
		return do()
	}
	cost, began := (r.Bytes+OperationCost)/max(r.Urgency, 1), s.now()
	admitted := s.enqueue(r.Kind, cost)
	<-admitted
	waited := s.now().Sub(began)
	defer func() { s.finish(r, cost, waited) }()
	err := do()
	if errors.Is(err, ErrNeedless) {
		r.Bytes = 0
	}
	return err
}

func (s *Scheduler) enqueue(kind Kind, cost int64) <-chan struct{} {
	w := waiter{cost, make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	q := &s.queues[kind]
	q.served = max(q.served, s.served) // an idle kind saves up nothing
	q.waiters = append(q.waiters, w)
	s.waiting++
	s.admit(false)
	return w.admitted
}

func (s *Scheduler) finish(r Request, cost int64, waited time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[r.Kind].add(1, r.Bytes, waited)
	s.budget.charge(s.now(), r.Kind, operationsFor(r), r.Bytes)
	s.inFlight -= cost
	s.admit(false)
}

// admit starts the requests that fit, and with force at least one. The caller holds mu.
func (s *Scheduler) admit(force bool) {
	limit := s.window.limit(s.now())
	for ; s.waiting > 0; force = false {
		kind := s.next()
		q := &s.queues[kind]
		w := q.waiters[0]
		if !force && s.inFlight > 0 && s.inFlight+w.cost > limit {
			s.window.full = true
			s.watchStall()
			return
		}
		q.waiters, s.waiting = q.waiters[1:], s.waiting-1
		s.served = q.served
		q.served += w.cost / shares[kind]
		s.inFlight += w.cost
		s.window.used = true
		s.endStall()
		close(w.admitted)
	}
}

// next returns the waiting kind that has had the least of its share.
func (s *Scheduler) next() Kind {
	best := NumKinds
	for kind := range NumKinds {
		if q := &s.queues[kind]; len(q.waiters) > 0 && (best == NumKinds || q.served < s.queues[best].served) {
			best = kind
		}
	}
	return best
}

// watchStall does step 4. The caller holds mu.
func (s *Scheduler) watchStall() {
	if s.stall != nil {
		return
	}
	s.stall = time.AfterFunc(stallTime, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.admit(true)
	})
}

func (s *Scheduler) endStall() {
	if s.stall != nil {
		s.stall.Stop()
		s.stall = nil
	}
}

// Flushed reports the duration of a flush that acknowledgements have waited for.
func (s *Scheduler) Flushed(latency time.Duration) {
	now := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.window.used = s.window.used || s.inFlight > 0
	s.window.observe(now, latency)
}

// Count records I/O that acknowledgements wait for, and that is therefore not scheduled.
func (s *Scheduler) Count(kind Kind, operations int, bytes int64) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[kind].add(operations, bytes, 0)
	s.budget.charge(s.now(), kind, operations, bytes)
}

// Pacing tells whether the disk has lately flushed for acknowledgements. Otherwise a caller
// may do its work in one piece.
func (s *Scheduler) Pacing() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.window.active(s.now())
}

// BaseLatency returns the time of a flush without background work, 0 if it is not known.
func (s *Scheduler) BaseLatency() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.window.base
}

// Step returns the bytes that one request should now read or write, a multiple of MinStep.
func (s *Scheduler) Step() int64 {
	if s == nil {
		return MaxStep
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(max(s.window.limit(s.now())/2/MinStep, 1)*MinStep, MaxStep)
}
