package iosched

import (
	"math"
	"time"
)

// budget tells whether a disk has operations and bandwidth to spare. A flush may spend them to end
// sooner: it may begin while another runs, or write its bytes twice instead of waiting for two writes
// in a row.
//
//  1. The budget assumes a little less than the smallest common cloud volume offers: assumedBytes a
//     second, and five operations in the time of two writes. It learns if the disk can do more (limits.go).
//     Under steady load at most two flushes are in flight, because more of them would mostly cost CPU.
//  2. All I/O is charged to it, and may leave it in debt. So nothing is spare on a busy disk.
//  3. A disk may be slower than that. If several writes in a row take much longer than usual, nothing is
//     spare for a while. The same happens when the processors are busy.
//
// Rejected: latency as the only signal. A volume shows no delay until it has reached its limit, so the
// flushes would keep driving it there.
type budget struct {
	// operations and bytes are the time that the disk has saved up, for each of its limits. A debt is negative.
	operations, bytes time.Duration
	// turns is the same for the distance of the flushes.
	turns   time.Duration
	learner learner
	// pause is the rest of the time of step 3.
	pause   time.Duration
	updated time.Time
	// usual is the time of a write that does not queue. It is 0 before the first write.
	usual time.Duration
	// delayed counts the writes in a row that took much longer.
	delayed int
}

// MaxOverlap is the number of flushes that may begin at once on an idle disk.
const MaxOverlap = 4

const (
	assumedBytes = 110 << 20
	// minTurnTime limits the flushes that overlap to 2,500 a second. On a faster disk, a further flush
	// costs more time of the processors than it saves.
	minTurnTime = 400 * time.Microsecond
	// maxOwedOperations and maxOwedTime limit the debts, so that they end soon after the load does.
	maxOwedOperations = 32
	maxOwedTime       = time.Second
	// maxSavedTime is enough for the write-back of a few logs.
	maxSavedTime = 100 * time.Millisecond

	// delayedWrites is above MaxOverlap, because one stall delays all writes in flight.
	delayedWrites = MaxOverlap + 2
	// A pause lasts as long as pauseWrites delayed writes, and at most maxPause.
	pauseWrites = 32
	maxPause    = 5 * time.Second
	// jitter is the delay that a write may always have.
	jitter = 500 * time.Microsecond
)

func (b *budget) turnTime() time.Duration { return max(b.usual/2, minTurnTime) }

func (b *budget) assumed() Limits {
	return Limits{1 / max(b.usual*2/5, minTurnTime).Seconds(), assumedBytes}
}

// operationsFor estimates what a volume counts for a step of background work: one operation for each
// MinStep bytes, and one for the file system's own record of the change.
func operationsFor(r Request) int {
	operations := int((r.Bytes + MinStep - 1) / MinStep)
	if r.Kind != Read && r.Kind != Upload && r.Kind != Scrub {
		operations++
	}
	return operations
}

func (b *budget) limits() Limits { return b.learner.limits(b.assumed()) }

func (b *budget) operationTime() time.Duration { return timeFor(1, b.limits().Operations) }

func (b *budget) transferTime(bytes int64) time.Duration { return timeFor(bytes, b.limits().Bytes) }

func timeFor(n int64, perSecond float64) time.Duration {
	return time.Duration(math.Round(float64(n) / perSecond * float64(time.Second)))
}

// advance credits the time since the last call.
func (b *budget) advance(now time.Time) {
	elapsed := min(max(now.Sub(b.updated), 0), maxPause) // the clock may jump
	b.updated = now
	b.learner.advance(elapsed)
	b.turns = min(b.turns+elapsed, MaxOverlap*b.turnTime())
	b.operations = min(b.operations+elapsed, MaxOverlap*max(b.turnTime(), b.operationTime()))
	b.bytes = min(b.bytes+elapsed, maxSavedTime)
	b.pause = max(b.pause-elapsed, 0)
}

func (b *budget) charge(now time.Time, kind Kind, operations int, bytes int64) {
	b.advance(now)
	b.learner.done.Operations += float64(operations)
	b.learner.done.Bytes += float64(bytes)
	owe := func(saved, each time.Duration) time.Duration {
		return max(saved-time.Duration(operations)*each, -maxOwedOperations*each)
	}
	if kind == Journal || kind == Flush {
		b.turns = owe(b.turns, b.turnTime())
	}
	b.operations = owe(b.operations, b.operationTime())
	b.bytes = max(b.bytes-b.transferTime(bytes), -maxOwedTime)
}

// observe learns the usual time of a write, and begins a pause after too many delayed writes. The usual
// time rises slowly, so that a queue does not become usual before it is noticed.
func (b *budget) observe(bytes int64, latency time.Duration) {
	switch {
	case latency <= 0: // the clock has jumped back
	case b.usual == 0:
		b.usual = latency
	case latency < b.usual:
		b.usual -= (b.usual - latency) / 4
	default:
		b.usual += min(latency-b.usual, b.usual) / 128
	}
	b.learner.writes++
	if latency <= b.usual*3/2+jitter+timeFor(bytes, assumedBytes) {
		b.delayed = 0
		return
	}
	b.learner.delayed++
	b.delayed++
	if b.delayed%delayedWrites == 0 {
		b.learner.queued(b.assumed())
	}
	if b.delayed >= delayedWrites {
		b.pause = min(pauseWrites*latency, maxPause)
	}
}

func (b *budget) spares(now time.Time, bytes int64) bool {
	b.advance(now)
	return b.pause == 0 && b.bytes >= b.transferTime(bytes)
}

// Wrote reports the duration of a single write, from which the budget learns the speed of the disk.
func (s *Scheduler) Wrote(bytes int64, latency time.Duration) {
	now := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.budget.advance(now)
	s.budget.observe(bytes, latency)
}

// UsualWrite returns the time of a write that does not queue, or 0 before the first write.
func (s *Scheduler) UsualWrite() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.budget.usual
}

// Spares tells whether the disk has the bandwidth to write so many further bytes.
func (s *Scheduler) Spares(bytes int64) bool {
	now := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.budget.spares(now, bytes)
}

// NextSpare returns the time until the disk can spare an operation. On a disk with steady load, that
// spaces the operations evenly. soon is false if a write that runs now will probably end first.
func (s *Scheduler) NextSpare() (wait time.Duration, soon bool) {
	now := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &s.budget
	if !b.spares(now, 0) {
		return 0, false
	}
	wait = max(b.operationTime()-b.operations, b.turnTime()-b.turns, 0)
	return wait, wait <= b.usual
}
