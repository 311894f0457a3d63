package inflight

import (
	"math"
	"time"
)

// overshoot is how far a large record batch may take a window beyond
// Rules.MaxLocks. It bounds the memory of a window and the size of its snapshot.
const overshoot = 10_000

// Next returns the lowest offset that can be acquired. It returns false if the
// window is full and has no available record.
func (w *Window) Next() (int64, bool) {
	if w.order != nil {
		offset, found := w.firstFree()
		return offset, found && w.room().locks > 0
	}
	return w.nextFrom(w.start, w.room())
}

func (w *Window) nextFrom(offset int64, left room) (int64, bool) {
	if w.sparse() && left.locks <= 0 {
		return offset, false
	}
	for i := w.find(offset); i < len(w.runs); i++ {
		if w.runs[i].acquirable() {
			return max(offset, w.runs[i].First), true
		}
	}
	next := max(offset, w.end)
	if w.sparse() {
		return next, left.fresh > 0
	}
	return next, next-w.start < w.Rules.MaxLocks
}

// Acquisition is what one fetch takes from one window. The caller sets the
// first five fields and passes it to Acquire or Outdate with each record batch of the log,
// from Next on, until Done. A window that is ordered by key has Portion and AcquireRecord
// in the place of Acquire.
type Acquisition struct {
	Member string
	// Deadline is when the locks expire.
	Deadline time.Duration
	// MaxRecords is at least 1. The last record batch is taken whole, unless Exact
	// is set (KIP-1206).
	MaxRecords int64
	Exact      bool
	// BatchSize is the length from which a range of Ranges is not extended.
	BatchSize int64

	// Ranges are the acquired offsets, ascending. Records is their number.
	Ranges  []Batch
	Records int64
	// Outdated is the number of offsets that Outdate has failed.
	Outdated int64
	// Done says that no further record batch is taken.
	Done bool

	// end, if not 0, is the offset after a portion of suspects. Nothing else is taken with them.
	end int64
	// left is valid once begun is set.
	left  room
	begun bool
}

// Acquire locks available offsets of the record batch from first to last. It
// reports whether it locked any: then the batch must be sent.
func (w *Window) Acquire(a *Acquisition, first, last int64) bool {
	before := a.Records
	w.take(a, first, last, func(from int64) int64 { return w.acquireRun(a, from, last, last-first+1) })
	return a.Records > before
}

// Outdate fails the offsets of a record batch that is too old to be delivered. Locks
// and backoffs stay. The window limits it like Acquire, because dead letters may wait.
func (w *Window) Outdate(a *Acquisition, first, last int64) {
	w.take(a, first, last, func(from int64) int64 {
		r := w.claim(a, from, min(last, w.reach(a, from).Last))
		w.fail(r, Outdated)
		a.Outdated += r.Len()
		return r.Last + 1
	})
}

// take calls each with the next acquirable offset up to last, until there is none.
// each returns the offset to go on from.
func (w *Window) take(a *Acquisition, first, last int64, each func(from int64) int64) {
	if !a.begun {
		a.left, a.begun = w.room(), true
	}
	first = max(first, w.start)
	from := first
	for !a.Done {
		next, ok := w.nextFrom(from, a.left)
		if a.Done = !ok || w.farApart(last, next); a.Done || next > last {
			break
		}
		from = each(next)
	}
	if a.Done = a.Done || a.Records >= a.MaxRecords; from > first {
		w.settle(first)
	}
}

// reach returns the delivery count of an acquirable offset, and up to which offset
// the window lets a take records with that count.
func (w *Window) reach(a *Acquisition, first int64) Batch {
	if first < w.end {
		found := w.runs[w.find(first)].Batch
		if w.sparse() {
			found.Last = min(found.Last, first+a.left.locks-1)
		}
		return found
	}
	beyond := int64(overshoot)
	if a.Exact {
		beyond = 0
	}
	if w.sparse() {
		return Batch{Last: first + min(a.left.locks+beyond, a.left.fresh) - 1}
	}
	return Batch{Last: w.start + w.Rules.MaxLocks + beyond - 1}
}

// claim returns the run of offsets within reach, and takes them from the room that is left.
func (w *Window) claim(a *Acquisition, first, last int64) *run {
	a.left.locks -= last - first + 1
	a.left.fresh -= max(0, last+1-w.end)
	w.extend(last + 1)
	return &w.cut(first, last)[0]
}

// acquireRun locks offsets from first on that have the same delivery count, and
// returns the offset after them. size is that of their record batch.
func (w *Window) acquireRun(a *Acquisition, first, last, size int64) int64 {
	if a.Done = a.end > 0 && first >= a.end; a.Done {
		return first
	}
	found := w.reach(a, first)
	last = min(last, found.Last)
	if found.Deliveries >= w.Rules.DeliveryLimit { // the limit was lowered
		w.fail(&w.cut(first, last)[0], Exhausted)
		return last + 1
	}
	if a.end == 0 && found.Deliveries >= w.suspectFrom() {
		if a.Done = a.Records > 0; a.Done {
			return first
		}
		a.end = min(first+w.portion(&w.runs[w.find(first)], size, a.BatchSize), found.Last+1)
	}
	if a.end > 0 && last >= a.end-1 {
		last, a.Done = a.end-1, true
	}
	if end := first + a.MaxRecords - a.Records - 1; a.Exact && last >= end {
		last, a.Done = end, true
	}
	a.lock(w.claim(a, first, last))
	return last + 1
}

// suspectFrom returns the number of failed deliveries from which a record may be
// what crashes its consumers.
func (w *Window) suspectFrom() int16 { return max(2, (w.Rules.DeliveryLimit+1)/2) }

// portion returns how many suspects of a run are delivered together. Each delivery is
// half as large, and the last has a single record: its neighbours do not fail with it
// (KAFKA-17541). The halving begins with the range that failed together, which has
// whole record batches and is not extended beyond rangeSize.
func (w *Window) portion(r *run, recordBatch, rangeSize int64) int64 {
	if r.Deliveries == w.Rules.DeliveryLimit-1 {
		return 1
	}
	if r.suspects == 0 {
		r.suspects = int32(min(max(recordBatch, min(r.Len(), rangeSize)), math.MaxInt32))
	}
	return max(1, int64(r.suspects)>>(r.Deliveries-w.suspectFrom()+1))
}

// lock gives a run to the member, and counts the delivery.
func (a *Acquisition) lock(r *run) {
	r.State, r.Deliveries, r.member, r.deadline = Acquired, r.Deliveries+1, a.Member, a.Deadline
	a.Records += r.Len()
	if n := len(a.Ranges); n > 0 && !a.Exact && a.Ranges[n-1].Len() >= a.BatchSize {
		a.Ranges = append(a.Ranges, r.Batch)
		return
	}
	a.Ranges = appendBatch(a.Ranges, r.Batch)
}
