package storage

import "ottla/internal/vfs"

const (
	// keptCached is how many of the newest bytes Uncache leaves. After a failover,
	// consumers that were up to date find their records there.
	keptCached = 4 << 20
	// uncacheStep is the size of the largest pages of the cache, which are dropped only whole.
	uncacheStep = 2 << 20
)

// Uncache drops older durable bytes of the active segment from the page cache. A
// follower calls it after its appends. Nobody reads its copy, so with three replicas two
// thirds of the cache would be wasted. The next appends reuse the pages, which also
// costs less CPU than others.
//
// A compacted log stays cached, because the cleaner and coordinators read it.
func (l *Log) Uncache() {
	l.mu.Lock()
	if l.usable() != nil || l.config.Load().Compact {
		l.mu.Unlock()
		return
	}
	s := l.active()
	from, to := s.uncached, max(0, s.synced-keptCached)/uncacheStep*uncacheStep
	s.uncached = to
	l.mu.Unlock()
	if to <= from {
		return
	}
	if h := s.file.tryAcquire(); h != nil {
		vfs.Uncache(h, from, to-from)
		s.file.release()
	}
}
