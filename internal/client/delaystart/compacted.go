package delaystart

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/delay/header"
)

// targetKeys finds the records whose key has a newer one in a compacted target. Delivering one would
// undo each later change of its key, whether or not the target has had it.
//
// For example, price=10 is delivered at 9:00, an application writes price=12 at 9:30, and compaction removes
// the delivery. A copy of the delay topic from 8:00 still has price=10 as pending, and must skip it.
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
	ms := r.Timestamp.UnixMilli()
	if r.Offset > k.next {
		k.gapMs = max(k.gapMs, ms)
	}
	if k.next = r.Offset + 1; !r.Attrs.IsControl() {
		k.newest[key] = keyWrite{ms, source}
	}
}

// notePending leaves out a record whose key the target has not had.
func (k *targetKeys) notePending(p pendingKey) {
	if _, written := k.newest[p.key]; written || p.due.Ms <= k.gapMs {
		k.pending = append(k.pending, p)
	}
}

// factsOf needs all of delivered. The delay topic has its last checkpoint from checkpointMs.
func (k *targetKeys) factsOf(p pendingKey, checkpointMs int64) keyFacts {
	f := keyFacts{assumed: k.assumed, shared: p.shared, inGap: p.due.Ms <= k.gapMs}
	newest, written := k.newest[p.key]
	if !written {
		f.forgotten = p.due.Ms < k.forgottenMs
		return f
	}
	due, delivered := k.delivered[newest.source]
	// The name in a header can also belong to a topic which was created again, and has other records at these offsets.
	f.ours = newest.source >= 0 && (delivered || newest.ms <= checkpointMs)
	f.followed, f.newer = delivered && p.due.Less(due), newest.ms >= p.due.Ms
	return f
}
