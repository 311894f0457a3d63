package mirror

import (
	"cmp"
	"context"
	"errors"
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
	firstFetchBytes = 1 << 20
	maxFetchBytes   = 16 << 20
	// fetchWait is how long the source holds a fetch without records.
	fetchWait = 500 * time.Millisecond
	// fetchInterval is the least time between two small fetches of up to 500 partitions. Each names
	// all of them, so fewer and larger ones cost both sides less.
	fetchInterval = 10 * time.Millisecond
)

// fetcher copies from one broker of the source, with one request at a time.
type fetcher struct {
	*mirror
	leader int32
	// added is guarded by mirror.mu.
	added []*route
	// routes has those first that have waited longest, because the source fills a response in that order.
	routes   []*route
	maxBytes int64
}

func (f *fetcher) run(ctx context.Context) {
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
			r.p.heard(r, asked, end.Offset)
		}
	}
	return nil
}

var errNoPartition = errors.New("the source's response lacks the partition")

// place is a partition in a response, which has either the name or the id of its topic.
type place struct {
	topic     string
	id        [16]byte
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
	req, asked := f.request(v)
	sent, interval := f.now(), fetchInterval*time.Duration(1+len(asked)/500)
	if len(asked) == 0 {
		xsync.Sleep(ctx, time.Millisecond)
		return nil
	}
	resp, err := req.RequestWith(ctx, src.Broker(int(f.leader)))
	if err != nil {
		return src.unreachable(err)
	}
	if err := refusal(resp.ErrorCode); err != nil {
		return err
	}
	bytes := f.deliver(ctx, v, asked, resp, sent)
	if full := bytes >= int64(req.MaxBytes)/2; full && f.host.Elapsed()-sent.elapsed < fetchTimeout/8 {
		f.maxBytes, interval = min(2*f.maxBytes, maxFetchBytes), 0
	}
	if wait := f.pace(sent, bytes, v.Rate); wait > 0 {
		for _, r := range f.routes {
			r.p.update(func() { r.p.heardAt += wait }) // the source is not to blame
		}
		xsync.Sleep(ctx, wait)
	}
	xsync.Sleep(ctx, sent.elapsed+interval-f.host.Elapsed())
	return nil
}

// request leaves out the partitions whose followers are behind, and then asks again soon.
func (f *fetcher) request(v view) (_ *kmsg.FetchRequest, asked []*route) {
	f.mu.Lock()
	maxBytes := min(f.maxBytes, cmp.Or(v.Memory, link.DefaultMemory)/int64(len(f.fetchers)), cmp.Or(v.Rate, maxFetchBytes))
	f.mu.Unlock()
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(fetchWait.Milliseconds()), 1, int32(maxBytes)
	for _, r := range f.routes {
		if !r.ready() {
			req.MaxWaitMillis = int32(fetchInterval.Milliseconds())
			continue
		}
		asked = append(asked, r)
		protocol.AddToFetch(req, protocol.FetchFrom{
			Topic: r.p.tp.Topic, TopicID: r.topicID, Partition: r.p.tp.Partition, LeaderEpoch: r.epoch, Offset: r.from, MaxBytes: req.MaxBytes,
		})
	}
	return req, asked
}

// deliver passes a response to the routes, and returns the size of its records.
func (f *fetcher) deliver(ctx context.Context, v view, asked []*route, resp *kmsg.FetchResponse, sent moment) (bytes int64) {
	answers := make(map[place]*kmsg.FetchResponseTopicPartition, len(asked))
	for _, t := range resp.Topics {
		for i, p := range t.Partitions {
			answers[place{t.Topic, t.TopicID, p.Partition}], bytes = &t.Partitions[i], bytes+int64(len(p.RecordBatches))
		}
	}
	for _, r := range asked {
		got := cmp.Or(answers[place{id: r.topicID, partition: r.p.tp.Partition}], answers[place{topic: r.p.tp.Topic, partition: r.p.tp.Partition}])
		err, from, n := errNoPartition, r.from, v.notes[r.p.tp.Topic]
		if got != nil && n != nil {
			err = refusal(got.ErrorCode)
		}
		if err == nil && len(got.RecordBatches) > 0 {
			err = r.write(func() error { return r.take(ctx, n, got.RecordBatches) })
		}
		if r.served = r.from != from; err != nil {
			r.fail(err)
		} else {
			r.p.heard(r, sent, got.HighWatermark)
		}
	}
	served := slices.DeleteFunc(asked, func(r *route) bool { return !r.served })
	f.routes = append(slices.DeleteFunc(f.routes, func(r *route) bool { return r.served }), served...)
	for _, r := range served {
		r.served = false
	}
	return bytes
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
