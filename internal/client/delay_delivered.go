package client

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/config"
	"ottla/internal/delay/header"
	"ottla/internal/record"
)

// Delivered are the records of a paused delay topic that no checkpoint covers, and that it must not deliver.
type Delivered struct {
	Offsets  map[int32][]int64 // by partition
	Warnings Warnings
}

// FindDelivered finds them. A restored or promoted topic has such records, and so has the original
// of a copy that was started. source is its former name if the topic does not know that, or empty.
//
//  1. Read the checkpoints. What they do not cover was delivered after the last of them.
//  2. Read the other topics that have the same records (delay_copies.go).
//  3. Read the target from the time of that checkpoint on.
//  4. Compare the records. An offset may have had another one before or after the restore.
//  5. In a compacted target, compare the keys of the others (delay_compacted.go).
//
// Rejected: a time from the operator. A partition that was late would lose its overdue records.
func FindDelivered(ctx context.Context, cl *kgo.Client, t *Topic, source string, timeout time.Duration) (*Delivered, error) {
	var topics *identities
	err := retryWithin(ctx, timeout, func(ctx context.Context) (err error) {
		topics, err = readIdentities(ctx, cl)
		return err
	})
	if err != nil {
		return nil, err
	}
	found, doubts := &Delivered{Offsets: map[int32][]int64{}}, keyDoubts{}
	repeated, denied := Warning{Code: RecordsRepeated, Topic: t.DelayTarget()}, error(nil)
	defaultMs, _ := strconv.ParseInt(strings.TrimSpace(t.Configs[config.DelayDefault]), 10, 64) // 0 if it is not set
	for _, p := range t.Partitions {
		s := deliveredSearch{
			client: cl, timeout: timeout, topics: topics, self: topics.of(t.Name, t.ID), target: t.DelayTarget(), partition: p.Partition,
			defaultMs: defaultMs, seed: maphash.MakeSeed(), deliveries: map[int64][]delivery{},
		}
		if err := s.run(ctx, source); err != nil {
			return nil, err
		}
		if skipped := append(s.skipped, s.keys.replaced(s.own, &doubts)...); len(skipped) > 0 {
			found.Offsets[p.Partition] = skipped
		}
		repeated.Records, denied = repeated.Records+s.unchecked, cmp.Or(denied, s.denied)
	}
	if found.Warnings = doubts.warnings(t); repeated.Records > 0 {
		found.Warnings = append(found.Warnings, repeated.cannotTell(denied, "whether another topic delivers %s of %s too", countOf(repeated.Records, "record"), t.Name))
	}
	return found, nil
}

// leaderClocks is more than the clocks of two leaders differ.
const leaderClocks = 10 * time.Minute

// deliveredSearch is FindDelivered for one partition.
type deliveredSearch struct {
	client    *kgo.Client
	timeout   time.Duration
	topics    *identities
	self      *identity
	target    string
	partition int32
	defaultMs int64
	seed      maphash.Seed

	own    *delayLog
	copies []*delayLog
	// names has, for each name under which the records may have been delivered, the offset at which they end.
	names map[string]int64
	// strangers are the producers of topics that were created again under such a name.
	strangers  []int64
	deliveries map[int64][]delivery // by their offset in the delay topic
	keys       *targetKeys          // nil unless the target is compacted
	skipped    []int64

	// denied names a topic that the user may not read. Such topics have the records below deniedEnd.
	denied    error
	deniedEnd int64
	// unchecked counts those of them that are not skipped.
	unchecked int64
}

type delivery struct {
	ms   int64
	hash uint64
}

func (s *deliveredSearch) run(ctx context.Context, source string) (err error) {
	if s.own, err = s.readLog(ctx, s.self.Name); err != nil || s.own.since.IsZero() {
		return err
	}
	s.names = map[string]int64{}
	for _, t := range s.self.Former {
		s.names[t.Name] = s.self.EndOfName(t.Name, s.partition)
	}
	// The copies go first: a record that one of them delivers and deletes meanwhile is then in the target.
	if err := s.readCopies(ctx); err != nil {
		return err
	}
	s.names[cmp.Or(source, s.self.Name)] = math.MaxInt64
	if err := cmp.Or(s.findStrangers(ctx), s.readTarget(ctx)); err != nil {
		return err
	}
	if len(s.deliveries)+len(s.copies) == 0 && s.keys == nil && s.denied == nil {
		return nil
	}
	_, err = s.each(ctx, s.self.Name, time.Time{}, s.judge)
	return err
}

// each reads the committed records and the markers from a time on, up to the high watermark. So it waits for open transactions.
func (s *deliveredSearch) each(ctx context.Context, topic string, from time.Time, visit func(*kgo.Record)) (*scan, error) {
	log, scans, err := openToEnd(ctx, s.client, s.timeout, topic, []int32{s.partition})
	if err != nil {
		return nil, err
	}
	first, err := log.offsetsSince(ctx, s.timeout, from)
	if err != nil {
		return nil, err
	}
	log.committed = true
	return scans[0], log.each(ctx, s.timeout, scans[0], first[s.partition], visit)
}

func (s *deliveredSearch) readTarget(ctx context.Context) error {
	if target := s.topics.byName[s.target]; target != nil && target.compacted() {
		s.keys = newTargetKeys(target)
	}
	p, err := s.each(ctx, s.target, s.own.since.Add(-leaderClocks), func(r *kgo.Record) {
		offset := s.sourceOffset(r)
		if offset >= 0 {
			s.deliveries[offset] = append(s.deliveries[offset], delivery{r.Timestamp.UnixMilli(), s.hash(r)})
		}
		if len(s.self.Former) > 0 && offset >= s.sharedEnd() {
			offset = -1 // the original has taken it after the restore point
		}
		s.keys.noteRecord(r, maphash.Bytes(s.seed, r.Key), offset)
	})
	if err == nil {
		s.keys.noteEnd(p.end)
	}
	return err
}

// sourceOffset returns the offset that a record of the target has in this topic, or -1.
func (s *deliveredSearch) sourceOffset(r *kgo.Record) int64 {
	name, digits, ours := strings.Cut(string(lastHeader(r, header.Source)), fmt.Sprintf(":%d:", s.partition))
	end, known := s.names[name]
	if !known && s.topics.byName[name] == nil { // it may be a copy that was deleted
		end = s.sharedEnd()
	}
	if offset, err := strconv.ParseInt(digits, 10, 64); ours && err == nil && offset < end && !slices.Contains(s.strangers, r.ProducerID) {
		return offset
	}
	return -1
}

// hash covers all that a delivery keeps of a record.
func (s *deliveredSearch) hash(r *kgo.Record) uint64 {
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

// judge is step 4 for a record of the delay topic.
func (s *deliveredSearch) judge(r *kgo.Record) {
	v, same, err := delayValues(r)
	if err != nil || !v.Delivers() || r.Attrs.IsControl() {
		return
	}
	order, rank := v.Rank(same)
	if s.own.covers(order, rank) || s.own.skips[r.Offset] {
		return
	}
	due := rank
	if order == header.ByAppend {
		due.Ms += s.defaultMs
	}
	matches := func(d delivery) bool { return d.ms >= rank.Ms && d.hash == s.hash(r) }
	switch {
	case slices.ContainsFunc(s.deliveries[r.Offset], matches):
		s.skipped = append(s.skipped, r.Offset)
		s.keys.noteDelivered(due)
	case slices.ContainsFunc(s.copies, func(other *delayLog) bool { return other.delivers(order, rank) }):
		s.skipped = append(s.skipped, r.Offset)
	default:
		if r.Offset < s.deniedEnd {
			s.unchecked++
		}
		if r.Key != nil {
			s.keys.notePending(pendingKey{maphash.Bytes(s.seed, r.Key), due, r.Offset < s.sharedEnd() && !s.wasStarted()})
		}
	}
}

// sharedEnd returns the offset below which another topic had the records too.
func (s *deliveredSearch) sharedEnd() int64 {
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
func (s *deliveredSearch) wasStarted() bool {
	return len(s.copies) == 0 && s.denied == nil && s.own.checkpointed >= s.sharedEnd()
}

func recordHeaders(r *kgo.Record) (headers []record.Header) {
	for _, h := range r.Headers {
		headers = append(headers, record.Header{Key: []byte(h.Key), Value: h.Value})
	}
	return headers
}

func delayValues(r *kgo.Record) (header.Values, *record.Record, error) {
	same := &record.Record{Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Key: r.Key, Headers: recordHeaders(r)}
	v, err := header.Parse(same)
	return v, same, err
}
