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
//  2. Wait for the response.
//  3. Append to each log, or truncate it. The batches stay in the connection's
//     buffer.
//  4. Flush all these logs in one round. Do not wait for a log that is still below the
//     high watermark: it catches up with disk and network at work together.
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
	fetched protocol.Fetched
	written []*storage.Log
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
	if err := fetch(context.Background(), conn, &f.request, &f.fetched); err != nil {
		return err
	}
	f.continueSession(f.fetched.SessionID)
	for i := range f.fetched.Partitions {
		p := &f.fetched.Partitions[i]
		if c := f.cursors[key{p.Topic, p.Index}]; c != nil && c.inSession {
			if err := f.take(c, p); err != nil {
				f.fail(c, err)
			}
		}
	}
	storage.FlushFetched(f.written)
	clear(f.written)
	f.written = f.written[:0]
	if len(f.fetched.Partitions) == 0 {
		conn.Release() // an idle fetcher keeps no buffer
	}
	return nil
}

// fetch sends a request. The records of the response are valid until the next one.
func fetch(ctx context.Context, conn *interbroker.Conn, req *protocol.FetchRequest, into *protocol.Fetched) error {
	body, err := conn.RoundTrip(ctx, fetchAPI, func(dst []byte) []byte { return protocol.AppendFetchRequest(dst, req) })
	if err != nil {
		return err
	}
	if err := protocol.ParseFetchResponse(body, into); err != nil {
		return err
	}
	if into.Error != protocol.None {
		return into.Error
	}
	return nil
}

// take applies the leader's answer to a partition.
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
		if c.Lag() > 0 {
			c.Log.FlushBehind(len(p.Records))
		} else {
			f.written = append(f.written, c.Log)
		}
		if !f.service.o.Config().Replication.RackAware { // else consumers read this copy
			c.Log.Uncache()
		}
		f.service.o.Metrics.BytesIn.Add(int64(len(p.Records)))
		if c.throttled {
			f.service.throttle.Add(len(p.Records))
		}
	}
	if err != nil {
		return err
	}
	if c.pause = 0; len(p.Records) > 0 || p.LogStartOffset > c.logStart {
		f.move(c)
	}
	return nil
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
