package xsync

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
)

// Ordered is a mutex of type M that checks the order of locks. No production file uses it: the
// simulator's overlay puts it in place of the mutexes in internal/sim/driver/lock_order.go.
//
// A goroutine may wait only for a lock of a higher rank than all that it holds, also for reading. It
// must release its locks itself. Rank 0 is for a lock that another goroutine releases: it never counts
// as held, which hides nothing from the other ranks.
type Ordered[M any, P Place] struct{ mu M }

// Place gives the rank and the name of a lock. It is a type, so that the zero Ordered has a place.
type Place interface {
	Place() (rank int, name string)
}

// The simulator sets these functions before the first use of an Ordered.
var (
	// Local returns a variable that belongs to the calling goroutine.
	Local func() *any
	// Callers fills pcs with the innermost program counters of the stack.
	Callers func(pcs []uintptr)
	// WrongOrder ends the run. A panic would not do, because a connection recovers from it.
	WrongOrder func(message string)
)

// Lock checks the order and takes the mutex.
func (m *Ordered[M, P]) Lock() {
	noteLock(*new(P), true)
	any(&m.mu).(sync.Locker).Lock()
}

// RLock checks the order and takes a sync.RWMutex for reading.
func (m *Ordered[M, P]) RLock() {
	noteLock(*new(P), true)
	any(&m.mu).(*sync.RWMutex).RLock()
}

// TryLock does not wait, so it is allowed in any order. The lock then counts as held.
func (m *Ordered[M, P]) TryLock() bool {
	taken := any(&m.mu).(interface{ TryLock() bool }).TryLock()
	if taken {
		noteLock(*new(P), false)
	}
	return taken
}

// Unlock releases the mutex.
func (m *Ordered[M, P]) Unlock() {
	noteUnlock(*new(P))
	any(&m.mu).(sync.Locker).Unlock()
}

// RUnlock ends an RLock.
func (m *Ordered[M, P]) RUnlock() {
	noteUnlock(*new(P))
	any(&m.mu).(*sync.RWMutex).RUnlock()
}

// heldLock stands for all locks of one name that a goroutine holds. A round of the flusher holds thousands.
type heldLock struct {
	name        string
	rank, count int
	takenAt     stack
}

func heldLocks() *[]heldLock {
	local := Local()
	if *local == nil {
		*local = new([]heldLock)
	}
	return (*local).(*[]heldLock)
}

func noteLock(p Place, waits bool) {
	rank, name := p.Place()
	held := heldLocks()
	for i := range *held {
		if h := &(*held)[i]; waits && h.rank >= rank {
			WrongOrder(fmt.Sprintf("wrong order of locks: %s is taken at %s by a goroutine that holds %s since %s", name, here(), h.name, h.takenAt))
		} else if h.rank == rank && h.name == name {
			h.count++
			return
		}
	}
	if rank > 0 {
		*held = append(*held, heldLock{})
		h := &(*held)[len(*held)-1] // filled in place, because a copy would cost more than the check
		h.name, h.rank, h.count = name, rank, 1
		Callers(h.takenAt[:])
	}
}

func noteUnlock(p Place) {
	rank, name := p.Place()
	held := heldLocks()
	for i := len(*held) - 1; i >= 0; i-- {
		if h := &(*held)[i]; h.name == name {
			h.count--
			if h.count == 0 {
				*held = append((*held)[:i], (*held)[i+1:]...)
			}
			return
		}
	}
	if rank > 0 {
		WrongOrder(fmt.Sprintf("%s is released at %s by a goroutine that did not take it", name, here()))
	}
}

// stack is deep enough to reach the caller of a method of Ordered.
type stack [5]uintptr

func here() (s stack) {
	Callers(s[:])
	return s
}

// String returns the file and line of the first caller outside this package.
func (s stack) String() string {
	frames := runtime.CallersFrames(s[:])
	for {
		if f, more := frames.Next(); !more || !strings.Contains(f.Function, "/xsync.") {
			return fmt.Sprint(f.File, ":", f.Line)
		}
	}
}
