package storage

import (
	"slices"

	"ottla/internal/vfs"
)

// A log has the durability of its topic. Recovery runs before that is known, and assumes the node's:
//
//   - On a node with fsync, every log flushes a segment before it begins the next one.
//   - On a node with page-cache, MakeDurable does later what recovery does for a durable log.

// UnflushedMarker returns the flushed offset, and tells whether the marker of a transaction lies above
// it.
//
// A marker is flushed in every mode, and must not count before that (T16). If a power loss took the
// marker and left the records, the producer's next marker would commit or abort them.
//
// Rejected: finding the lost markers afterwards. A coordinator knows only the last transaction of an
// id, and the transactions of older clients share an epoch.
func (l *Log) UnflushedMarker() (flushed int64, has bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.flushState.flushed, l.markerUnflushed()
}

// markerUnflushed tells whether the last marker is above the flushed offset. The caller holds mu.
func (l *Log) markerUnflushed() bool { return l.flushState.flushed < min(l.markerEnd, l.end) }

// needsFlush tells whether the end of the log counts only when it is flushed.
func (l *Log) needsFlush() bool {
	if l.durable() {
		return true
	}
	_, marker := l.UnflushedMarker()
	return marker
}

// durableOf returns the logs that need a flush. It does not change logs.
func durableOf(logs []*Log) (durable []*Log) {
	if !slices.ContainsFunc(logs, func(l *Log) bool { return !l.needsFlush() }) {
		return logs
	}
	for _, l := range logs {
		if l.needsFlush() {
			durable = append(durable, l)
		}
	}
	return durable
}

// mayUseJournal tells whether the next flush of the log may use the journal. It may if an acknowledgement
// waits for it. So a node in page-cache mode has no journal until it has transactions, or a topic asks for
// fsync. The caller holds mu.
func (l *Log) mayUseJournal() bool { return l.durable() || l.markerUnflushed() }

// MakeDurable flushes the records that logs of a Manager got before their config became durable. It
// uses one round for each dir. A dir that fails goes offline.
func MakeDurable(logs []*Log) {
	for _, l := range logs {
		if err := l.rewriteRecovered(); err != nil && !vfs.IsNoSpace(err) {
			_ = l.dir.fail(err)
		}
	}
	for logs = slices.Clone(logs); len(logs) > 0; {
		d := logs[0].dir
		FlushFetched(slices.DeleteFunc(slices.Clone(logs), func(l *Log) bool { return l.dir != d }))
		logs = slices.DeleteFunc(logs, func(l *Log) bool { return l.dir == d })
	}
}

// rewriteRecovered writes the unsynced bytes that an earlier process left again, for a log that became
// durable after its recovery. See recovery.rewriteUnflushed for the reason.
func (l *Log) rewriteRecovered() error {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	s := l.active()
	from, needed := max(0, s.synced, s.size-maxRewriteBytes), l.usable() == nil && l.flushState.flushed < l.ownFrom && s.synced < s.size
	l.mu.Unlock()
	if !needed {
		return nil
	}
	h, err := s.file.Acquire() // a dirty segment is pinned
	if err != nil {
		return err
	}
	defer s.file.Release()
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	for pos := from; pos < s.size && err == nil; pos += int64(len(*buf)) {
		part := (*buf)[:min(int64(len(*buf)), s.size-pos)]
		if _, err = h.ReadAt(part, pos); err == nil {
			_, err = h.WriteAt(part, pos)
		}
	}
	return err
}
