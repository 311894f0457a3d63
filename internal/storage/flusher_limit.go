package storage

import (
	"slices"
	"time"
)

// The limits on bytes are for a small cloud volume. They grow with the speed of the disk, so each stands for a time.
const (
	// unflushedMax limits the unflushed bytes that producers append to a dir. Otherwise those with
	// acks=1 could fill the memory while the disk does not respond.
	unflushedMax = 64 << 20
	// unflushedShared is the lower limit that applies after a fetcher has waited for a long round. A
	// fetcher gets only one response for each round. With a higher limit, the partitions that this node
	// leads would take most of the disk, and the partitions that it follows would hold up their
	// producers.
	//
	// Rejected: a limit on the bytes that followers lack. One dead follower would stop all topics. Also
	// rejected: a still lower limit. Each log would have too little for a sync, so rounds would use the
	// journal, which halves the rate.
	unflushedShared = 16 << 20
	// unflushedAhead is the most that a dir may then have unflushed while a fetcher goes on without waiting. The
	// disk is the limit, so an earlier fetch would gain nothing. At other times the fetcher goes on up to
	// unflushedMax, so that the other replicas can commit through a pause of this disk.
	unflushedAhead = 4 << 20
	// longRound is the duration above which a round counts as long.
	longRound = 500 * time.Millisecond
	// sharedTime is how long unflushedShared applies after a long round. It outlasts the short rounds
	// between two long ones.
	sharedTime = 5 * time.Second
	// speedStep is the factor by which the limits may grow with each round.
	speedStep = 1.01
)

// appended queues a log after an append of bytes. While too many bytes are unflushed, it waits
// until its own are flushed. The caller holds no lock.
func (f *flusher) appended(l *Log, bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.enqueue(l, bytes)
	if f.serial {
		return // the caller itself does the rounds
	}
	for own := f.begun + 1; f.unflushed > f.scaled(f.limit) && l.inFlusher.flushedIn < own && f.works(); {
		f.settled.Wait()
	}
}

// Fetched is a log that has got so many bytes from a fetcher.
type Fetched struct {
	Log   *Log
	Bytes int64
}

// FlushAhead is FlushFetched without the wait. It does nothing and returns false if the dir would have too
// many unflushed bytes. The caller must then use FlushFetched. FlushAhead may change the list.
func FlushAhead(list []Fetched) bool {
	if list = slices.DeleteFunc(list, func(x Fetched) bool { return !x.Log.needsFlush() }); len(list) == 0 {
		return true
	}
	var bytes int64
	for _, x := range list {
		bytes += x.Bytes
	}
	f := list[0].Log.dir.flusher
	f.mu.Lock()
	defer f.mu.Unlock()
	limit := f.limit
	if limit == unflushedShared {
		limit = unflushedAhead
	}
	if f.unflushed+bytes > f.scaled(limit) {
		return false
	}
	for _, x := range list {
		f.enqueue(x.Log, x.Bytes)
	}
	return true
}

// scaled returns a limit for this disk. The caller holds mu.
func (f *flusher) scaled(limit int64) int64 { return int64(float64(limit) * max(f.speed, 1)) }

// adaptLimit chooses the limit on unflushed bytes, at the end of a round, by its duration. The
// caller holds mu.
func (f *flusher) adaptLimit(began, now time.Time) {
	f.speed = min(max(f.speed, 1)*speedStep, f.dir.disk.Speed())
	if now.Sub(began) > longRound {
		f.speed = 1 // the disk is overloaded, or has become slower. Without writes to the journal its budget does not notice.
	}
	switch {
	case f.fetchers > 0 && now.Sub(began) > longRound:
		f.limit, f.sharedAt = unflushedShared, now
	case now.Sub(f.sharedAt).Abs() >= sharedTime: // the clock may jump back
		f.limit = unflushedMax
	}
}
