package delaystart

import (
	"context"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

// copiedTarget is what a partition of a promoted target says of its last deliveries.
type copiedTarget struct {
	*client.TopicIdentity
	// cut is where the copy has ended. The mirror has copied all deliveries before since.
	cut   int64
	since time.Time
	// ids are those of the targets whose deliveries the mirror may have missed.
	ids []string
	// last is the last delivery below cut, and lastSource its offset in the delay topic, or -1.
	last       delivery
	lastSource int64
	// held has the hashes of all deliveries since then, by that offset.
	held map[int64]uint64
	// lastAgain has that offset for the last one from cut on with each key.
	lastAgain map[uint64]int64
	// Retention may have deleted the deliveries after last up to deletedMs, and compaction those up to compactedMs.
	deletedMs, compactedMs int64
	// emptied is set if no record below cut is left to show that.
	emptied bool
	// endCompacted is set if compaction has removed the last records below cut. Any delivery may have been among them.
	endCompacted bool
	// newest has the time of each key that was written after last, if the topic is compacted.
	newest map[uint64]int64
}

// producerClocks is the default of message.timestamp.after.max.ms.
const producerClocks = time.Hour

func (t *copiedTarget) read(ctx context.Context, s *search) error {
	promotion, _ := t.Former.LastPromotion()
	t.cut, t.lastSource, t.held, t.newest = promotion.End(s.partition), -1, map[int64]uint64{}, map[uint64]int64{}
	t.lastAgain, t.ids = map[uint64]int64{}, t.mirroredIDs(s.partition)
	log, scans, err := client.OpenToEnd(ctx, s.client, s.Timeout, t.Name, []int32{s.partition})
	if err != nil {
		return err
	}
	log.Committed = true
	p, tail := scans[0], *scans[0]
	tail.End = min(t.cut, p.End)
	const tailOffsets = 1000
	var copiedEnd int64
	err = log.Each(ctx, &tail, max(p.Start, tail.End-tailOffsets), func(r *kgo.Record) {
		copiedEnd = r.Offset + 1
		t.since = time.UnixMilli(min(r.Timestamp.UnixMilli(), time.Now().UnixMilli())).Add(-producerClocks - leaderClocks)
	})
	if err != nil {
		return err
	}
	t.endCompacted = t.Compacted() && copiedEnd < t.cut
	next, afterGap, err := t.firstToRead(ctx, &fetch.Finder{Log: log, Scan: p}, copiedEnd)
	if err != nil {
		return err
	}
	if t.emptied = t.cut > 0 && p.Start >= t.cut; t.emptied && t.Number("retention.ms") >= 0 {
		t.deletedMs = time.Now().UnixMilli() - t.Number("retention.ms")
	}
	return log.Each(ctx, p, next, func(r *kgo.Record) {
		switch ms := r.Timestamp.UnixMilli(); {
		case r.Offset >= t.cut:
		case next == p.Start && p.Start > 0:
			t.deletedMs = ms
		case (afterGap || r.Offset > next) && t.Compacted():
			t.compactedMs = max(t.compactedMs, ms)
		}
		next, afterGap = r.Offset+1, false
		t.note(s, r)
	})
}

// firstToRead returns the first offset from since on, and whether compaction has removed the record before it.
// The last record or marker that the mirror has copied is read in any case, because a search by time may pass over markers.
func (t *copiedTarget) firstToRead(ctx context.Context, f *fetch.Finder, copiedEnd int64) (first int64, afterGap bool, _ error) {
	offsets, err := f.Log.OffsetsSince(ctx, t.since.Add(-leaderClocks))
	if err != nil {
		return 0, false, err
	}
	first = offsets[f.Scan.Partition]
	if copiedEnd > 0 && (first < 0 || first >= copiedEnd) {
		first = copiedEnd - 1
	}
	if !t.Compacted() || first <= f.Scan.Start {
		return first, false, nil
	}
	before, err := f.At(ctx, first-1)
	return first, before == nil, err
}

// mirroredIDs leaves out a topic that this one was restored from, unless a failover may have cut its records short.
// What it got after the restore point was dropped on purpose.
func (t *copiedTarget) mirroredIDs(partition int32) []string {
	ids, failover := []string{t.ID}, int64(math.MaxInt64)
	for _, f := range t.Former {
		if f.Promoted && f.Partial {
			failover = f.End(partition)
		}
		if f.Promoted || f.End(partition) >= failover {
			ids = append(ids, f.ID)
		}
	}
	return ids
}

// note takes only what a leader has delivered for the last delivery. A redrive or an application may write a record again, with its headers.
func (t *copiedTarget) note(s *search, r *kgo.Record) {
	source, repeated := s.sourceOffset(t.TopicIdentity, r), false
	if source >= 0 {
		repeated, t.held[source] = t.held[source] == s.hash(r), s.hash(r)
	}
	switch {
	case r.Attrs.IsControl():
	case source >= 0 && r.Offset < t.cut && !repeated && slices.Contains(s.own.writers, r.ProducerID):
		t.last, t.lastSource = delivery{ms: r.Timestamp.UnixMilli(), hash: s.hash(r)}, source
		t.deletedMs, t.compactedMs = 0, 0
		clear(t.newest)
	case source >= 0 && r.Offset >= t.cut:
		t.lastAgain[maphash.Bytes(s.seed, r.Key)] = source
	case t.Compacted() && r.Offset >= t.cut:
		t.newest[maphash.Bytes(s.seed, r.Key)] = math.MaxInt64
	case t.Compacted():
		t.newest[maphash.Bytes(s.seed, r.Key)] = r.Timestamp.UnixMilli()
	}
}

// lacks is for a delivery after last. It is false if that went to another target, or may have been here.
func (t *copiedTarget) lacks(c storedCheckpoint, r *lostRecord) bool {
	if hash, delivered := t.held[r.due.Offset]; delivered && hash == r.hash {
		return false
	}
	if c.targetID != "" && !slices.Contains(t.ids, c.targetID) || c.ms <= t.deletedMs {
		return false
	}
	_, written := t.newest[r.key]
	return c.ms > t.compactedMs || !written && !t.mayHaveForgotten(c)
}

// mayHaveHad is for a delivery that the target lacks. It tells whether the mirror may have copied it nevertheless.
func (t *copiedTarget) mayHaveHad(c storedCheckpoint) bool {
	return t.emptied || t.endCompacted && t.mayHaveForgotten(c)
}

// mayHaveForgotten tells whether compaction may have removed a tombstone that was written after a delivery.
func (t *copiedTarget) mayHaveForgotten(c storedCheckpoint) bool {
	return c.ms < time.Now().UnixMilli()-t.Number("delete.retention.ms")
}
