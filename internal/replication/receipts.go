package replication

import (
	"sync/atomic"
	"time"

	"ottla/internal/protocol"
)

// receipts tell a leader which of its pushed records a follower has, although they are not flushed. With a receipt,
// the flushes of the other replicas can commit them (replica/majority.go). A request needs none, because it names the
// log's end.
//
// A receipt for each push would cost a message, and a wake-up on both sides. So the follower sends them only while a
// flush is overdue. One timer serves all records of a period, because setting a timer wakes a thread too.
//
// Except for timed, the fields are guarded by readAhead.sending.
type receipts struct {
	elapsed func() time.Duration
	// due is true if the last report has found an overdue flush.
	due bool
	// timer rings the bell for the reports. timed is true while it runs.
	timer *time.Timer
	timed atomic.Bool
}

// minOverdue keeps the timer from costing much on a fast disk.
const minOverdue = 10 * time.Millisecond

// awaitFlush notes when the records that a partition has now will be overdue. A flush may have to wait for the
// previous one, so it gets twice the usual time.
func (r *receipts) awaitFlush(c *cursor) {
	c.awaited, c.overdue = c.told.Offset, r.elapsed()+max(minOverdue, 2*c.Log.UsualWrite())
}

// wakeAt starts the timer unless it runs.
func (r *receipts) wakeAt(at time.Duration) {
	if !r.timed.Swap(true) {
		r.timer.Reset(at - r.elapsed())
	}
}

// appendTo adds receipts for all unreported partitions to a report, if the flush of one is overdue. The others will
// probably wait for the same disk.
func (r *receipts) appendTo(report []byte, unreported []*cursor) []byte {
	r.due = false
	if len(unreported) == 0 {
		return report
	}
	next := unreported[0].overdue
	for _, c := range unreported {
		next = min(next, c.overdue)
	}
	if r.due = next <= r.elapsed(); !r.due {
		r.wakeAt(next)
		return report
	}
	for _, c := range unreported {
		if c.received < c.told.Offset && len(report) < maxReportBytes {
			c.received = c.told.Offset
			report = protocol.Flushed{Topic: c.key.topic, Partition: c.key.partition, LeaderEpoch: c.Epoch, Offset: c.received, Receipt: true}.AppendTo(report)
		}
	}
	return report
}
