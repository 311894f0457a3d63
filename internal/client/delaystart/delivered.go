// Package delaystart finds the records that a restored or promoted delay topic must skip, or
// deliver again, before its pause ends. Start reading at FindDelivered.
package delaystart

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/config"
	"ottla/internal/delay/header"
	"ottla/internal/fetch"
	"ottla/internal/record"
)

// Delivered says where the checkpoints of a paused delay topic differ from what was delivered.
type Delivered struct {
	// Offsets has, by partition, the records that no checkpoint covers, and that the topic must not deliver.
	Offsets map[int32][]int64
	// Lost has those that a checkpoint covers, and that the target lacks since a failover, in the order of their delivery.
	Lost map[int32][]int64
	// Unproven counts those of Offsets whose delivery may be that of a deleted topic with an equal record.
	Unproven int64
	// Doubts are the Warnings of records that would be delivered, and perhaps must not.
	Warnings, Doubts client.Warnings

	batchBytes int64
	pace       client.Pace
}

// Options are those of FindDelivered.
type Options struct {
	// RestoredFrom is the former name of a topic that does not know it.
	RestoredFrom string
	// AllowRepeats ignores the topics with another target.
	AllowRepeats bool
	Timeout      time.Duration // of each step
}

// FindDelivered compares them. They differ in a restored or promoted topic, and in the original
// of a copy that was started.
//
//  1. Read the checkpoints. What they do not cover was delivered after the last of them.
//  2. Read the other topics that have the same records (copies.go).
//  3. Read the target from the time of that checkpoint on.
//  4. Compare the records. An offset may have had another one before or after the restore.
//  5. In a compacted target, compare the keys of the others (compacted.go).
//  6. After a promotion, look for the deliveries that the mirror has not copied (lost.go).
//
// Rejected: a time from the operator. A partition that was late would lose its overdue records.
func FindDelivered(ctx context.Context, cl *kgo.Client, t *client.Topic, o Options) (*Delivered, error) {
	var topics *client.TopicIdentities
	err := fetch.RetryWithin(ctx, o.Timeout, func(ctx context.Context) (err error) {
		topics, err = client.ReadIdentities(ctx, cl)
		return err
	})
	if err != nil {
		return nil, err
	}
	self, target := topics.Of(t.Name, t.ID), cmp.Or(topics.ByName[t.DelayTarget()], topics.Of(t.DelayTarget(), ""))
	if topics.IsMirrored(target.Name) {
		return nil, fmt.Errorf("its target %s is still mirrored, and may get more of these records from the source. Promote the target first", target.Name)
	}
	related, err := relatedProducers(ctx, cl, o.Timeout, self)
	if err != nil {
		return nil, err
	}
	const maxBatchBytes = 512 << 10
	found := &Delivered{Offsets: map[int32][]int64{}, Lost: map[int32][]int64{}, batchBytes: min(target.Number("max.message.bytes")/2, maxBatchBytes)}
	var counts startCounts
	defaultMs, _ := strconv.ParseInt(strings.TrimSpace(t.Configs[config.DelayDefault]), 10, 64) // 0 if it is not set
	for _, p := range t.Partitions {
		s := search{
			Options: o, client: cl, topics: topics, self: self, target: target, partition: p.Partition, defaultMs: defaultMs,
			seed: maphash.MakeSeed(), deliveries: map[int64][]delivery{}, related: related, found: found, counts: &counts,
		}
		if err := s.run(ctx); err != nil {
			return nil, err
		}
		counts.denied = cmp.Or(counts.denied, s.denied)
	}
	found.Unproven, found.Doubts = counts.of[skipUnproven], counts.doubts(t, target)
	found.Warnings = append(counts.warnings(t), found.Doubts...)
	return found, nil
}

// leaderClocks is more than the clocks of two leaders differ.
const leaderClocks = 10 * time.Minute

// search is FindDelivered for one partition.
type search struct {
	Options
	client    *kgo.Client
	topics    *client.TopicIdentities
	self      *client.TopicIdentity
	target    *client.TopicIdentity
	partition int32
	defaultMs int64
	seed      maphash.Seed

	own    *delayLog
	copies []*delayLog
	// names has, for each name under which the records may have been delivered, the offset at which they end.
	names map[string]int64
	// related is false for the producers of other delay topics, such as one that was created again under such a name.
	related    map[int64]bool
	deliveries map[int64][]delivery // by their offset in the delay topic
	keys       *targetKeys          // nil unless the target is compacted
	found      *Delivered
	counts     *startCounts

	// denied names a topic that the user may not read. Such topics have the records below deniedEnd.
	denied    error
	deniedEnd int64
}

type delivery struct {
	ms   int64
	hash uint64
	// proven is set if it is known to come from a topic with the same records.
	proven bool
}

func (s *search) run(ctx context.Context) (err error) {
	if s.own, err = s.readLog(ctx, s.self.Name); err != nil || s.own.since.IsZero() {
		return err
	}
	s.names = map[string]int64{}
	for _, t := range s.self.Former {
		s.names[t.Name] = s.self.EndOfName(t.Name, s.partition)
	}
	s.names[cmp.Or(s.RestoredFrom, s.self.Name)] = math.MaxInt64
	if err := s.markUnrelatedProducers(ctx); err != nil {
		return err
	}
	// The copies go first: a record that one of them delivers and deletes meanwhile is then in the target.
	if err := s.readCopies(ctx); err != nil {
		return err
	}
	if err := cmp.Or(s.readTarget(ctx), s.findLost(ctx)); err != nil {
		return err
	}
	if len(s.deliveries)+len(s.copies) == 0 && s.keys == nil && s.denied == nil {
		return nil
	}
	if _, err = s.each(ctx, s.self.Name, time.Time{}, s.compare); err != nil || s.keys == nil {
		return err
	}
	for _, p := range s.keys.pending {
		s.apply(p.due.Offset, s.keys.factsOf(p, s.own.since.UnixMilli()).decide())
	}
	return nil
}

// each reads the committed records and the markers from a time on, up to the high watermark. So it waits for open transactions.
func (s *search) each(ctx context.Context, topic string, from time.Time, visit func(*kgo.Record)) (*fetch.Scan, error) {
	log, scans, err := client.OpenToEnd(ctx, s.client, s.Timeout, topic, []int32{s.partition})
	if err != nil {
		return nil, err
	}
	first, err := log.OffsetsSince(ctx, from)
	if err != nil {
		return nil, err
	}
	log.Committed = true
	return scans[0], log.Each(ctx, scans[0], first[s.partition], visit)
}

func (s *search) readTarget(ctx context.Context) error {
	if s.target.Compacted() || s.target.Unread != nil {
		s.keys = newTargetKeys(s.target)
	}
	p, err := s.readDeliveries(ctx, s.target, s.keys)
	if k := s.keys; err == nil && k != nil && k.next > 0 && k.next < p.End { // offsets are missing after the last record that was read
		k.gapMs = time.Now().UnixMilli()
	}
	return err
}

// readDeliveries is for the target of this topic or of its original. keys may be nil.
func (s *search) readDeliveries(ctx context.Context, target *client.TopicIdentity, keys *targetKeys) (*fetch.Scan, error) {
	return s.each(ctx, target.Name, s.own.since.Add(-leaderClocks), func(r *kgo.Record) {
		offset := s.sourceOffset(target, r)
		if offset >= 0 {
			related, known := s.isRelated(target, r)
			proven := related && known || s.own.checkpointed >= 0 && r.ProducerID == s.own.producer || len(s.self.Former) == 0
			s.deliveries[offset] = append(s.deliveries[offset], delivery{r.Timestamp.UnixMilli(), s.hash(r), proven})
		}
		if len(s.self.Former) > 0 && offset >= s.sharedEnd() {
			offset = -1 // the original has taken it after the restore point
		}
		if keys != nil {
			keys.noteRecord(r, maphash.Bytes(s.seed, r.Key), offset)
		}
	})
}

// isRelated looks up the producer of a record, unless that wrote in another cluster.
func (s *search) isRelated(target *client.TopicIdentity, r *kgo.Record) (related, known bool) {
	if promotion, _ := target.Former.LastPromotion(); r.Offset < promotion.End(s.partition) {
		return false, false
	}
	related, known = s.related[r.ProducerID]
	return related, known
}

// sourceOffset returns the offset that a record of a target has in this topic, or -1.
func (s *search) sourceOffset(target *client.TopicIdentity, r *kgo.Record) int64 {
	name, digits, ours := strings.Cut(string(client.LastHeader(r, header.Source)), fmt.Sprintf(":%d:", s.partition))
	if related, known := s.isRelated(target, r); !ours || known && !related && name != s.RestoredFrom {
		return -1
	}
	end, known := s.names[name]
	if !known && s.topics.ByName[name] == nil { // it may be a copy that was deleted
		end = s.sharedEnd()
	}
	if offset, err := strconv.ParseInt(digits, 10, 64); err == nil && offset < end {
		return offset
	}
	return -1
}

// hash covers all that a delivery keeps of a record.
func (s *search) hash(r *kgo.Record) uint64 {
	sum := uint64(0)
	add := func(part []byte) { sum = maphash.Comparable(s.seed, [2]uint64{sum, maphash.Bytes(s.seed, part)}) }
	add(r.Key)
	add(r.Value)
	for _, h := range r.Headers {
		if name := []byte(h.Key); !header.Is(name) {
			add(name)
			add(h.Value)
		}
	}
	return sum
}

// compare is step 4 for a record of the delay topic.
func (s *search) compare(r *kgo.Record) {
	v, same, err := delayValues(r)
	if err != nil || !v.Delivers() || r.Attrs.IsControl() {
		return
	}
	order, rank := v.Rank(same)
	if s.own.covers(order, rank) {
		return
	}
	f, due := s.factsOf(r, order, rank), s.due(order, rank)
	if f.inTarget && s.keys != nil {
		s.keys.delivered[r.Offset] = due
	}
	if s.own.skips[r.Offset] {
		return
	}
	decided := f.decide()
	s.apply(r.Offset, decided)
	if !decided.skips() && r.Key != nil && s.keys != nil {
		s.keys.notePending(pendingKey{maphash.Bytes(s.seed, r.Key), due, r.Offset < s.sharedEnd() && !s.wasStarted()})
	}
}

func (s *search) factsOf(r *kgo.Record, order int, rank header.Rank) recordFacts {
	f := recordFacts{inUnreadCopy: r.Offset < s.deniedEnd}
	for _, d := range s.deliveries[r.Offset] {
		if d.ms >= rank.Ms && d.hash == s.hash(r) {
			f.inTarget, f.proven = true, f.proven || d.proven
		}
	}
	for _, other := range s.copies {
		if other.delivers(order, rank) {
			f.byCopy, f.byTrial = f.byCopy || !other.trial, f.byTrial || other.trial
		}
	}
	return f
}

func (s *search) apply(offset int64, v verdict) {
	s.counts.of[v]++
	if v.skips() {
		s.found.Offsets[s.partition] = append(s.found.Offsets[s.partition], offset)
	}
}

func (s *search) due(order int, rank header.Rank) header.Rank {
	if order == header.ByAppend {
		rank.Ms += s.defaultMs
	}
	return rank
}

// sharedEnd returns the offset below which another topic had the records too.
func (s *search) sharedEnd() int64 {
	end := s.deniedEnd
	for _, t := range s.self.Former {
		end = max(end, t.End(s.partition))
	}
	for _, other := range s.copies {
		end = max(end, other.end)
	}
	return end
}

// wasStarted tells whether the topic has delivered since its restore or promotion, and no other can have.
func (s *search) wasStarted() bool {
	return len(s.copies) == 0 && s.denied == nil && s.own.checkpointed >= s.sharedEnd()
}

func delayValues(r *kgo.Record) (header.Values, *record.Record, error) {
	same := &record.Record{Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Key: r.Key, Headers: client.RecordHeaders(r)}
	v, err := header.Parse(same)
	return v, same, err
}
