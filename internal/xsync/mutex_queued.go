package xsync

import "sync"

// QueuedMutex is a mutual exclusion lock for long waits: it is taken in the order of
// the calls, and virtual time passes meanwhile. It is a channel with capacity for one
// token. The zero value is unlocked. It must not be copied after first use, and belongs
// to the synctest bubble of its first use. Unlocking an unlocked one panics.
type QueuedMutex struct {
	once  sync.Once
	token chan struct{}
}

// Lock waits until the mutex is free and takes it.
func (m *QueuedMutex) Lock() { m.channel() <- struct{}{} }

// Unlock releases the mutex. Any goroutine may call it.
func (m *QueuedMutex) Unlock() {
	select {
	case <-m.channel():
	default:
		panic("xsync: unlock of an unlocked Mutex")
	}
}

// TryLock takes the mutex if it is free and tells whether it did.
func (m *QueuedMutex) TryLock() bool {
	select {
	case m.channel() <- struct{}{}:
		return true
	default:
		return false
	}
}

// channel makes the channel at first use, so that the zero value works. The
// Once is never held during a wait.
func (m *QueuedMutex) channel() chan struct{} {
	m.once.Do(func() { m.token = make(chan struct{}, 1) })
	return m.token
}
