package storage

import (
	"math"
	"slices"
)

// CatchUp is a fetch of a follower outside the ISR.
type CatchUp struct {
	Replica int32
	// LedSince is the leader epoch since which this node has led the partition without interruption.
	LedSince int32
	Offset   int64
	// Empty means that the follower has no records.
	Empty bool
}

// catchingUp is a follower for which compaction keeps the tombstones and markers from its offset on.
// Otherwise a copy that takes longer than delete.retention.ms would never end. The values that they
// cancel are removed as usual.
type catchingUp struct {
	CatchUp
	fetchedMs int64
	// missedBelow is like removals.below, but leaves out what was removed before the follower last had
	// an empty log. Those removals cannot affect any of its records.
	missedBelow int64
}

// catchUpPatienceMs is how long after its last fetch a follower keeps tombstones in the log.
const catchUpPatienceMs = 5 * 60 * 1000

func (r *removals) follower(replica int32) int {
	return slices.IndexFunc(r.followers, func(f catchingUp) bool { return f.Replica == replica })
}

// BeginCatchUp notes the position of a follower, so that compaction keeps the tombstones and markers
// from there on. It must be called before the read for the fetch.
func (l *Log) BeginCatchUp(c CatchUp) {
	nowMs := l.env.nowMs()
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &l.removals
	i := r.follower(c.Replica)
	if i < 0 {
		i, r.followers = len(r.followers), append(r.followers, catchingUp{missedBelow: r.below})
	}
	f := &r.followers[i]
	switch {
	case c.Empty:
		f.missedBelow = 0
	case c.LedSince != f.LedSince: // it may have records of another leader
		f.missedBelow = r.below
	}
	f.CatchUp, f.fetchedMs = c, nowMs
}

// MissedRemoval tells whether a tombstone or a marker may be gone that cancels records of the follower.
// It must follow the read, because a pass may end at any time.
func (l *Log) MissedRemoval(c CatchUp) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	below := l.removals.below
	if i := l.removals.follower(c.Replica); i >= 0 {
		below = l.removals.followers[i].missedBelow
	}
	return !c.Empty && c.Offset < below
}

// EndCatchUp forgets a follower that has caught up.
func (l *Log) EndCatchUp(replica int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := l.removals.follower(replica); i >= 0 {
		l.removals.followers = slices.Delete(l.removals.followers, i, i+1)
	}
}

// awaitedFrom returns the offset from which tombstones and markers must stay.
func (l *Log) awaitedFrom() int64 {
	nowMs, from := l.env.nowMs(), int64(math.MaxInt64)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.removals.followers {
		if max(nowMs-f.fetchedMs, f.fetchedMs-nowMs) < catchUpPatienceMs { // the clock may have been set back
			from = min(from, f.Offset)
		}
	}
	return from
}
