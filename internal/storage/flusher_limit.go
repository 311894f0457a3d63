package storage

import (
	"time"

	"ottla/internal/xsync"
)

const (
	// unflushedMax limits the unflushed bytes that producers append to a dir. Otherwise those with
	// acks=1 could fill the memory while the disk does not respond.
	unflushedMax = 64 << 20
	// unflushedShared applies after followers have waited for a longRound. They get one response for
	// each round. With more, leaders run far ahead, and no request is complete on its followers.
	//
	// Rejected: a limit of the bytes that followers lack. One dead follower would stop all topics.
	// Also rejected: less. Each log would have too little for a sync, and the journal halves the rate.
	unflushedShared = 16 << 20
	longRound       = 500 * time.Millisecond
	// sharedTime spans the short rounds between the long ones.
	sharedTime = 5 * time.Second
)

// appended queues a log after an append of bytes. While too many bytes are unflushed, it waits
// until its own are flushed. The caller holds no lock.
func (f *flusher) appended(l *Log, bytes int64) {
	f.mu.Lock()
	f.bytes += bytes
	f.enqueue(l)
	own := f.begun + 1
	f.mu.Unlock()
	xsync.Signal(f.wake)
	if f.serial {
		return // the caller itself does the rounds
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.bytes+f.taken > f.limit && f.done < own && !f.ended && f.dir.failed() == nil {
		f.settled.Wait()
	}
}

// adaptLimit takes a round that is about to end. The caller holds mu.
func (f *flusher) adaptLimit(began, now time.Time) {
	switch {
	case f.fetchers > 0 && now.Sub(began) > longRound:
		f.limit, f.sharedAt = unflushedShared, now
	case now.Sub(f.sharedAt).Abs() >= sharedTime: // the clock may jump back
		f.limit = unflushedMax
	}
}
