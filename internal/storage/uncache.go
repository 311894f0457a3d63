package storage

import (
	"os"

	"ottla/internal/vfs"
)

const (
	// keptCached is how many of the newest bytes Uncache leaves. After a failover,
	// consumers that were up to date find their records there.
	keptCached = 4 << 20
	// uncacheStep is the size of the largest pages of the cache, which are dropped only whole.
	uncacheStep = 2 << 20
)

// Uncache drops older durable bytes of the active segment from the page cache. A follower calls it
// after its appends. Nobody reads its copy, so with three replicas two thirds of the cache would be
// wasted. The next appends reuse the pages, which also costs less CPU than allocating others.
//
// A compacted log stays cached, because the cleaner and coordinators read it.
func (l *Log) Uncache() { l.uncache(keptCached, uncacheStep) }

// UncacheAll is like Uncache, but keeps no durable page. It is for a follower outside the ISR. While it
// catches up on thousands of partitions, the ends that Uncache keeps would fill the whole cache.
func (l *Log) UncacheAll() { l.uncache(0, int64(os.Getpagesize())) }

// uncache drops the durable bytes of the active segment from the cache, except for the last kept bytes.
// The dropped range ends at a multiple of step.
func (l *Log) uncache(kept, step int64) {
	l.mu.Lock()
	if l.usable() != nil || l.unmade || l.config.Load().Compact {
		l.mu.Unlock()
		return
	}
	s := l.active()
	from, to := s.uncached, max(0, s.synced-kept)/step*step
	s.uncached = to / uncacheStep * uncacheStep
	l.mu.Unlock()
	if to <= from {
		return
	}
	if h := s.file.TryAcquire(); h != nil {
		vfs.Uncache(h, from, to-from)
		s.file.Release()
	}
}
