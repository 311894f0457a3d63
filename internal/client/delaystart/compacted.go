package delaystart

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/delay/header"
)

// targetKeys finds the records whose key has a newer one in a compacted target. Delivering one would
// undo each later change of its key, whether or not the target has had it.
// The methods do nothing for nil, which stands for a target that is not compacted.
type targetKeys struct {
	// assumed is set if the user may not see whether the target is compacted.
	assumed bool
	// forgottenMs is the time before which the target may have dropped tombstones.
	forgottenMs int64
	newest      map[uint64]keyWrite // by the hash of the key
	// next is the offset after the last record. Records up to the time gapMs may be removed.
	next, gapMs int64
	// delivered has, by offset in the delay topic, when the records were due that the target has.
	delivered map[int64]header.Rank
	pending   []pendingKey
}

// keyWrite is a record of the target. source is its offset in the delay topic, or -1.
type keyWrite struct{ ms, source int64 }

// pendingKey is a record of the delay topic that the target does not have.
type pendingKey struct {
	key uint64
	due header.Rank
	// shared is set if another topic may have delivered it.
	shared bool
}

func newTargetKeys(target *client.TopicIdentity) *targetKeys {
	keptMs := target.Number("delete.retention.ms") // with 0 every tombstone may be gone
	return &targetKeys{assumed: target.Unread != nil, forgottenMs: time.Now().UnixMilli() - keptMs, newest: map[uint64]keyWrite{}, delivered: map[int64]header.Rank{}}
}

func (k *targetKeys) noteRecord(r *kgo.Record, key uint64, source int64) {
	if k == nil {
		return
	}
	ms := r.Timestamp.UnixMilli()
	if r.Offset > k.next {
		k.gapMs = max(k.gapMs, ms)
	}
	if k.next = r.Offset + 1; !r.Attrs.IsControl() {
		k.newest[key] = keyWrite{ms, source}
	}
}

// noteEnd counts offsets that are missing at the end, unless no record is recent enough to be read.
func (k *targetKeys) noteEnd(end int64) {
	if k != nil && k.next > 0 && k.next < end {
		k.gapMs = time.Now().UnixMilli()
	}
}

func (k *targetKeys) noteDelivered(due header.Rank) {
	if k != nil {
		k.delivered[due.Offset] = due
	}
}

// notePending leaves out a record whose key the target has not had.
func (k *targetKeys) notePending(p pendingKey) {
	if k == nil {
		return
	}
	if _, written := k.newest[p.key]; written || p.due.Ms <= k.gapMs {
		k.pending = append(k.pending, p)
	}
}

// keyDoubts counts the records of which it is not known whether they were delivered.
type keyDoubts struct {
	// skipped have a newer record of their key. Of the keys of revived the target has no trace.
	skipped, revived int64
	// unchecked would be one of these or replaced, if the target is compacted.
	unchecked int64
	// overtaken would be skipped then. They stop nothing, because no gap suggests a compaction.
	overtaken int64
}

// replaced returns the offsets of the pending records whose key has a newer record.
func (k *targetKeys) replaced(own *delayLog, doubts *keyDoubts) (offsets []int64) {
	if k == nil {
		return nil
	}
	for _, p := range k.pending {
		newest, written := k.newest[p.key]
		due, delivered := k.delivered[newest.source]
		// The name in a header can also be that of a topic which was created again, and has other records at these offsets.
		ours := written && newest.source >= 0 && (delivered || newest.ms <= own.since.UnixMilli())
		followed := written && delivered && p.due.Less(due)
		older, forgotten := written && newest.ms >= p.due.Ms, !written && p.due.Ms < k.forgottenMs
		switch {
		case followed && !k.assumed && p.due.Ms <= k.gapMs: // compaction has removed its delivery
			offsets = append(offsets, p.due.Offset)
		case !followed && (ours || !p.shared): // an earlier record was late, or nobody can have delivered this one
		case k.assumed && (followed || older) && p.due.Ms > k.gapMs:
			doubts.overtaken++
		case k.assumed && (followed || older || forgotten):
			doubts.unchecked++
		case followed || older:
			offsets = append(offsets, p.due.Offset)
			doubts.skipped++
		case forgotten:
			doubts.revived++
		}
	}
	return offsets
}

func (d keyDoubts) warnings(t *client.Topic) (all client.Warnings) {
	if d.skipped > 0 {
		w := client.Warning{Code: client.PendingDeleted, Topic: t.Name, Records: d.skipped, Unknown: true}
		all = append(all, w.Saying("%s skips %s whose key has a newer record in the compacted topic %s, which may never have had them",
			t.Name, client.CountOf(d.skipped, "overdue record"), t.DelayTarget()))
	}
	if d.revived > 0 {
		w := client.Warning{Code: client.ValuesReverted, Topic: t.DelayTarget(), Records: d.revived, Unknown: true}
		all = append(all, w.Saying("%s gets %s of %s whose key it may have had and deleted, longer ago than its delete.retention.ms",
			t.DelayTarget(), client.CountOf(d.revived, "overdue record"), t.Name))
	}
	if d.overtaken > 0 {
		w := client.Warning{Code: client.ValuesReverted, Topic: t.DelayTarget(), Records: d.overtaken, Unknown: true}
		all = append(all, w.Saying("%s gets %s of %s whose key has a newer record there. If it is compacted, you need DescribeConfigs on it to skip those",
			t.DelayTarget(), client.CountOf(d.overtaken, "overdue record"), t.Name))
	}
	return all
}
