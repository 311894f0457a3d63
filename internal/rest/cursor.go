package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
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
	committed bool
	turn      int // the partition that comes first, so that none starves

	behind bool  // the last read saw records after the positions
	retry  error // why the last read missed a partition
}

// parseIsolation tells whether a level is read_committed.
func parseIsolation(name string) (bool, error) {
	if !slices.Contains([]string{"", "read_uncommitted", client.ReadCommitted}, name) {
		return false, invalid.errorf("the isolation level %.40q is neither read_uncommitted nor read_committed", name)
	}
	return name == client.ReadCommitted, nil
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
		from, got := cur.next[p], fetched[i]
		if got.Verdict != protocol.FetchRecords {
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
		cur.behind = cur.behind || cur.next[p] < got.Limit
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

// fetch asks all leaders at once.
func (cur *cursor) fetch(c *call, order []client.Partition, wait time.Duration) []fetch.Answer {
	req, leaders := fetch.Request{Committed: cur.committed, MaxBytes: maxFetchBytes / 2, Wait: min(wait, oneLeaderWait)}, map[int32]bool{}
	for _, p := range order {
		t := cur.topics[p.Topic]
		known := t.Partitions[p.Number]
		req.Add(known.Leader, protocol.FetchFrom{
			Topic: p.Topic, TopicID: t.TopicID, Partition: p.Number, LeaderEpoch: known.LeaderEpoch, Offset: cur.next[p], MaxBytes: maxFetchBytes,
		})
		if leaders[known.Leader] = true; len(leaders) > 1 {
			req.Wait = min(wait, manyLeadersWait)
		}
	}
	ctx, cancel := context.WithTimeout(c.ctx, leaderTimeout)
	defer cancel()
	defer c.readers.note(c.kafka)
	return req.Send(ctx, c.kafka.Client)
}

// check sorts out the answers without records.
func (cur *cursor) check(c *call, order []client.Partition, fetched []fetch.Answer) ([]gap, error) {
	var outside []client.Partition
	for i, p := range order {
		switch a := fetched[i]; a.Verdict {
		case protocol.FetchAgain, protocol.FetchThrottled, protocol.FetchGap:
			cur.behind = true
		case protocol.FetchOutOfRange:
			outside = append(outside, p)
		case protocol.FetchFailed:
			if a.Code == protocol.CorruptMessage || a.Code != protocol.None && a.Code != protocol.FencedLeaderEpoch && !kerr.IsRetriable(a.Err) {
				return nil, partitionError(p, fmt.Errorf("offset %d: %w", cur.next[p], a.Err))
			}
			cur.retry = retriable.errorf("%v", partitionError(p, a.Err))
		}
	}
	if outside == nil {
		return nil, nil
	}
	return cur.gaps(c, outside)
}

func (cur *cursor) gaps(c *call, outside []client.Partition) (gaps []gap, _ error) {
	starts, err := c.listOffsets(outside, fetch.Earliest, false)
	if err != nil {
		return nil, err
	}
	ends, err := c.listOffsets(outside, fetch.Latest, false)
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

func (cur *cursor) deliver(c *call, p client.Partition, a fetch.Answer, each func(*kgo.Record) error) error {
	if err := c.reserve(len(a.Got.RecordBatches)); err != nil {
		return err
	}
	d := &decompressor{call: c}
	records, next, err := a.Records(d)
	for _, r := range records {
		if r.Attrs.IsControl() {
			continue
		}
		cur.next[p] = r.Offset + 1
		if err := each(r); err != nil {
			cur.next[p] = r.Offset
			return err
		}
	}
	cur.next[p] = next // after markers and aborted records
	if err != nil && d.refusal == nil {
		return undecodable.errorf("the batch at offset %d of partition %d of topic %s cannot be read: %v. Use a Kafka client, or continue at a later offset", next, p.Number, p.Topic, err)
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
