package storage

import (
	"math"
	"slices"
	"sync"
)

// cleanerReach lets a reader copy a compacted log without mixing the states before and after a
// pass. Log.mu guards it.
type cleanerReach struct {
	// limits has an offset for each LimitCleaning that was not released.
	limits []int64
	// upTo is the highest end of a pass that has begun.
	// passes counts the passes that have finished since the log was opened.
	upTo   int64
	passes int64
}

func (r *cleanerReach) limit(offset int64) int64 {
	for _, limit := range r.limits {
		offset = min(offset, limit)
	}
	return offset
}

// LimitCleaning keeps new passes of the cleaner below an offset until release is called.
func (l *Log) LimitCleaning(offset int64) (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reach.limits = append(l.reach.limits, offset)
	return sync.OnceFunc(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		i := slices.Index(l.reach.limits, offset)
		l.reach.limits = slices.Delete(l.reach.limits, i, i+1)
	})
}

// SetFloor sets the Floor of a mirrored topic. It is 0 until then.
func (l *Log) SetFloor(offset int64) { l.floor.Store(offset) }

// Floor is the offset down to which a mirror may still truncate the log. So records beyond it must not
// replace earlier records in a compaction, and must not be evicted.
func (l *Log) Floor() int64 {
	if l.config.Load().Mirror == "" {
		return math.MaxInt64
	}
	return l.floor.Load()
}

// Cleaning returns the offset that compaction has reached or is about to reach, 0 without any pass. It
// also returns the number of passes that have finished since the log was opened.
func (l *Log) Cleaning() (upTo, passes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.reach.upTo, l.cleaned), l.reach.passes
}

// CompactedUpTo returns the offset from which no record has replaced an earlier one. known is false
// before this log's first pass, because the log may be the copy of a compacted one. It is also false if
// the log is compacted in the bucket.
func (l *Log) CompactedUpTo() (offset int64, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	offset = max(l.reach.upTo, l.cleaned)
	return offset, offset > 0 && l.compactsLocally()
}

// beginPass returns false if a limit below end was set since the pass was planned.
func (l *Log) beginPass(end int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reach.limit(end) < end {
		return false
	}
	l.reach.upTo = max(l.reach.upTo, end)
	return true
}

// compactsLocally tells whether the Cleaner compacts the log. It does not compact a tiered log: there,
// a tombstone must stay until the records that it cancels have left the bucket. The caller holds mu.
func (l *Log) compactsLocally() bool {
	c := l.config.Load()
	return c.Compact && !c.Remote.Enable && l.evictedTo == 0
}
