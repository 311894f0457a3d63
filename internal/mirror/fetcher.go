package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/mirror/link"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/xsync"
)

const (
	// A fetch grows from firstFetchBytes while the link keeps up, so that a slow one meets no timeout.
	// It shrinks to minFetchBytes while a quota asks for pauses above longThrottle.
	minFetchBytes   = 64 << 10
	firstFetchBytes = 1 << 20
	maxFetchBytes   = 16 << 20
	longThrottle    = 2 * time.Second
	// fetchWait is how long the source holds a fetch without records.
	fetchWait = 500 * time.Millisecond
	// fetchInterval is the least time between two small fetches of up to 500 partitions. Each visits
	// all of them, so fewer and larger ones cost both sides less.
	fetchInterval = 10 * time.Millisecond
)

// fetcher copies from one broker of the source, with one request at a time.
type fetcher struct {
	*mirror
	leader int32
	// added and pausedUntil are guarded by mirror.mu.
	added       []*route
	pausedUntil time.Duration
	// routes has those first that have waited longest, because the source fills a response in that order.
	routes   []*route
	maxBytes int64
	// session belongs to the call that is running.
	session session
	// ahead was sent before the last response was appended, so that a backlog keeps the link busy.
	ahead *call
	// refusedFor is how long the source has answered only with throttle times.
	refusedFor time.Duration
}

func (f *fetcher) run(ctx context.Context) {
	defer func() {
		if f.ahead != nil {
			<-f.ahead.done
		}
	}()
	for f.collect(ctx) {
		v, err := f.load()
		var src *source
		if err == nil {
			src, err = f.connect(v)
		}
		if err == nil {
			err = f.begin(ctx, v, src)
		}
		if err == nil {
			err = f.fetch(ctx, v, src)
		}
		if err != nil {
			f.maxBytes = firstFetchBytes
			for _, r := range f.routes {
				r.fail(err)
			}
		}
	}
}

// collect takes the new routes and drops those that have ended. Without any the fetcher ends.
func (f *fetcher) collect(ctx context.Context) bool {
	f.routes = slices.DeleteFunc(f.routes, func(r *route) bool { return !r.current() })
	f.mu.Lock()
	defer f.mu.Unlock()
	f.routes, f.added = append(f.routes, f.added...), nil
	if len(f.routes) == 0 || ctx.Err() != nil {
		delete(f.fetchers, f.leader)
		return false
	}
	return true
}

// begin gives the new routes the bounds of their logs in the source.
func (f *fetcher) begin(ctx context.Context, v view, src *source) error {
	fresh := slices.DeleteFunc(slices.Clone(f.routes), func(r *route) bool { return r.begun })
	if len(fresh) == 0 {
		return nil
	}
	asked := f.now()
	starts, err := listOffsets(ctx, src, f.leader, fresh, replica.Earliest)
	if err != nil {
		return err
	}
	ends, err := listOffsets(ctx, src, f.leader, fresh, replica.Latest)
	if err != nil {
		return err
	}
	for _, r := range fresh {
		at := place{topic: r.p.tp.Topic, partition: r.p.tp.Partition}
		start, end, n := starts[at], ends[at], v.notes[at.topic]
		err := errNoPartition
		if start != nil && end != nil && n != nil {
			err = cmp.Or(refusal(start.ErrorCode), refusal(end.ErrorCode))
		}
		if err == nil {
			err = r.write(func() error { return r.begin(ctx, n, asked, start.Offset, end.Offset) })
		}
		if err != nil {
			r.fail(err)
		} else {
			r.p.heard(r, asked, start.Offset, end.Offset)
		}
	}
	return nil
}

var errNoPartition = errors.New("the source's response lacks the partition")

// place is a partition in a response.
type place struct {
	topic     string
	partition int32
}

func listOffsets(ctx context.Context, src *source, leader int32, routes []*route, which int64) (map[place]*kmsg.ListOffsetsResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, topics := kmsg.NewPtrListOffsetsRequest(), map[string]int{}
	for _, r := range routes {
		if _, listed := topics[r.p.tp.Topic]; !listed {
			topics[r.p.tp.Topic], req.Topics = len(req.Topics), append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: r.p.tp.Topic})
		}
		t := &req.Topics[topics[r.p.tp.Topic]]
		t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: r.p.tp.Partition, CurrentLeaderEpoch: r.epoch, Timestamp: which})
	}
	resp, err := req.RequestWith(ctx, src.Broker(int(leader)))
	if err != nil {
		return nil, src.unreachable(err)
	}
	offsets := map[place]*kmsg.ListOffsetsResponseTopicPartition{}
	for _, t := range resp.Topics {
		for i, p := range t.Partitions {
			offsets[place{topic: t.Topic, partition: p.Partition}] = &t.Partitions[i]
		}
	}
	return offsets, nil
}

// fetch does one round.
func (f *fetcher) fetch(ctx context.Context, v view, src *source) error {
	c := f.ahead
	if f.ahead = nil; c == nil {
		c = f.send(ctx, v, src, nil)
	}
	if c == nil {
		xsync.Sleep(ctx, time.Millisecond)
		return nil
	}
	<-c.done
	if c.err != nil {
		return c.err
	}
	if c.refused || c.throttle > longThrottle {
		f.maxBytes = max(f.maxBytes/2, minFetchBytes)
	}
	if c.refused {
		f.awaitQuota(ctx, c)
		return nil
	}
	f.refusedFor = 0
	interval := fetchInterval * time.Duration(1+len(c.parts)/500)
	quick := c.throttle == 0 && f.host.Elapsed()-c.sent.elapsed < fetchTimeout/16
	if quick && c.bytes >= int64(c.req.MaxBytes)/2 {
		f.maxBytes, interval = min(4*f.maxBytes, maxFetchBytes), 0
	}
	following, more := c.following()
	f.moveBack(following)
	if more && quick && v.Rate == 0 && c.bytes+f.maxBytes <= f.memory(v) {
		f.ahead, interval = f.send(ctx, v, src, following), 0
	}
	f.deliver(ctx, v, c)
	f.noteThrottle(c.throttle)
	f.pause(ctx, max(f.pace(c.sent, c.bytes, v.Rate), c.throttle))
	xsync.Sleep(ctx, c.sent.elapsed+interval-f.host.Elapsed())
	return nil
}

// awaitQuota keeps the routes: a new one would spend the quota on its comparison.
func (f *fetcher) awaitQuota(ctx context.Context, c *call) {
	if f.refusedFor += max(c.throttle, f.host.Elapsed()-c.sent.elapsed); f.refusedFor > maxRefusal {
		for _, p := range c.parts {
			p.route.p.stall(p.route, errQuota)
		}
	}
	f.pause(ctx, min(c.throttle, maxRefusal))
}

// noteThrottle makes a long pause for a quota a problem of the partitions. Ottla sends the records and then
// demands such a pause, where Kafka would refuse the fetch.
func (f *fetcher) noteThrottle(pause time.Duration) {
	if pause > maxRefusal {
		for _, r := range f.routes {
			r.p.update(func() { r.p.throttledUntil = f.host.Elapsed() + pause })
		}
	}
}

// pause waits for a rate or a quota.
func (f *fetcher) pause(ctx context.Context, wait time.Duration) {
	if wait <= 0 {
		return
	}
	f.mu.Lock()
	f.pausedUntil = f.host.Elapsed() + wait
	for _, r := range slices.Concat(f.routes, f.added) {
		r.excuse(f.pausedUntil)
	}
	f.mu.Unlock()
	xsync.Sleep(ctx, wait)
}

// memory is this fetcher's part of the mirror's.
func (f *fetcher) memory(v view) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return cmp.Or(v.Memory, link.DefaultMemory) / int64(len(f.fetchers))
}

// send leaves out the partitions whose followers are behind, and then asks again soon. Without any it returns nil.
// following has the offsets that routes will have reached when the response is delivered.
func (f *fetcher) send(ctx context.Context, v view, src *source, following map[*route]int64) *call {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes = int32(fetchWait.Milliseconds()), 1
	req.MaxBytes = int32(min(f.maxBytes, f.memory(v), cmp.Or(v.Rate, maxFetchBytes)))
	var parts []part
	for _, r := range f.routes {
		if !r.ready() {
			req.MaxWaitMillis = int32(fetchInterval.Milliseconds())
			continue
		}
		from := cmp.Or(following[r], r.from)
		parts = append(parts, part{route: r, from: from})
		protocol.AddToFetch(req, protocol.FetchFrom{
			Topic: r.p.tp.Topic, TopicID: r.topicID, Partition: r.p.tp.Partition, LeaderEpoch: r.epoch, Offset: from, MaxBytes: req.MaxBytes,
		})
	}
	if len(parts) == 0 {
		return nil
	}
	c := &call{req: req, parts: parts, sent: f.now(), done: make(chan struct{})}
	go c.run(ctx, src, f.leader, &f.session)
	return c
}

// moveBack puts the routes that have got records behind the others.
func (f *fetcher) moveBack(served map[*route]int64) {
	waiting := slices.DeleteFunc(slices.Clone(f.routes), func(r *route) bool { return served[r] > 0 })
	f.routes = append(waiting, slices.DeleteFunc(f.routes, func(r *route) bool { return served[r] == 0 })...)
}

// deliver passes a response to the routes.
func (f *fetcher) deliver(ctx context.Context, v view, c *call) {
	first := c.inOrder // the source owes records only to the first partition that has any
	for _, p := range c.parts {
		r, hasTurn := p.route, first
		first = first && (p.got == nil || len(p.got.RecordBatches) == 0)
		if p.from != r.from {
			continue // it was asked ahead, and has not taken all of the response before: these records would leave a gap
		}
		err, n := errNoPartition, v.notes[r.p.tp.Topic]
		if p.got != nil && n != nil {
			err = refusal(p.got.ErrorCode)
		}
		if err == nil && len(p.got.RecordBatches) > 0 {
			err = r.write(func() error { return r.take(ctx, n, p.got.RecordBatches) })
		}
		if err != nil {
			r.fail(err)
			continue
		}
		r.sourceStart = max(r.sourceStart, p.got.LogStartOffset)
		r.p.heard(r, c.sent, r.sourceStart, p.got.HighWatermark)
		if hasTurn && r.from == p.from && r.from < p.got.HighWatermark {
			r.p.stall(r, fmt.Errorf("the source returns no records from offset %d on, although it ends at %d", r.from, p.got.HighWatermark))
		}
	}
}

// pace returns the pause that keeps this broker's fetches within a rate.
func (m *mirror) pace(sent moment, bytes, rate int64) time.Duration {
	if rate == 0 {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.freeAt = max(m.freeAt, sent.elapsed) + time.Duration(bytes*int64(time.Second)/rate)
	return m.freeAt - m.host.Elapsed()
}
