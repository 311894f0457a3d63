package inflight

import (
	"slices"
	"time"

	"ottla/internal/facts"
)

var stateNames = map[State]string{Available: "available", Acquired: "acquired", Archiving: "archiving"}

// HeldBack returns how many records wait for an earlier record of their key, and whether the window keeps keys in order.
func (w *Window) HeldBack() (records int64, ordered bool) {
	if w.order == nil {
		return 0, false
	}
	return w.order.records - int64(w.order.firsts.Len()), true
}

// HasKeys reports whether the window knows the key of an unfinished record.
func (w *Window) HasKeys() bool { return w.order != nil && w.order.records > 0 }

// KeyOrder says what waits for which record. logEnd is the offset below which the group may read.
// The result is nil if the window keeps no order.
func (w *Window) KeyOrder(logEnd int64, now time.Duration) *facts.KeyOrder {
	waiting, ordered := w.HeldBack()
	if !ordered {
		return nil
	}
	report := &facts.KeyOrder{Waiting: waiting, Limit: w.keyLimit(), ShortOfMemory: w.Rules.FewKeys, Blockers: []facts.Blocker{}}
	var longest, oldest facts.Blocker
	w.order.firsts.Ascend(w.start, func(_ int64, q *queue) bool {
		b := w.blocker(q, now)
		if b.Behind > longest.Behind {
			longest = b
		}
		if b.Behind > 0 && b.AgeMs > oldest.AgeMs {
			oldest = b
		}
		return true
	})
	_, hasFree := w.firstFree()
	tenth := report.Limit / 10 // NextUnread may leave that much room
	report.LimitReached = w.order.records > report.Limit-tenth && w.order.unread < logEnd && (!hasFree || longest.Behind >= tenth)
	if longest.Behind > 0 {
		report.Blockers = append(report.Blockers, longest)
	}
	if oldest.AgeMs > longest.AgeMs {
		report.Blockers = append(report.Blockers, oldest)
	}
	return report
}

// blocker describes the first record of a queue. It returns the zero value if that record is done.
func (w *Window) blocker(q *queue, now time.Duration) facts.Blocker {
	var r run
	if i := w.find(q.offsets[0]); i < len(w.runs) {
		r = w.runs[i]
	}
	if r.State.done() {
		return facts.Blocker{}
	}
	b := facts.Blocker{Offset: q.offsets[0], Behind: int64(len(q.offsets) - 1), State: stateNames[r.State], Member: r.member, Deliveries: r.Deliveries}
	b.RetriedBy, b.SeveralMembers = w.order.retries[b.Offset].member, w.order.retries[b.Offset].several
	if q.delivered != 0 {
		b.AgeMs = (now - q.delivered).Milliseconds()
	}
	return b
}

// Holders returns the number of members that have a lock.
func (w *Window) Holders() int {
	var members []string
	for i := range w.runs {
		if r := &w.runs[i]; r.State == Acquired {
			members = append(members, r.member)
		}
	}
	slices.Sort(members)
	return len(slices.Compact(members))
}
