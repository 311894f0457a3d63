package inflight

import (
	"time"

	"ottla/internal/xsync"
)

// With a backoff, or an order of keys, the start offset may wait for a long time. So such a
// window is sparse. It is not bounded by its length, but by its unfinished records:
//
//  1. Rules.MaxLocks bounds the records that are Acquired or Archiving.
//  2. Ten times as many may be unfinished, and at most maxUnfinished.
//  3. All done records between two unfinished ones are one run.
//
// So there are at most 2 × maxUnfinished runs, and as many stored batches.
const maxUnfinished = 20_000

func (w *Window) sparse() bool { return w.Rules.Backoff > 0 || w.order != nil }

func (w *Window) unfinishedLimit() int64 { return min(10*w.Rules.MaxLocks, maxUnfinished) }

// backoff returns the wait after so many deliveries.
func (w *Window) backoff(deliveries int16) time.Duration {
	return xsync.Backoff{First: w.Rules.Backoff, Max: w.Rules.MaxBackoff}.Pause(int(deliveries) - 1)
}

func (r *run) acquirable() bool { return r.State == Available && r.deadline == 0 }

// Waiting returns the number of records whose backoff has not ended.
func (w *Window) Waiting() (n int64) {
	for i := range w.runs {
		if r := &w.runs[i]; r.State == Available && r.deadline != 0 {
			n += r.Len()
		}
	}
	return n
}

// room is how many more records a sparse window may lock, and how many
// of them may be after its end.
type room struct{ locks, fresh int64 }

func (w *Window) room() (left room) {
	if !w.sparse() {
		return left
	}
	left = room{w.Rules.MaxLocks, w.unfinishedLimit()}
	for i := range w.runs {
		switch r := &w.runs[i]; r.State {
		case Available:
			left.fresh -= r.Len()
		case Acquired, Archiving:
			left.locks, left.fresh = left.locks-r.Len(), left.fresh-r.Len()
		}
	}
	return left
}

// joinDone extends a done run by the next, and forgets how each record ended. The
// result wins over both in Merge, so the stored batches join, too.
func (w *Window) joinDone(r *run, next Batch) {
	r.Last, r.Deliveries = next.Last, max(r.Deliveries, next.Deliveries)
	w.move(r, max(r.State, next.State))
}

// farApart reports whether a second read of the log costs less than reading all
// that lies between two offsets. A window that is not sparse is short anyway.
func (w *Window) farApart(x, y int64) bool { return w.sparse() && y-x > 1000 }
