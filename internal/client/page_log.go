package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// pageLog is a topic as a pager reads it.
type pageLog interface {
	// fetch reads on at the next offset of some of the scans.
	fetch(ctx context.Context, scans []*scan) ([]chunk, error)
	// firstSince finds in each partition the first record with at least a timestamp. Its offset is -1
	// if there is none.
	firstSince(ctx context.Context, times map[int32]int64) ([]rank, error)
}

// chunk has all records and markers of a partition from its scan's next offset up to after.
type chunk struct {
	*scan
	records []*kgo.Record
	after   int64
}

// maxTime leaves room for sums of times.
const maxTime = 1 << 59

func timeOf(r *kgo.Record) int64 { return clamp(r.Timestamp.UnixMilli(), -1, maxTime) }

// timeWindows finds the highest timestamp up to the first record of each new window. It asks
// for earlier records with higher timestamps, in growing steps and then by halves.
// Timestamps that are in order take one request.
func timeWindows(ctx context.Context, log pageLog, chunks []chunk) error {
	open, highest := map[int32]chunk{}, map[int32]int64{}
	for _, c := range chunks {
		if !c.timed && len(c.records) > 0 {
			c.first, open[c.partition], highest[c.partition] = timeOf(c.records[0]), c, maxTime+1
		}
	}
	for step := int64(1); len(open) > 0; step = min(8*step, maxTime) {
		times := map[int32]int64{}
		for number, c := range open {
			times[number] = c.first + min(step, (highest[number]-c.first+1)/2)
		}
		found, err := log.firstSince(ctx, times)
		if err != nil {
			return err
		}
		for _, r := range found {
			c, asked := open[r.partition]
			if !asked {
				continue
			}
			if r.offset >= 0 && r.offset < c.records[0].Offset {
				c.first = clamp(r.time, times[r.partition], maxTime+1)
			} else {
				highest[r.partition] = times[r.partition] - 1
			}
			if c.first >= highest[r.partition] {
				c.latest, c.timed = c.first, true
				delete(open, r.partition)
			}
		}
	}
	return nil
}

// topicLog asks the leaders itself. A consumer fetches ahead, and loses its connection at
// each step back.
type topicLog struct {
	client  *kgo.Client
	topic   string
	id      [16]byte
	leaders map[int32]int32
	// committed leaves out the records of aborted transactions.
	committed  bool
	fetchBytes int
	// served has the number of the last fetch that moved a partition on, or began with it.
	served   map[int32]int
	fetches  int
	failures int
	// decompressed counts the bytes of the current fetch.
	decompressed int
}

const (
	// pageFetchBytes is small because the reader may share the memory of a node.
	pageFetchBytes    = 2 << 20
	maxDecompressed   = 2 * pageFetchBytes // and one more batch
	minPartitionBytes = 32 << 10
	maxFetchFailures  = 20
	fetchRetryPause   = 250 * time.Millisecond
)

func newTopicLog(cl *kgo.Client, topic string, id [16]byte) *topicLog {
	return &topicLog{client: cl, topic: topic, id: id, fetchBytes: pageFetchBytes, leaders: map[int32]int32{}, served: map[int32]int{}}
}

func (l *topicLog) leader(partition int32) *kgo.Broker {
	return l.client.Broker(int(l.leaders[partition]))
}

// openTopicLog returns a scan for each partition, with its cursor at the start of span.
func openTopicLog(ctx context.Context, cl *kgo.Client, topic string, partitions []int32, span Span) (*topicLog, []*scan, error) {
	topics, err := FindTopics(ctx, cl, []string{topic}, false)
	if err != nil {
		return nil, nil, err
	}
	bounds, err := ListBounds(ctx, kadm.NewClient(cl), []string{topic}, span, false)
	if err != nil {
		return nil, nil, err
	}
	t := topics[topic]
	if len(partitions) == 0 {
		partitions = slices.Collect(maps.Keys(t.Partitions))
	}
	log := newTopicLog(cl, topic, t.ID)
	var scans []*scan
	for _, number := range slices.Compact(slices.Sorted(slices.Values(partitions))) {
		b := bounds[Partition{topic, number}]
		if b == nil {
			return nil, nil, fmt.Errorf("topic %s has no partition %d", topic, number)
		}
		from, until := span.resolve(*b)
		s := &scan{partition: number, logStart: b.Start, start: b.Start, cursor: from, end: b.End}
		if until >= 0 {
			s.start, s.end = from, until
		}
		scans, log.leaders[number] = append(scans, s), t.Partitions[number].Leader
	}
	return log, scans, nil
}

// fetchOnce asks the leader of the partition that has waited longest.
func (l *topicLog) fetchOnce(ctx context.Context, scans []*scan) ([]chunk, error) {
	scans = slices.SortedStableFunc(slices.Values(scans), func(a, b *scan) int { return cmp.Compare(l.served[a.partition], l.served[b.partition]) })
	leader := l.leaders[scans[0].partition]
	l.fetches, l.decompressed = l.fetches+1, 0
	l.served[scans[0].partition] = l.fetches
	return l.fetchFrom(ctx, leader, slices.DeleteFunc(scans, func(s *scan) bool { return l.leaders[s.partition] != leader }))
}

// fetch is fetchOnce. After a failure that may pass, it looks for new leaders and returns nothing.
func (l *topicLog) fetch(ctx context.Context, scans []*scan) ([]chunk, error) {
	chunks, err := l.fetchOnce(ctx, scans)
	if err == nil || !worthRepeating(err) || l.failures == maxFetchFailures {
		return chunks, err
	}
	l.failures++
	xsync.Sleep(ctx, fetchRetryPause)
	meta, err := metadataOf(ctx, l.client, []string{l.topic})
	if err != nil {
		return nil, err
	}
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			l.leaders[p.Partition] = p.Leader
		}
	}
	return nil, nil
}

// worthRepeating tells whether another fetch can have a better result.
func worthRepeating(err error) bool {
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return refusal.Retriable
	}
	return !errors.Is(err, kgo.ErrMaxDecompress)
}

func (l *topicLog) fetchFrom(ctx context.Context, leader int32, scans []*scan) (chunks []chunk, _ error) {
	req, asked := kmsg.NewPtrFetchRequest(), map[int32]*scan{}
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 1, int32(l.fetchBytes), int32(FetchWait.Milliseconds())
	req.IsolationLevel = l.isolation()
	share := int32(max(l.fetchBytes/len(scans), minPartitionBytes))
	for _, s := range scans {
		protocol.AddToFetch(req, protocol.FetchFrom{Topic: l.topic, TopicID: l.id, Partition: s.partition, LeaderEpoch: -1, Offset: s.next, MaxBytes: share})
		asked[s.partition] = s
	}
	resp, err := req.RequestWith(ctx, l.client.Broker(int(leader)))
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		// A leader leaves out records only for a quota, or in favour of other records.
		empty := resp.ThrottleMillis == 0 && !slices.ContainsFunc(t.Partitions, func(p kmsg.FetchResponseTopicPartition) bool { return len(p.RecordBatches) > 0 })
		for _, p := range t.Partitions {
			if asked[p.Partition] == nil {
				continue
			}
			c, err := l.chunkOf(ctx, asked[p.Partition], &p, empty)
			if err != nil {
				return nil, fmt.Errorf("%s [%d]: %w", l.topic, p.Partition, err)
			}
			if c.after > c.next {
				chunks, l.served[p.Partition] = append(chunks, c), l.fetches
			}
		}
	}
	return chunks, kerr.ErrorForCode(resp.ErrorCode)
}

func (l *topicLog) isolation() int8 {
	if l.committed {
		return 1
	}
	return 0
}

func (l *topicLog) chunkOf(ctx context.Context, s *scan, p *kmsg.FetchResponseTopicPartition, empty bool) (chunk, error) {
	const earliest = -2
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: s.next, Topic: l.topic, Partition: s.partition}
	readable := p.HighWatermark
	s.highWatermark, s.aborted = p.HighWatermark, p.AbortedTransactions
	if l.committed {
		opts.IsolationLevel, readable = kgo.ReadCommitted(), p.LastStableOffset
	}
	got, after := kgo.ProcessFetchPartition(opts, p, l, nil)
	switch {
	case errors.Is(got.Err, errFetchFull):
		got.Err = nil
	case errors.Is(got.Err, kerr.OffsetOutOfRange): // retention may have passed the scan
		if start, err := l.firstSince(ctx, map[int32]int64{s.partition: earliest}); err == nil && start[0].offset > s.next {
			return chunk{s, nil, start[0].offset}, nil
		}
	case got.Err == nil && empty && readable >= s.until && !IsEvicted(ctx, l.leader(s.partition), Partition{l.topic, s.partition}, s.next):
		after = s.until // compaction has left nothing
	}
	return chunk{s, got.Records, after}, got.Err
}

var errFetchFull = errors.New("the rest is left to the next fetch")

// Decompress implements kgo.Decompressor. It bounds a fetch of well compressed batches.
func (l *topicLog) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if l.decompressed >= maxDecompressed {
		return nil, errFetchFull
	}
	data, err := l.client.OptValue(kgo.WithDecompressor).(kgo.Decompressor).Decompress(src, codec)
	l.decompressed += len(data)
	return data, err
}

func (l *topicLog) firstSince(ctx context.Context, times map[int32]int64) (found []rank, _ error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: l.topic}}
	for number, ms := range times {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = number, ms
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	resp, err := req.RequestWith(ctx, l.client)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("%s [%d]: %w", l.topic, p.Partition, err)
			}
			found = append(found, rank{p.Timestamp, p.Partition, p.Offset})
		}
	}
	if len(found) != len(times) {
		return nil, fmt.Errorf("the cluster has answered for %d of %d partitions", len(found), len(times))
	}
	return found, nil
}
