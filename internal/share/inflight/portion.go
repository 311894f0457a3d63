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

// turnInterval is how often a poll goes to the key that has waited longest.
const turnInterval = time.Second

// Portion chooses the records for a fetch that has already taken some in other partitions.
//
// A member acknowledges when it has worked through its poll. So a key with q records that travels
// in polls of n records needs the time of q×n records. All the work, divided among the members,
// needs work/members. A poll is therefore limited to work/(members×q) for each of its keys: a key
// with a long queue travels alone, and keys with one record are divided evenly.
//
// The oldest records come first, so a long queue goes on without a pause once it is behind. A few such
// queues could occupy all members. So once in a turnInterval, the poll begins at the key that has waited longest.
func (w *Window) Portion(members, taken int64, now time.Duration) Portion {
	work := w.freeWork()
	locks := min(w.room().locks, max(1, w.Rules.MaxLocks/(2*members))) // a member that fetches ahead holds two polls
	p := Portion{Most: math.MaxInt64}
	for q, deliveries := range w.free(w.pollStart(now)) {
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

// freeWork returns the number of records in the free queues. It visits only the queues
// that begin inside the window, because all later ones are free.
func (w *Window) freeWork() int64 {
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

// pollStart returns the offset at which the next poll begins.
func (w *Window) pollStart(now time.Duration) int64 {
	if w.order.nextTurn == 0 || now < w.order.nextTurn {
		return w.start
	}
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
	a.lock(r)
	o := w.order
	q, _ := o.firsts.Get(offset)
	o.acquired++
	if q.served = o.acquired; q.delivered == 0 {
		q.delivered = now
	}
	if now >= o.nextTurn {
		o.nextTurn = now + turnInterval
	}
	return true
}
