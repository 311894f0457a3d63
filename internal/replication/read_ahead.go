package replication

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/bell"
	"ottla/internal/interbroker"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// readAhead lets a fetcher receive while it flushes. Otherwise a record would wait for the follower's running
// flush before it is even fetched, and then for two more: that of another fetcher, and its own.
//
//  1. The leader agrees for each connection. Apache Kafka does not.
//  2. The fetch offset stays the offset that is durable. The log end goes into a tagged field, so a leader
//     that ignored the field would still commit nothing too early.
//  3. After each flush, a second goroutine reports the offsets that are durable now, on the same connection.
//     While a flush is overdue, it also reports the offsets that it has received (receipts.go).
//  4. While the dir has too many unflushed bytes, the fetcher waits for its flush (storage.FlushAhead).
//
// Rejected: a connection of their own for the reports. A report could then arrive after a later fetch, and
// count records that have replaced the flushed ones.
type readAhead struct {
	// allowed is true if the leader of the current connection has agreed. It belongs to the fetcher's goroutine.
	allowed bool
	// flushed rings after a flush of any log of the fetcher.
	flushed bell.Bell
	// waits is true while unreported is not empty.
	waits atomic.Bool

	// sending is held from the reading of offsets until the request with them is written. So the leader
	// gets the offsets of a partition in their order.
	sending xsync.QueuedMutex
	// unreported lists the partitions whose log end the leader knows, but may not count yet.
	unreported []*cursor
	report     []byte
	receipts   receipts
}

var flushReportAPI = interbroker.API{Key: protocol.FlushReport}

// maxReportBytes ends a report. A leader limits the size of a request.
const maxReportBytes = 64 << 10

func (a *readAhead) open(polled bool, elapsed func() time.Duration) {
	a.flushed, a.receipts.elapsed = bell.New(polled), elapsed
	a.receipts.timer = time.AfterFunc(time.Hour, func() {
		a.receipts.timed.Store(false)
		if a.waits.Load() {
			a.flushed.Ring()
		}
	})
}

func (a *readAhead) close() {
	a.receipts.timer.Stop()
	a.flushed.Close()
}

// start begins the reports for a new connection, if its leader takes them. stop closes the connection, and
// waits until they have ended.
func (a *readAhead) start(ctx context.Context, conn *interbroker.Conn) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	if a.allowed = conn.AllowsReadAhead(); a.allowed {
		running.Go(func() { a.run(ctx, conn) })
	}
	return func() {
		cancel()
		conn.Close()
		a.flushed.Ring()
		running.Wait()
		a.remove(func(*cursor) bool { return true }) // a new session begins with flushed logs
	}
}

// run sends reports until ctx is done. An error closes the connection, so the fetcher notices it too.
func (a *readAhead) run(ctx context.Context, conn *interbroker.Conn) {
	for a.flushed.Wait(); ctx.Err() == nil; a.flushed.Wait() {
		_ = a.send(ctx, conn)
	}
}

// send reports the partitions that have been flushed further than the leader knows.
func (a *readAhead) send(ctx context.Context, conn *interbroker.Conn) error {
	a.sending.Lock()
	defer a.sending.Unlock()
	a.report = a.report[:0]
	a.remove(a.reportOn)
	if a.report = a.receipts.appendTo(a.report, a.unreported); len(a.report) == 0 {
		return nil
	}
	if len(a.report) >= maxReportBytes {
		a.flushed.Ring() // for the next report
	}
	return conn.Tell(ctx, flushReportAPI, a.report)
}

// reportOn adds a partition to the report if it has news, and tells whether that is its last report.
func (a *readAhead) reportOn(c *cursor) (done bool) {
	if len(a.report) >= maxReportBytes {
		return false
	}
	stored, ok := c.Stored(c.told.Offset)
	if ok && stored > c.stored {
		c.stored = stored
		a.report = protocol.Flushed{Topic: c.key.topic, Partition: c.key.partition, LeaderEpoch: c.Epoch, Offset: stored}.AppendTo(a.report)
	}
	if c.stored >= c.awaited && c.stored < c.told.Offset {
		a.receipts.awaitFlush(c)
	}
	return !ok || c.stored == c.told.Offset
}

// add lists a partition that a request names with unflushed records. The caller holds sending.
func (a *readAhead) add(c *cursor) {
	if !c.unreported {
		c.unreported, a.unreported = true, append(a.unreported, c)
		a.waits.Store(true)
		a.receipts.awaitFlush(c)
	}
}

func (a *readAhead) remove(done func(*cursor) bool) {
	a.unreported = slices.DeleteFunc(a.unreported, func(c *cursor) bool {
		c.unreported = !done(c)
		return !c.unreported
	})
	a.waits.Store(len(a.unreported) > 0)
}
