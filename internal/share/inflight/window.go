// Package inflight holds the in-flight records of one share partition
// (KIP-932): which member holds which record until when, and how often each was
// delivered. It is pure: no clock, no lock, no I/O.
//
// Start reading at Window. acquire.go gives records out, acknowledge.go takes
// them back, backoff.go lets them wait, order.go and portion.go keep each key in
// order, pace.go sizes the polls for that, and batch.go has the form in which
// records are stored.
package inflight

import (
	"math"
	"slices"
	"sort"
	"time"

	"ottla/internal/protocol"
)

// Rules are the configs of a group that a Window follows.
type Rules struct {
	// DeliveryLimit is how often a record is delivered at most.
	DeliveryLimit int16
	// MaxLocks is the size of the window from which it takes no new records.
	MaxLocks int64
	// DeadLetters says that a record that failed is Archiving until its dead
	// letter is written (KIP-1191).
	DeadLetters bool
	// Backoff is the wait after a record's first delivery, 0 for none. It doubles
	// with each delivery, up to MaxBackoff.
	Backoff, MaxBackoff time.Duration
	// FewKeys makes a window that is ordered by key read only a few records ahead, to save memory.
	FewKeys bool
}

// Window is the state of the offsets from the start offset of a share partition
// to the highest offset that was delivered. All records before it are done. All
// records after it are available and were never delivered.
//
//  1. An Acquisition locks available records for a member and counts a delivery.
//  2. The member accepts, releases or rejects each. A lock that expires, or
//     whose session ends, is a release.
//  3. A released record is available again, after its backoff. At the delivery
//     limit it has failed, like a rejected one.
//  4. The start offset moves over the records that are done.
//  5. Changes returns what the share coordinator does not know yet. Locks and
//     backoffs are never stored.
//
// Neighbours in the same state are one run. So a fetch of 500 records and its
// acknowledgement cost as much as those of one record.
//
// Rejected: Kafka's transitions that are undone when their write fails. A write
// that timed out may be committed all the same, so the undo guarantees nothing.
// Here the state only moves forward, and a failed write is repeated.
type Window struct {
	// Rules may be changed between calls.
	Rules Rules

	dropped Dropped

	start, end int64
	runs       []run  // ascending, without holes from start to end-1
	changed    bool   // since the last call of Changes
	order      *order // nil unless the window is ordered by key
}

// run is a range of offsets in the same state.
type run struct {
	Batch
	member   string        // who holds it, if Acquired
	deadline time.Duration // of the lock if Acquired, of the backoff if Available; otherwise 0
	suspects int32         // how many records failed together with these; see portion
	cause    Cause         // if Archiving
	unsaved  bool
}

func (r *run) joins(next *run) bool {
	return r.continuedBy(next.Batch) && r.deadline == next.deadline && r.member == next.member &&
		r.cause == next.cause && r.suspects == next.suspects
}

// New returns the window of a stored state. batches are a result of Merge for
// this start offset. Offsets between them were delivered and never
// acknowledged: they are available (KAFKA-18494).
func New(rules Rules, start int64, batches []Batch) *Window {
	w := &Window{Rules: rules, start: start, end: start}
	for _, b := range batches {
		w.extend(b.First)
		if b.State != Archiving && !b.State.done() {
			b.State = Available
		}
		w.runs, w.end = append(w.runs, run{Batch: b}), b.Last+1
	}
	w.settle(start)
	return w
}

// Start returns the start offset: the lowest offset that is not done.
func (w *Window) Start() int64 { return w.start }

// Bytes returns about how much memory the window takes.
func (w *Window) Bytes() int64 { return int64(cap(w.runs))*runBytes + w.order.bytes() }

const runBytes = 56

// Count returns the number of offsets of the window that are in a state.
func (w *Window) Count(s State) (n int64) {
	for i := range w.runs {
		if w.runs[i].State == s {
			n += w.runs[i].Len()
		}
	}
	return n
}

// InFlight counts the records that were delivered and are not done, in the order of
// their first offsets.
func (w *Window) InFlight() (list []protocol.InFlight) {
	index := map[protocol.InFlight]int{}
	for _, r := range w.runs {
		if r.State.done() || r.Deliveries == 0 {
			continue
		}
		f := protocol.InFlight{State: int8(r.State), Deliveries: r.Deliveries, Member: r.member}
		i, listed := index[f]
		if !listed {
			i, index[f] = len(list), len(list)
			f.First = r.First
			list = append(list, f)
		}
		list[i].Last, list[i].Records = r.Last, list[i].Records+r.Len()
	}
	return list
}

// Held returns the number of records that are locked for a member.
func (w *Window) Held(member string) (n int64) {
	for i := range w.runs {
		if r := &w.runs[i]; r.heldBy(member) {
			n += r.Len()
		}
	}
	return n
}

func (r *run) heldBy(member string) bool { return r.State == Acquired && r.member == member }

// Skip archives the available offsets from first to last. They have no record
// to deliver: retention or compaction removed it, or its transaction was
// aborted. Locks in the range stay.
func (w *Window) Skip(first, last int64) {
	w.order.skip(first, last)
	if last < max(first, w.start) {
		return
	}
	if i := w.find(first); i < len(w.runs) && w.runs[i].Last >= last && w.runs[i].State.done() {
		return // fetches pass the same offsets again while an earlier record is unfinished
	}
	w.extend(last + 1)
	w.archive(first, last, Available)
}

// Cause says why a record failed.
type Cause int8

// The causes.
const (
	Unknown   Cause = iota // the record failed before its state was loaded; Kafka's records have no field for a cause
	Rejected               // by a member
	Exhausted              // it reached the delivery limit
	Outdated               // it is older than the group's time to live
)

// Failure is a range of offsets that are Archiving for the same cause.
type Failure struct {
	Batch
	Cause Cause
}

// NextDeadLetters returns the first n ranges that are Archiving, as far as they
// are worth one read of the log.
func (w *Window) NextDeadLetters(n int) (letters []Failure) {
	for i := range w.runs {
		r := &w.runs[i]
		if r.State != Archiving {
			continue
		}
		if len(letters) == n || len(letters) > 0 && w.farApart(letters[len(letters)-1].Last, r.First) {
			break
		}
		letters = append(letters, Failure{r.Batch, r.cause})
	}
	return letters
}

// DeadLettersWritten archives the offsets from first to last that are Archiving.
func (w *Window) DeadLettersWritten(first, last int64) { w.archive(first, last, Archiving) }

func (w *Window) archive(first, last int64, from State) {
	runs := w.cut(first, last)
	for i := range runs {
		if runs[i].State == from {
			w.move(&runs[i], Archived)
		}
	}
	w.settle(first)
}

// Changed reports whether Changes has something new.
func (w *Window) Changed() bool { return w.changed }

// Changes returns the update for the share coordinator, and counts it as
// stored. complete is the number of offsets after the start offset that are
// done (KIP-1226).
func (w *Window) Changes() (start int64, complete int32, batches []Batch) {
	for i := range w.runs {
		r := &w.runs[i]
		b := r.Batch
		if b.State == Acquired {
			b.State, b.Deliveries = Available, b.Deliveries-1
		}
		if r.unsaved && (b.State != Available || b.Deliveries > 0) {
			batches = appendBatch(batches, b)
		}
		r.unsaved = false
	}
	w.changed = false
	return w.start, int32(min(w.Count(Acknowledged)+w.Count(Archived), math.MaxInt32)), batches
}

// Unsaved makes the next Changes return the whole state. Call it when an update
// may be lost.
func (w *Window) Unsaved() {
	for i := range w.runs {
		w.runs[i].unsaved = true
	}
	w.changed = true
}

// move gives a run a state that is stored.
func (w *Window) move(r *run, to State) {
	r.State, r.member, r.deadline, r.cause = to, "", 0, Unknown
	r.unsaved, w.changed = true, true
	if to != Available {
		r.suspects = 0
	}
}

// extend adds available offsets below end.
func (w *Window) extend(end int64) {
	if end > w.end {
		w.runs, w.end = append(w.runs, run{Batch: Batch{First: w.end, Last: end - 1}}), end
	}
}

// find returns the index of the first run that ends at or after an offset.
func (w *Window) find(offset int64) int {
	return sort.Search(len(w.runs), func(i int) bool { return w.runs[i].Last >= offset })
}

// split makes a run begin at an offset, and returns its index.
func (w *Window) split(offset int64) int {
	i := w.find(offset)
	if i == len(w.runs) || w.runs[i].First >= offset {
		return i
	}
	w.runs = slices.Insert(w.runs, i, w.runs[i])
	w.runs[i].Last, w.runs[i+1].First = offset-1, offset
	return i + 1
}

// cut returns the runs of exactly the window's offsets from first to last.
func (w *Window) cut(first, last int64) []run {
	from := w.split(first)
	to := w.split(last + 1)
	return w.runs[from:to]
}

// settle moves the start offset and joins equal neighbours. No run before the
// offset from has changed.
func (w *Window) settle(from int64) {
	n := max(0, w.find(from)-1)
	for _, r := range w.runs[n:] {
		switch {
		case n == 0 && r.State.done():
			w.start = r.Last + 1
		case n > 0 && w.runs[n-1].joins(&r):
			w.runs[n-1].Last = r.Last
			w.runs[n-1].unsaved = w.runs[n-1].unsaved || r.unsaved
		case n > 0 && w.sparse() && r.State.done() && w.runs[n-1].State.done():
			w.joinDone(&w.runs[n-1], r.Batch)
		default:
			w.runs[n] = r
			n++
		}
	}
	clear(w.runs[n:])
	if w.runs = w.runs[:n]; cap(w.runs) > 4*n+spareRuns {
		w.runs = append([]run(nil), w.runs...)
	}
}

// spareRuns is the capacity that an empty window may keep.
const spareRuns = 32
