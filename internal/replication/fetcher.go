package replication

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ottla/internal/interbroker"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// fetcher copies the partitions of one leader into one log dir. It has one
// goroutine and one connection, and repeats these steps:
//
//  1. Name the partitions whose position has changed (session.go).
//  2. Wait until the response begins.
//  3. Append to each log while the rest of the response arrives (protocol.FetchReader).
//     The batches stay in the connection's buffer. Truncations follow step 6 (truncate.go).
//  4. Flush these logs in one round. Those that were behind the high watermark are flushed
//     in the background: they catch up with disk and network at work together. Drop from
//     the page cache what nobody will read.
//  5. Such a log may now have reached the high watermark, so its end must not be told
//     before it is durable. If the backlog filled half of the response, hold the partition:
//     ask for 0 bytes at its old position until it is flushed. Otherwise there is little
//     else to fetch, so wait for its flush.
//  6. While partitions that are in sync get records, producers wait for the next request. So
//     never wait in step 5. Also hold a partition while the disk is far behind.
//
// A request thereby acknowledges only durable records. What the leader gets
// meanwhile shares the next round. A partition that fails leaves the session for a
// pause, and the others go on.
//
// Rejected: the next fetch during every flush. It needs a second offset in the
// request, and makes the rounds smaller, which costs CPU. Also rejected: taking a held
// partition out of the session. The leader would take that for a corrupt batch.
// Waiting for larger fetches saves CPU but delays single records; replica.fetch.min.bytes offers it.
type fetcher struct {
	service    *Service
	route      route
	stop       context.CancelFunc
	partitions int               // guarded by service.mu
	received   interbroker.Reads // for Service.TakeSenders

	mu      sync.Mutex
	changes []change
	wake    chan struct{}

	// The rest belongs to the goroutine.
	cursors   map[key]*cursor
	moved     []*cursor // to be named in the next request
	held      []*cursor // see step 5
	paused    []*cursor
	unsaved   []*cursor // see saveStarts
	nextSave  time.Duration
	forgotten map[key]bool  // by the next request
	resume    time.Duration // when the first pause ends
	pause     time.Duration // after the last failure of the connection
	failures  failures
	request   protocol.FetchRequest
	fetched   protocol.FetchReader
	sharing   int // the number of further requests with step 6
	// Of this round: the logs that the leader waits for, and the bytes that the others got.
	urgent      []*storage.Log
	backlog     int
	truncations []*truncation
}

var fetchAPI = interbroker.API{Key: 1, Version: protocol.FollowerFetchVersion, Flexible: true}

// firstPause follows a first failure. Mostly the leader has not seen its election
// yet, which takes no longer.
const firstPause = 2 * time.Millisecond

// longer doubles a pause, up to replica.fetch.backoff.ms. lasting is true once, when
// it reaches that limit.
func (f *fetcher) longer(pause time.Duration) (next time.Duration, lasting bool) {
	limit := max(firstPause, f.service.o.Config().Replication.FetchBackoff)
	next = min(max(firstPause, 2*pause), limit)
	return next, next == limit && pause != limit
}

func (f *fetcher) run(ctx context.Context) {
	<-f.wake // its first partition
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
	for {
		f.prepare()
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

// round does steps 2 to 5.
func (f *fetcher) round(conn *interbroker.Conn) error {
	session, err := fetch(context.Background(), conn, &f.request, &f.fetched)
	if err != nil {
		return err
	}
	f.continueSession(session)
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

// fetch sends a request and begins to read the response. It returns the id of the session.
func fetch(ctx context.Context, conn *interbroker.Conn, req *protocol.FetchRequest, response *protocol.FetchReader) (int32, error) {
	body, err := conn.Stream(ctx, fetchAPI, func(dst []byte) []byte { return protocol.AppendFetchRequest(dst, req) })
	if err != nil {
		return 0, err
	}
	head, err := response.Begin(body)
	if err == nil && head.Error != protocol.None {
		err = head.Error
	}
	return head.SessionID, err
}

// take applies the leader's answer to a partition, or a part of it.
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

// appended counts bytes that a log has got, and prepares step 4.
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
	if last := len(f.urgent) - 1; last < 0 || f.urgent[last] != c.Log { // its parts are consecutive
		f.urgent = append(f.urgent, c.Log)
	}
	if !f.consumersRead() {
		c.Log.Uncache()
	}
}

func (f *fetcher) consumersRead() bool { return f.service.o.Config().Replication.RackAware }

// flush does steps 4 to 6.
func (f *fetcher) flush() {
	f.sharing = max(0, f.sharing-1)
	if len(f.urgent) > 0 {
		f.sharing = sharedRequests
	}
	behind := make([]*storage.Log, len(f.held))
	for i, c := range f.held {
		behind[i] = c.Log
	}
	wait := f.waitFor()
	storage.FlushFetched(f.urgent)
	crowded := storage.FlushBehind(behind, f.backlog, wait) && wait == storage.NoWait
	clear(f.urgent)
	f.urgent, f.backlog = f.urgent[:0], 0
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

// waitFor tells what the fetcher can wait for after a backlog.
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
