package replication

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/interbroker"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// fetcher copies the partitions of one leader into one log dir. It has one
// connection, and its goroutine repeats these steps:
//
//  1. Name the partitions whose position has changed (session.go), unless the leader pushes (push.go).
//  2. Wait until the response begins.
//  3. Append to each log while the rest of the response arrives (protocol.FetchReader).
//     The batches stay in the connection's buffer. Truncations follow step 6 (truncate.go).
//  4. Flush these logs in one round. Go on meanwhile if the leader allows that (read_ahead.go), and
//     otherwise wait. Logs that were behind the high watermark are flushed in the background instead, so
//     that disk and network work at the same time while they catch up. Drop from the page cache what
//     nobody will read.
//  5. A log that was behind may now have reached the high watermark, so the leader must not learn its
//     end before that end is durable. If such logs filled more than half of the response, hold the
//     partition: ask for 0 bytes at its old position until it is flushed. Otherwise there is little
//     else to fetch, so wait for its flush.
//  6. While partitions that are in sync get records, producers wait for the next request. So in that
//     time, always hold a partition instead of waiting for its flush. Also hold it while the background
//     flushes are far behind.
//
// So a request never counts records as durable that are not. A partition
// that fails leaves the session for a pause, and the others go on.
//
// Rejected: taking a held partition out of the session. The leader would take that for a corrupt batch.
// Waiting for larger fetches saves CPU but delays single records; replica.fetch.min.bytes offers it.
type fetcher struct {
	service *Service
	route   route
	stop    context.CancelFunc
	// partitions is the number of partitions assigned to the fetcher. It is guarded by service.mu.
	partitions int
	// received counts the bytes from the leader, for Service.TakeSenders.
	received interbroker.Reads
	ahead    readAhead

	// mu guards changes, which the goroutine applies before its next request.
	mu      sync.Mutex
	changes []change
	wake    chan struct{}

	// The remaining fields belong to the goroutine.
	cursors map[key]*cursor
	// moved lists the partitions that the next request must name.
	moved []*cursor
	// held lists the partitions that were behind, and whose new position must wait for a background
	// flush.
	held []*cursor
	// paused lists the partitions that have left the session for a time.
	paused []*cursor
	// unsaved lists the partitions whose log start must be saved; see saveStarts.
	unsaved []*cursor
	// saveEnded tells whether the running save has ended. It is nil between two saves.
	saveEnded *atomic.Bool
	// nextSave is the earliest time for the next save, or for the next look at the running one.
	nextSave time.Duration
	// forgotten has the partitions that the next request removes from the session.
	forgotten map[key]bool
	// resume is the time at which the first pause of a partition ends.
	resume time.Duration
	// pause is the wait after the last failure of the connection.
	pause    time.Duration
	failures failures
	request  protocol.FetchRequest
	fetched  protocol.FetchReader
	// pushed is true if the last response has announced another one.
	pushed bool
	// sharing is above 0 while partitions that are in sync get records, so that the fetcher must not
	// wait for a background flush. Each response without such records lowers it by one.
	sharing int
	// urgent lists the partitions of this round whose flush the leader waits for.
	urgent []*cursor
	// urgentLogs has their logs.
	urgentLogs []storage.Fetched
	// backlog is the number of bytes that the other logs have got in this round.
	backlog int
	// truncations lists the truncations that the responses of this round have asked for.
	truncations []*truncation
}

var fetchAPI = interbroker.API{Key: 1, Version: protocol.FollowerFetchVersion, Flexible: true, Repeats: true}

// firstPause is the pause after a first failure. The usual cause is a leader that has not learned of
// its election yet, which takes about this long.
const firstPause = 2 * time.Millisecond

// longer doubles a pause, up to replica.fetch.backoff.ms. lasting is true only in the call that reaches
// that limit, so a lasting failure is logged once.
func (f *fetcher) longer(pause time.Duration) (next time.Duration, lasting bool) {
	limit := max(firstPause, f.service.o.Config().Replication.FetchBackoff)
	next = xsync.Backoff{First: firstPause, Max: limit}.After(pause)
	return next, next == limit && pause != limit
}

func (f *fetcher) run(ctx context.Context) {
	defer f.ahead.close()
	<-f.wake // waits for the first partition
	for {
		err := f.connection(ctx)
		var lasting bool
		if f.pause, lasting = f.longer(f.pause); lasting && ctx.Err() == nil {
			f.service.o.Log.Warn("cannot fetch from a leader; trying again", "leader", f.route.leader, "error", err)
		}
		if !xsync.SleepOrWake(ctx, f.pause, f.wake) {
			return
		}
	}
}

var errSocketTimeout = errors.New("no response within replica.socket.timeout.ms")

// connection fetches over a new connection until that fails.
func (f *fetcher) connection(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := f.service.o.Config().Replication.SocketTimeout
	watchdog := time.AfterFunc(timeout, func() { cancel(errSocketTimeout) })
	defer watchdog.Stop()
	f.newSession()
	conn, err := f.service.o.Connect(ctx, f.route.leader)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.CountReads(&f.received)
	defer f.received.Unattended.Store(false)
	context.AfterFunc(ctx, conn.Close) // once, not for each request
	defer f.ahead.start(ctx, conn)()
	for {
		if err := f.send(ctx, conn); err != nil {
			return err
		}
		watchdog.Reset(timeout)
		unchanged, wait := len(f.request.Topics)+len(f.request.Forgotten) == 0, f.request.MaxWaitMillis
		if err := f.round(conn); err != nil {
			return errors.Join(context.Cause(ctx), err)
		}
		f.pause = 0
		if unchanged && f.request.SessionID == 0 { // Kafka ends a session without partitions, and does not wait
			xsync.SleepOrWake(ctx, time.Duration(wait)*time.Millisecond, f.wake)
		}
	}
}

// send prepares the next request and writes it, unless the last one has a further response.
func (f *fetcher) send(ctx context.Context, conn *interbroker.Conn) error {
	if f.pushed {
		return nil
	}
	f.ahead.sending.Lock()
	defer f.ahead.sending.Unlock()
	f.prepare()
	return beginFetch(ctx, conn, &f.request)
}

// round appends the records of the response, and flushes them. It then truncates or restarts the logs
// for which the leader has asked that.
func (f *fetcher) round(conn *interbroker.Conn) error {
	session, err := beginResponse(context.Background(), conn, &f.fetched)
	if err != nil {
		return err
	}
	if !f.pushed {
		f.continueSession(session)
	}
	idle := true
	var outOfRange, evicted []*cursor
	for p := f.fetched.Next(); p != nil; p = f.fetched.Next() {
		idle = false
		if c := f.cursors[key{p.Topic, p.Index}]; c != nil && c.inSession {
			if p.Error == protocol.OffsetOutOfRange && p.LogStartOffset < 0 {
				outOfRange = append(outOfRange, c)
			} else if p.Error == protocol.OffsetMovedToTieredStorage {
				evicted = append(evicted, c)
			} else if err := f.take(c, p); err != nil {
				f.fail(c, err)
			}
		}
	}
	if f.pushed = f.fetched.More(); f.pushed {
		f.followPush()
	}
	f.flush()
	f.truncate()
	if idle {
		conn.Release() // an idle fetcher keeps no buffer
	}
	if err := f.fetched.Err(); err != nil {
		return err
	}
	if err := f.restartAt(conn, replica.Earliest, outOfRange); err != nil {
		return err
	}
	return f.restartAt(conn, replica.EarliestLocal, evicted)
}

func beginFetch(ctx context.Context, conn *interbroker.Conn, req *protocol.FetchRequest) error {
	return conn.Begin(ctx, fetchAPI, func(dst []byte) []byte { return protocol.AppendFetchRequest(dst, req) })
}

// beginResponse begins to read the response to a fetch. It returns the id of the session.
func beginResponse(ctx context.Context, conn *interbroker.Conn, response *protocol.FetchReader) (int32, error) {
	body, err := conn.Response(ctx, fetchAPI)
	if err != nil {
		return 0, err
	}
	head, err := response.Begin(body)
	if err == nil && head.Error != protocol.None {
		err = head.Error
	}
	return head.SessionID, err
}

// take applies the leader's answer for one partition. A large answer arrives in several parts, each
// with its own call.
func (f *fetcher) take(c *cursor, p *protocol.FetchedPartition) error {
	switch {
	case p.Error == protocol.OffsetOutOfRange:
		f.restartSoon(c, p.LogStartOffset)
		return nil
	case p.Error != protocol.None:
		return p.Error
	case p.Diverging.EndOffset >= 0:
		f.truncateSoon(c, replica.EpochEnd{LeaderEpoch: p.Diverging.Epoch, EndOffset: p.Diverging.EndOffset})
		return nil
	case c.toldHeld:
		p.Records = nil // Kafka sends one batch also for 0 bytes
	}
	err := c.Append(p.Records, p.HighWatermark, p.LogStartOffset)
	if len(p.Records) > 0 {
		f.appended(c, len(p.Records), c.told.Offset < p.HighWatermark)
	}
	if p.LogStartOffset > c.told.LogStart {
		f.saveStartSoon(c)
	}
	if err != nil {
		return err
	}
	c.pause = 0
	if len(p.Records) > 0 {
		f.move(c)
	}
	return nil
}

// appended counts bytes that a log has got, and notes the log for flush: as held if it was behind the
// high watermark, and otherwise as urgent.
func (f *fetcher) appended(c *cursor, bytes int, behind bool) {
	f.service.o.Metrics.BytesIn.Add(int64(bytes))
	if c.throttled {
		f.service.throttle.Add(bytes)
	}
	if behind {
		f.backlog += bytes
		if !c.held {
			c.held, f.held = true, append(f.held, c)
		}
		return
	}
	if last := len(f.urgent) - 1; last < 0 || f.urgent[last] != c { // the parts of one partition are consecutive
		f.urgent, f.urgentLogs = append(f.urgent, c), append(f.urgentLogs, storage.Fetched{Log: c.Log})
	}
	f.urgentLogs[len(f.urgent)-1].Bytes += int64(bytes)
	if !f.consumersRead() {
		c.Log.Uncache()
	}
}

func (f *fetcher) consumersRead() bool { return f.service.o.Config().Replication.RackAware }

// flush flushes the urgent logs. It requests a background flush of the held logs,
// and releases those whose new position may be sent.
func (f *fetcher) flush() {
	f.sharing = max(0, f.sharing-1)
	if len(f.urgent) > 0 {
		f.sharing = sharedRequests
	}
	wait := f.waitFor()
	f.flushUrgent()
	crowded := storage.FlushBehind(logsOf(f.held), f.backlog, wait) && wait == storage.NoWait
	f.backlog = 0
	f.held = slices.DeleteFunc(f.held, func(c *cursor) bool {
		if wait != storage.WaitForFlush && c.MustFlush() || crowded && c.Log.FlushedOffset() < c.Log.EndOffset() {
			return false
		}
		c.held = false
		f.move(c)
		if !f.consumersRead() {
			c.Log.UncacheAll()
		}
		return true
	})
}

// flushUrgent requests a flush of the urgent logs, and waits for it unless all of them may read ahead. A
// replica outside the ISR may not: it joins only if it has stored all that the leader had at its previous fetch.
func (f *fetcher) flushUrgent() {
	outside := func(c *cursor) bool { return !c.InSync() }
	if f.ahead.allowed && !slices.ContainsFunc(f.urgent, outside) && storage.FlushAhead(f.urgentLogs) {
		for _, c := range f.urgent {
			c.flushing = true
		}
	} else {
		storage.FlushFetched(logsOf(f.urgent))
	}
	clear(f.urgent)
	clear(f.urgentLogs)
	f.urgent, f.urgentLogs = f.urgent[:0], f.urgentLogs[:0]
}

func logsOf(cursors []*cursor) []*storage.Log {
	logs := make([]*storage.Log, len(cursors))
	for i, c := range cursors {
		logs[i] = c.Log
	}
	return logs
}

// waitFor chooses how long the fetcher waits for the background flush. It does not wait while producers
// wait for its next request. It waits for the whole flush if a held partition needs that, and there is
// little else to fetch.
func (f *fetcher) waitFor() storage.Wait {
	busy := f.backlog > int(f.service.o.Config().Replication.FetchResponseMaxBytes)/2
	switch {
	case f.sharing > 0:
		return storage.NoWait
	case !busy && slices.ContainsFunc(f.held, (*cursor).MustFlush):
		return storage.WaitForFlush
	}
	return storage.WaitForSpace
}

// fail pauses a partition. No error ends it: a corrupt batch is fetched again.
func (f *fetcher) fail(c *cursor, err error) {
	var lasting bool
	if c.pause, lasting = f.longer(c.pause); lasting {
		f.failures.add(c.Partition.TopicPartition(), err)
	}
	f.suspend(c, c.pause)
}
