package replication

import (
	"context"
	"errors"
	"sync"
	"time"

	"ottla/internal/interbroker"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// fetcher copies the partitions of one leader into one log dir. It has one
// goroutine and one connection, and repeats these steps:
//
//  1. Name the partitions whose position has changed (session.go).
//  2. Wait until the response begins.
//  3. Append to each log, or truncate it, while the rest of the response arrives
//     (protocol.FetchReader). The batches stay in the connection's buffer.
//  4. Flush all these logs in one round. Do not wait for a log that is still below the
//     high watermark: it catches up with disk and network at work together. Then drop
//     from the page cache what nobody will read.
//
// The next request thereby acknowledges only durable records. What the leader gets
// meanwhile shares the next round. A partition that fails leaves the session for a
// pause, and the others go on.
//
// Rejected: the next fetch during every flush. It needs a second offset in the
// request, and makes the rounds smaller, which costs CPU.
type fetcher struct {
	service    *Service
	route      route
	stop       context.CancelFunc
	partitions int // guarded by service.mu

	mu      sync.Mutex
	changes []change
	wake    chan struct{}

	// The rest belongs to the goroutine.
	cursors map[key]*cursor
	moved   []*cursor // to be named in the next request
	paused  []*cursor
	resume  time.Duration // when the first pause ends
	pause   time.Duration // after the last failure of the connection
	request protocol.FetchRequest
	fetched protocol.FetchReader
	// Logs of this round: those that must be flushed, and those outside the ISR.
	written, rejoining []*storage.Log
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
		if !sleep(ctx, f.pause, f.wake) {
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
	context.AfterFunc(ctx, conn.Close) // once, not for each request
	for {
		f.prepare()
		watchdog.Reset(timeout)
		if err := f.round(conn); err != nil {
			return errors.Join(context.Cause(ctx), err)
		}
		f.pause = 0
	}
}

// round does steps 2 to 4.
func (f *fetcher) round(conn *interbroker.Conn) error {
	session, err := fetch(context.Background(), conn, &f.request, &f.fetched)
	if err != nil {
		return err
	}
	f.continueSession(session)
	idle := true
	for p := f.fetched.Next(); p != nil; p = f.fetched.Next() {
		idle = false
		if c := f.cursors[key{p.Topic, p.Index}]; c != nil && c.inSession {
			if err := f.take(c, p); err != nil {
				f.fail(c, err)
			}
		}
	}
	f.flush()
	if idle {
		conn.Release() // an idle fetcher keeps no buffer
	}
	return f.fetched.Err()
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
		f.move(c)
		return c.Restart(p.LogStartOffset)
	case p.Error != protocol.None:
		return p.Error
	case p.Diverging.EndOffset >= 0:
		f.move(c)
		return c.Truncate(replica.EpochEnd{LeaderEpoch: p.Diverging.Epoch, EndOffset: p.Diverging.EndOffset})
	}
	err := c.Append(p.Records, p.HighWatermark, p.LogStartOffset)
	if len(p.Records) > 0 {
		f.appended(c, len(p.Records))
	}
	if err != nil {
		return err
	}
	if c.pause = 0; len(p.Records) > 0 || p.LogStartOffset > c.logStart {
		f.move(c)
	}
	return nil
}

// appended counts bytes that a log has got, and prepares step 4.
func (f *fetcher) appended(c *cursor, bytes int) {
	f.service.o.Metrics.BytesIn.Add(int64(bytes))
	if c.throttled {
		f.service.throttle.Add(bytes)
	}
	if c.Lag() > 0 {
		c.Log.FlushBehind(bytes)
	} else {
		f.written = appendOnce(f.written, c.Log)
	}
	switch {
	case f.service.o.Config().Replication.RackAware: // consumers read this copy
	case c.InSync():
		c.Log.Uncache()
	default:
		f.rejoining = appendOnce(f.rejoining, c.Log)
	}
}

// appendOnce relies on the parts of a partition being consecutive.
func appendOnce(logs []*storage.Log, log *storage.Log) []*storage.Log {
	if len(logs) > 0 && logs[len(logs)-1] == log {
		return logs
	}
	return append(logs, log)
}

// flush does step 4.
func (f *fetcher) flush() {
	storage.FlushFetched(f.written)
	for _, log := range f.rejoining {
		log.UncacheAll()
	}
	clear(f.written)
	clear(f.rejoining)
	f.written, f.rejoining = f.written[:0], f.rejoining[:0]
}

// fail pauses a partition. No error ends it: a corrupt batch is fetched again.
func (f *fetcher) fail(c *cursor, err error) {
	var lasting bool
	if c.pause, lasting = f.longer(c.pause); lasting {
		tp := c.Partition.TopicPartition()
		f.service.o.Log.Warn("cannot copy a partition from its leader; trying again", "topic", tp.Topic, "partition", tp.Partition, "leader", c.Leader, "error", err)
	}
	f.suspend(c, c.pause)
}
