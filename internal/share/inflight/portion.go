package inflight

import (
	"math"
	"time"
)

// Portion is what one fetch takes from a window that is ordered by key.
type Portion struct {
	Offsets []int64
	// Most is how many records the whole fetch may have if it takes these.
	Most int64
}

// PollsPerTurn says that one poll in so many goes to the keys that have waited longest.
const PollsPerTurn = 8

// Portion chooses the records for a fetch that has already taken some in other partitions. work is the
// sum of FreeWork over all partitions of the fetch, or 0 if this is the only one.
//
// A member acknowledges when it has worked through its poll. So a key with q records that travels
// in polls of n records needs the time of q×n records. All the work, divided among the members,
// needs work/members. A poll is therefore limited to work/(members×q) for each of its keys: a key
// with a long queue travels alone, and keys with one record are divided evenly.
//
// The oldest records come first, so a long queue goes on without a pause once it is behind. A few such
// queues could occupy all members. So one poll in PollsPerTurn begins at the key that has waited longest
// instead. It is no larger than the poll that it replaces, so it takes the same share at any pace.
func (w *Window) Portion(members, taken, work int64) Portion {
	work = max(work, w.FreeWork())
	p := w.portionFrom(w.start, members, taken, work, math.MaxInt64)
	if w.order.polls%PollsPerTurn != PollsPerTurn-1 || len(p.Offsets) == 0 {
		return p
	}
	return w.portionFrom(w.longestWaiting(), members, taken, work, p.Most)
}

func (w *Window) portionFrom(from, members, taken, work, most int64) Portion {
	locks := min(w.room().locks, max(1, w.Rules.MaxLocks/(2*members))) // a member that fetches ahead holds two polls
	p := Portion{Most: most}
	for q, deliveries := range w.free(from) {
		n, offset := int64(len(p.Offsets)), q.offsets[0]
		if n >= locks || n > 0 && w.farApart(p.Offsets[n-1], offset) {
			break
		}
		if p.Most = min(p.Most, (work-1)/(members*int64(len(q.offsets)))+1); deliveries >= w.suspectFrom() {
			p.Most = 1 // it may crash its consumer, and must not make others fail
		}
		if taken+n >= p.Most {
			return Portion{p.Offsets, taken + n}
		}
		p.Offsets = append(p.Offsets, offset)
	}
	return p
}

// OldestQueue returns the number of records of the key that has the oldest free record, 0 if no key is free.
func (w *Window) OldestQueue() int64 {
	if w.order != nil {
		for q := range w.free(w.start) {
			return int64(len(q.offsets))
		}
	}
	return 0
}

// FreeWork returns the number of records in the free queues. It visits only the queues
// that begin inside the window, because all later ones are free.
func (w *Window) FreeWork() int64 {
	if w.order == nil {
		return 0
	}
	work, runs := w.order.records, w.runs
	w.order.firsts.Scan(func(offset int64, q *queue) bool {
		for len(runs) > 0 && runs[0].Last < offset {
			runs = runs[1:]
		}
		if offset < w.start || len(runs) > 0 && !runs[0].acquirable() {
			work -= int64(len(q.offsets))
		}
		return offset < w.end
	})
	return work
}

// longestWaiting returns the first offset of the free key whose last delivery is longest ago.
func (w *Window) longestWaiting() int64 {
	from, served := w.start, uint64(math.MaxUint64)
	for q := range w.free(w.start) {
		if q.served < served {
			from, served = q.offsets[0], q.served
		}
	}
	return from
}

// AcquireRecord locks an offset that Portion has just returned. It reports false if the record has
// failed instead, because the delivery limit was lowered. The next acknowledgement joins the runs.
func (w *Window) AcquireRecord(a *Acquisition, offset int64, now time.Duration) bool {
	w.extend(offset + 1)
	r := &w.cut(offset, offset)[0]
	if r.Deliveries >= w.Rules.DeliveryLimit {
		w.fail(r, Exhausted)
		w.settle(offset)
		return false
	}
	o := w.order
	if a.Records == 0 {
		o.polls++
	}
	a.lock(r)
	if r.Deliveries > 1 {
		o.noteRetry(offset, a.Member)
	}
	q, _ := o.firsts.Get(offset)
	o.acquired++
	if q.served = o.acquired; q.delivered == 0 {
		q.delivered = now
	}
	return true
}
