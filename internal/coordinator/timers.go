package coordinator

import (
	"cmp"
	"container/heap"
	"iter"
	"maps"
	"time"
)

// Timers holds a machine's deadlines by key. It is a heap, so operations are O(log n)
// in the number of sessions. Timers are soft state and have no clock: the caller
// passes Moment.Mono to Due.
type Timers[K comparable] struct {
	entries timerHeap[K]
	byKey   map[K]*timer[K]
	set     uint64
}

type timer[K comparable] struct {
	key      K
	deadline time.Duration
	order    uint64 // equal deadlines fire in the order they were set
	at       int
}

// Set starts or resets the timer for a key.
func (t *Timers[K]) Set(key K, deadline time.Duration) {
	if t.byKey == nil {
		t.byKey = map[K]*timer[K]{}
	}
	t.set++
	if e := t.byKey[key]; e != nil {
		e.deadline, e.order = deadline, t.set
		heap.Fix(&t.entries, e.at)
		return
	}
	e := &timer[K]{key: key, deadline: deadline, order: t.set}
	t.byKey[key] = e
	heap.Push(&t.entries, e)
}

// Cancel ends a timer, if there is one.
func (t *Timers[K]) Cancel(key K) {
	if e := t.byKey[key]; e != nil {
		delete(t.byKey, key)
		heap.Remove(&t.entries, e.at)
	}
}

// Keys iterates over the timers that are set, in no order.
func (t *Timers[K]) Keys() iter.Seq[K] { return maps.Keys(t.byKey) }

// Deadline returns a timer's deadline, or false if it is not set.
func (t *Timers[K]) Deadline(key K) (time.Duration, bool) {
	e := t.byKey[key]
	if e == nil {
		return 0, false
	}
	return e.deadline, true
}

// Next is the earliest deadline; false when there is none.
func (t *Timers[K]) Next() (time.Duration, bool) {
	if len(t.entries) == 0 {
		return 0, false
	}
	return t.entries[0].deadline, true
}

// Due removes and returns the earliest timer that is due at now, or false if there is
// none.
func (t *Timers[K]) Due(now time.Duration) (key K, ok bool) {
	if len(t.entries) == 0 || t.entries[0].deadline > now {
		return key, false
	}
	key = t.entries[0].key
	t.Cancel(key)
	return key, true
}

// timerHeap orders timers by deadline, for container/heap.
type timerHeap[K comparable] []*timer[K]

func (h timerHeap[K]) Len() int { return len(h) }

func (h timerHeap[K]) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].deadline, h[j].deadline), cmp.Compare(h[i].order, h[j].order)) < 0
}

func (h timerHeap[K]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].at, h[j].at = i, j
}

func (h *timerHeap[K]) Push(x any) {
	e := x.(*timer[K]) //nolint:forcetypeassert // only Set calls heap.Push
	e.at = len(*h)
	*h = append(*h, e)
}

func (h *timerHeap[K]) Pop() any {
	old := *h
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return e
}
