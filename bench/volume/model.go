// Package volume models the block storage that clouds rent out: a real file system on a
// device with a limit of operations, a limit of bandwidth, a latency and one queue.
//
// A process of its own serves the device as a FUSE file in memory, below a loop device.
// That needs root on Linux. Start reading at Start, then Serve.
package volume

import (
	"math/rand/v2"
	"sync"
	"time"
)

// The limits are those of Amazon's gp3 without options. Reads and writes share them.
const (
	OperationsPerSecond = 3000
	BytesPerSecond      = 125 << 20

	// latency is the time of one operation below the limits.
	latency = time.Millisecond
	// burst is how much unused capacity is saved up.
	burst = 100 * time.Millisecond
	// maxOperationKiB is the most that counts as one operation.
	maxOperationKiB = 256
	sizeBytes       = 64 << 30
)

// Limits say how fast a volume is.
type Limits struct {
	OperationsPerSecond, BytesPerSecond float64
	Latency, Burst                      time.Duration
	// The volume completes nothing for Pause, once in each PausePeriod and at a random time. 0 means never.
	Pause, PausePeriod time.Duration
}

// Lifted makes a volume as fast as the machine, to prepare a measurement quickly.
var Lifted = Limits{}

// Slowed returns the limits of gp3 with all their times multiplied by a factor.
func Slowed(factor float64) Limits {
	return Limits{
		OperationsPerSecond: OperationsPerSecond / factor, BytesPerSecond: BytesPerSecond / factor,
		Latency: time.Duration(factor * float64(latency)), Burst: time.Duration(factor * float64(burst)),
	}
}

// Pausing returns the limits of a volume that pauses for the time of 25 operations, 2 % of the time.
func (l Limits) Pausing() Limits {
	l.Pause, l.PausePeriod = 25*l.Latency, 50*25*l.Latency
	return l
}

// Counters are the operations that a volume has completed.
type Counters struct {
	Reads, BytesRead, Writes, BytesWritten float64
}

// Since returns the operations after an earlier reading.
func (c Counters) Since(before Counters) Counters {
	return Counters{c.Reads - before.Reads, c.BytesRead - before.BytesRead, c.Writes - before.Writes, c.BytesWritten - before.BytesWritten}
}

// BusySeconds is the least time in which the limits allow these operations, at full speed.
func (c Counters) BusySeconds() float64 {
	return max((c.Reads+c.Writes)/OperationsPerSecond, (c.BytesRead+c.BytesWritten)/BytesPerSecond)
}

// queue serves operations in the order of their arrival.
type queue struct {
	mu                sync.Mutex
	limits            Limits
	operations, bytes time.Time // when each limit has allowed all operations so far
	counters          Counters
	// seed makes the pauses of this volume differ from those of the others.
	seed uint64
}

// admit returns when an operation of n bytes that arrives now is complete.
func (q *queue) admit(now time.Time, n int) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.limits == Lifted {
		return now
	}
	saved := now.Add(-q.limits.Burst)
	q.operations = later(q.operations, saved).Add(seconds(1 / q.limits.OperationsPerSecond))
	q.bytes = later(q.bytes, saved).Add(seconds(float64(n) / q.limits.BytesPerSecond))
	return q.afterPause(later(now, later(q.operations, q.bytes)).Add(q.limits.Latency))
}

// afterPause returns the end of the pause that includes t, or else t.
func (q *queue) afterPause(t time.Time) time.Time {
	l := q.limits
	if l.Pause == 0 {
		return t
	}
	period := t.Truncate(l.PausePeriod)
	random := rand.New(rand.NewPCG(q.seed, uint64(period.UnixNano())))
	if begins := period.Add(time.Duration(random.Int64N(int64(l.PausePeriod - l.Pause)))); !t.Before(begins) {
		return later(t, begins.Add(l.Pause))
	}
	return t
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (q *queue) count(operations, bytes *float64, n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	*operations++
	*bytes += float64(n)
}

// limit applies or lifts the limits.
func (q *queue) limit(l Limits) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limits, q.seed = l, rand.Uint64()
}

func (q *queue) completed() Counters {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.counters
}
