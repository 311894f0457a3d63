package client

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/delay/header"
	"ottla/internal/record"
)

// FindDelivered returns, by partition, the offsets of a delay topic that its target has and that no
// checkpoint covers. A restored topic has such records. source is its name at their delivery.
//
//  1. Read the checkpoints. What they do not cover was delivered after the last of them.
//  2. Read the target from that time on.
//  3. Compare the records. An offset may have had another one before or after the restore.
//
// Rejected: a time from the operator. A partition that was late would lose its overdue records.
func FindDelivered(ctx context.Context, cl *kgo.Client, t *Topic, source string, timeout time.Duration) (map[int32][]int64, error) {
	found := map[int32][]int64{}
	for _, p := range t.Partitions {
		s := deliveredSearch{client: cl, timeout: timeout, partition: p.Partition, seed: maphash.MakeSeed(), deliveries: map[int64][]delivery{}}
		prefix := fmt.Sprintf("%s:%d:", source, p.Partition)
		err := s.each(ctx, t.Name, time.Time{}, s.noteCheckpoint)
		if err == nil && !s.since.IsZero() {
			err = s.each(ctx, t.DelayTarget(), s.since.Add(-leaderClocks), func(r *kgo.Record) { s.noteDelivery(r, prefix) })
		}
		if err == nil && len(s.deliveries) > 0 {
			err = s.each(ctx, t.Name, time.Time{}, func(r *kgo.Record) {
				if s.isDelivered(r) {
					found[p.Partition] = append(found[p.Partition], r.Offset)
				}
			})
		}
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// leaderClocks is more than the clocks of two leaders differ.
const leaderClocks = 10 * time.Minute

// deliveredSearch is FindDelivered for one partition.
type deliveredSearch struct {
	client    *kgo.Client
	timeout   time.Duration
	partition int32
	seed      maphash.Seed

	// since is the time of the last checkpoint, or else of the first record.
	since time.Time
	// checkpoints has, for each order, those that no later one includes.
	checkpoints [header.Orders][]*header.Checkpoint
	deliveries  map[int64][]delivery // by their offset in the delay topic
}

type delivery struct {
	ms   int64
	hash uint64
}

// each reads the committed records from a time on, up to the high watermark. So it waits for open transactions.
func (s *deliveredSearch) each(ctx context.Context, topic string, from time.Time, visit func(*kgo.Record)) error {
	var log *topicLog
	var scans []*scan
	var next int64
	err := retryWithin(ctx, s.timeout, func(ctx context.Context) error {
		t, err := topicMetadata(ctx, s.client, topic)
		if err == nil {
			log, scans, err = openConfirmed(ctx, s.client, t, []int32{s.partition}, false)
		}
		if err != nil {
			return err
		}
		first, err := log.listOffsets(ctx, cmp.Or(max(from.UnixMilli(), 0), earliestOffset))
		next, log.committed = first[s.partition], true
		return err
	})
	for err == nil && next >= 0 && next < scans[0].end {
		var c chunk
		c, err = log.readFrom(ctx, s.timeout, scans[0], next)
		for _, r := range c.records {
			visit(r)
		}
		next = c.after
	}
	return err
}

func delayValues(r *kgo.Record) (header.Values, *record.Record, error) {
	same := &record.Record{Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Key: r.Key}
	for _, h := range r.Headers {
		same.Headers = append(same.Headers, record.Header{Key: []byte(h.Key), Value: h.Value})
	}
	v, err := header.Parse(same)
	return v, same, err
}

func (s *deliveredSearch) noteCheckpoint(r *kgo.Record) {
	v, _, err := delayValues(r)
	c := v.Checkpoint
	if s.since.IsZero() || err == nil && c != nil {
		s.since = r.Timestamp
	}
	if err != nil || c == nil {
		return
	}
	for order, kept := range s.checkpoints {
		s.checkpoints[order] = append(slices.DeleteFunc(kept, func(old *header.Checkpoint) bool { return !c.Last[order].Less(old.Last[order]) }), c)
	}
}

func (s *deliveredSearch) hash(r *kgo.Record) uint64 {
	return maphash.Comparable(s.seed, [2]uint64{maphash.Bytes(s.seed, r.Key), maphash.Bytes(s.seed, r.Value)})
}

func (s *deliveredSearch) noteDelivery(r *kgo.Record, prefix string) {
	text, ours := strings.CutPrefix(string(lastHeader(r, header.Source)), prefix)
	if offset, err := strconv.ParseInt(text, 10, 64); ours && err == nil {
		s.deliveries[offset] = append(s.deliveries[offset], delivery{r.Timestamp.UnixMilli(), s.hash(r)})
	}
}

func (s *deliveredSearch) isDelivered(r *kgo.Record) bool {
	v, same, err := delayValues(r)
	if err != nil || !v.Delivers() {
		return false
	}
	order, rank := v.Rank(same)
	covers := func(c *header.Checkpoint) bool { return r.Offset < c.Seen && !c.Last[order].Less(rank) }
	matches := func(d delivery) bool { return d.ms >= rank.Ms && d.hash == s.hash(r) }
	return !slices.ContainsFunc(s.checkpoints[order], covers) && slices.ContainsFunc(s.deliveries[r.Offset], matches)
}
