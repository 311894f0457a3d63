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
func (w *Window) Next() (int64, bool) { return w.nextFrom(w.start) }

func (w *Window) nextFrom(offset int64) (int64, bool) {
	for i := w.find(offset); i < len(w.runs); i++ {
		if w.runs[i].State == Available {
			return max(offset, w.runs[i].First), true
		}
	}
	next := max(offset, w.end)
	return next, next-w.start < w.Rules.MaxLocks
}

// Acquisition is what one fetch takes from one window. The caller sets the
// first five fields and passes it to Acquire with each record batch of the log,
// from Next on, until Done.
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
	// Done says that no further record batch is taken.
	Done bool

	// end, if not 0, is the offset after a portion of suspects. Nothing else is taken with them.
	end int64
}

// Acquire locks available offsets of the record batch from first to last. It
// reports whether it locked any: then the batch must be sent.
func (w *Window) Acquire(a *Acquisition, first, last int64) bool {
	before := a.Records
	for from := max(first, w.start); !a.Done; {
		next, ok := w.nextFrom(from)
		if a.Done = !ok; a.Done || next > last {
			break
		}
		from = w.acquireRun(a, next, last, last-first+1)
	}
	a.Done = a.Done || a.Records >= a.MaxRecords
	w.settle()
	return a.Records > before
}

// acquireRun locks offsets from first on that have the same delivery count, and
// returns the offset after them. size is that of their record batch.
func (w *Window) acquireRun(a *Acquisition, first, last, size int64) int64 {
	if a.Done = a.end > 0 && first >= a.end; a.Done {
		return first
	}
	found := Batch{Last: w.start + w.Rules.MaxLocks - 1}
	if first < w.end {
		found = w.runs[w.find(first)].Batch
	} else if !a.Exact {
		found.Last += overshoot
	}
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
	w.extend(last + 1)
	r := &w.cut(first, last)[0]
	r.State, r.Deliveries, r.member, r.deadline = Acquired, r.Deliveries+1, a.Member, a.Deadline
	a.add(r.Batch)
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

func (a *Acquisition) add(b Batch) {
	a.Records += b.Len()
	if n := len(a.Ranges); n > 0 && !a.Exact && a.Ranges[n-1].Len() >= a.BatchSize {
		a.Ranges = append(a.Ranges, b)
		return
	}
	a.Ranges = appendBatch(a.Ranges, b)
}
