// Package volume models the block storage that clouds rent out: a real file system on a
// device with a limit of operations, a limit of bandwidth, a latency and one queue.
//
// A process of its own serves the device as a FUSE file in memory, below a loop device.
// That needs root on Linux. Start reading at Start, then Serve.
package volume

import (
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
	slow              float64   // how many times slower than the limits; 0: they are lifted
	operations, bytes time.Time // when each limit has allowed all operations so far
	counters          Counters
}

// admit returns when an operation of n bytes that arrives now is complete.
func (q *queue) admit(now time.Time, n int) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.slow == 0 {
		return now
	}
	q.operations = later(q.operations, now.Add(-q.slowed(burst))).Add(q.slowed(time.Second / OperationsPerSecond))
	q.bytes = later(q.bytes, now.Add(-q.slowed(burst))).Add(q.slowed(time.Duration(n) * time.Second / BytesPerSecond))
	return later(now, later(q.operations, q.bytes)).Add(q.slowed(latency))
}

func (q *queue) slowed(d time.Duration) time.Duration { return time.Duration(q.slow * float64(d)) }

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
func (q *queue) limit(slow float64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.slow = slow
}

func (q *queue) completed() Counters {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.counters
}
