package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// positions has the offset of the next record of each partition.
type positions map[client.Partition]int64

func (ps positions) sorted() []client.Partition {
	return slices.SortedFunc(maps.Keys(ps), func(a, b client.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	})
}

// cursor reads partitions by plain Fetch requests, and keeps only positions. What a
// response has no room for is fetched again.
//
// Rejected: a consuming client. It fetches ahead, so each idle instance would hold
// megabytes, and would deliver them after the right to read them is gone.
type cursor struct {
	next      positions
	topics    map[string]topicMetadata // with the leaders
	isolation int8
	turn      int // the partition that comes first, so that none starves

	behind bool  // the last read saw records after the positions
	retry  error // why the last read missed a partition
}

const readCommitted = 1

func parseIsolation(name string) (int8, error) {
	level := slices.Index([]string{"read_uncommitted", "read_committed"}, cmp.Or(name, "read_uncommitted"))
	if level < 0 {
		return 0, invalid.errorf("the isolation level %.40q is neither read_uncommitted nor read_committed", name)
	}
	return int8(level), nil
}

// gap says that a position is no longer in its partition.
type gap struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	Message   string `json:"message"`
}

// errFull ends a read before a record that the response has no room for.
var errFull = errors.New("the response is full")

// read fetches once, and passes the records to each. The position is after a record while
// each runs, and stays before it if each fails. Positions that are gone are returned in
// place of records, for the caller to report and skip.
func (cur *cursor) read(c *call, wait time.Duration, each func(*kgo.Record) error) ([]gap, error) {
	if err := c.readers.await(c); err != nil {
		return nil, err
	}
	order := cur.next.sorted()
	first := cur.turn % len(order)
	order = slices.Concat(order[first:], order[:first])
	cur.behind, cur.retry = false, nil
	fetched := cur.fetch(c, order, wait)
	if gaps, err := cur.check(c, order, fetched); err != nil || gaps != nil {
		return gaps, err
	}
	moved := false
	for i, p := range order {
		from, got := cur.next[p], fetched[p]
		if got == nil || got.ErrorCode != 0 {
			continue
		}
		err := cur.deliver(c, p, got, each)
		if !moved && cur.next[p] > from {
			moved, cur.turn = true, first+i+1
		}
		if codeOf(err) == tooLarge {
			err = partitionError(p, fmt.Errorf("offset %d: %w", cur.next[p], err))
		}
		if err != nil {
			cur.behind = true
			return nil, err
		}
		end := got.HighWatermark
		if cur.isolation == readCommitted {
			end = got.LastStableOffset
		}
		cur.behind = cur.behind || cur.next[p] < end
	}
	if cur.retry != nil && !moved {
		xsync.Sleep(c.ctx, retryPause)
	}
	return nil, nil
}

const (
	// A read waits for all leaders, so with several it waits less.
	oneLeaderWait, manyLeadersWait = 500 * time.Millisecond, 200 * time.Millisecond
	leaderTimeout                  = 5 * time.Second
)

type fetchedPartitions map[client.Partition]*kmsg.FetchResponseTopicPartition

// fetch asks all leaders at once.
func (cur *cursor) fetch(c *call, order []client.Partition, wait time.Duration) fetchedPartitions {
	requests, names := cur.requests(order), map[[16]byte]string{}
	for name, t := range cur.topics {
		names[t.TopicID] = name
	}
	if wait = min(max(wait, 0), oneLeaderWait); len(requests) > 1 {
		wait = min(wait, manyLeadersWait)
	}
	ctx, cancel := context.WithTimeout(c.ctx, leaderTimeout)
	defer cancel()
	var mu sync.Mutex
	var running sync.WaitGroup
	fetched := fetchedPartitions{}
	for leader, req := range requests {
		req.IsolationLevel, req.MaxWaitMillis = cur.isolation, int32((wait + time.Millisecond - 1).Milliseconds())
		req.MinBytes, req.MaxBytes = 1, int32(maxFetchBytes/2/len(requests))
		running.Go(func() {
			resp, err := req.RequestWith(ctx, c.kafka.Broker(int(leader)))
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				c.kafka.ForceMetadataRefresh() // it may have a new address
				cur.retry = retriable.errorf("fetching from broker %d: %v", leader, err)
				return
			}
			for _, t := range resp.Topics {
				for i, p := range t.Partitions {
					fetched[client.Partition{Topic: cmp.Or(t.Topic, names[t.TopicID]), Number: p.Partition}] = &t.Partitions[i]
				}
			}
		})
	}
	running.Wait()
	c.readers.note(c.kafka)
	return fetched
}

// requests divides partitions by their leaders.
func (cur *cursor) requests(order []client.Partition) map[int32]*kmsg.FetchRequest {
	requests := map[int32]*kmsg.FetchRequest{}
	for _, p := range order {
		t := cur.topics[p.Topic]
		known := t.Partitions[p.Number]
		if known.Leader < 0 {
			cur.retry = partitionError(p, kerr.LeaderNotAvailable)
			continue
		}
		if requests[known.Leader] == nil {
			requests[known.Leader] = kmsg.NewPtrFetchRequest()
		}
		protocol.AddToFetch(requests[known.Leader], protocol.FetchFrom{
			Topic: p.Topic, TopicID: t.TopicID, Partition: p.Number, LeaderEpoch: known.LeaderEpoch, Offset: cur.next[p], MaxBytes: maxFetchBytes,
		})
	}
	return requests
}

// check sorts out the errors of partitions.
func (cur *cursor) check(c *call, order []client.Partition, fetched fetchedPartitions) ([]gap, error) {
	var outside []client.Partition
	for _, p := range order {
		if fetched[p] == nil { // as in the response to a throttled client
			cur.behind = true
			continue
		}
		switch err := kerr.ErrorForCode(fetched[p].ErrorCode); {
		case errors.Is(err, kerr.OffsetOutOfRange):
			outside = append(outside, p)
		case kerr.IsRetriable(err) && !errors.Is(err, kerr.CorruptMessage), errors.Is(err, kerr.FencedLeaderEpoch):
			cur.retry = retriable.errorf("%v", partitionError(p, err))
		case err != nil:
			return nil, partitionError(p, fmt.Errorf("offset %d: %w", cur.next[p], err))
		}
	}
	if outside == nil {
		return nil, nil
	}
	return cur.gaps(c, outside)
}

func (cur *cursor) gaps(c *call, outside []client.Partition) (gaps []gap, _ error) {
	starts, err := c.listOffsets(outside, earliest, 0)
	if err != nil {
		return nil, err
	}
	ends, err := c.listOffsets(outside, latest, 0)
	if err != nil {
		return nil, err
	}
	for _, p := range outside {
		g := gap{Topic: p.Topic, Partition: p.Number, From: cur.next[p], To: min(max(cur.next[p], starts[p]), ends[p])}
		switch {
		case g.From < g.To:
			g.Message = fmt.Sprintf("the offsets %d to %d of partition %d of topic %s were removed before they were read", g.From, g.To-1, p.Number, p.Topic)
		case g.From > g.To:
			g.Message = fmt.Sprintf("the offset %d is after the end %d of partition %d of topic %s", g.From, g.To, p.Number, p.Topic)
		default:
			cur.retry = retriable.errorf("%v", partitionError(p, kerr.OffsetOutOfRange))
			continue
		}
		gaps = append(gaps, g)
	}
	return gaps, nil
}

func (cur *cursor) skip(g gap) {
	cur.next[client.Partition{Topic: g.Topic, Number: g.Partition}] = g.To
}

func (cur *cursor) deliver(c *call, p client.Partition, got *kmsg.FetchResponseTopicPartition, each func(*kgo.Record) error) error {
	if err := c.reserve(len(got.RecordBatches)); err != nil {
		return err
	}
	o := kgo.ProcessFetchPartitionOpts{Topic: p.Topic, Partition: p.Number, Offset: cur.next[p]}
	if cur.isolation == readCommitted {
		o.IsolationLevel = kgo.ReadCommitted()
	}
	d := &decompressor{call: c}
	parsed, next := kgo.ProcessFetchPartition(o, got, d, nil)
	for _, r := range parsed.Records {
		cur.next[p] = r.Offset + 1
		if err := each(r); err != nil {
			cur.next[p] = r.Offset
			return err
		}
	}
	cur.next[p] = next // after markers and aborted records
	if parsed.Err != nil && d.refusal == nil {
		return undecodable.errorf("the batch at offset %d of partition %d of topic %s cannot be read: %v; use a Kafka client, or go on at a later offset", next, p.Number, p.Topic, parsed.Err)
	}
	return d.refusal
}

// decompressor reserves memory for batches, and stops when a response has enough.
type decompressor struct {
	call    *call
	bytes   int
	refusal error
}

func (d *decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if d.bytes >= maxFetchBytes {
		d.refusal = errFull
		return nil, errFull
	}
	data, err := d.call.kafka.OptValue(kgo.WithDecompressor).(kgo.Decompressor).Decompress(src, codec)
	d.bytes, d.refusal = d.bytes+len(data), d.call.reserve(len(data))
	return data, cmp.Or(err, d.refusal)
}
