package storage

import (
	"cmp"
	"math"
	"sync/atomic"
	"time"

	"ottla/internal/storage/logfile"
)

// This file says what a log takes besides its batches, and bounds that. Many configs and even the
// timestamps of a producer can close a segment after each batch, so none of them has a guard of its own:
//
//  1. Storage quotas count Log.Overhead.
//  2. A large quota would still allow more segments than a node can hold. segmentLimit bounds them.
//  3. Deleted files belong to no log, and so to no quota. They do not wait long (Log.deleteDelay).

const (
	// segmentBlocks is what a segment takes on disk besides its bytes: each of its four files ends in a block of its own.
	segmentBlocks = 4 * blockBytes
	blockBytes    = 4 << 10
	// freeSegments is the number of a log's segments that count nowhere. With the default configs a
	// small log has no more, and the limits on partitions bound them.
	freeSegments = 4
	// SegmentMemory is the memory of a closed segment in bytes, with the names of its files.
	SegmentMemory = 1536
	// inodesPerSegment leaves half of the inodes free when the segments reach twice their limit.
	inodesPerSegment = 16
	// smallSegment is the size up to which a segment stays open at the limit.
	smallSegment = 32 << 20
)

// Overhead estimates the bytes that the log takes on disk besides Size: indexes, producer snapshots and
// partly used blocks. It leaves out what any log needs, so it is 0 for a small log with few segments.
func (l *Log) Overhead() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	bytes := max(0, l.snapshots.largeBytes.Load()-freeSegments*logfile.SnapshotBytes(len(l.producers.ByID)))
	for _, s := range l.segments {
		bytes += segmentBlocks
		for _, x := range s.indexes() {
			bytes += int64(x.Count * x.Width)
		}
	}
	return max(0, bytes-freeSegments*segmentBlocks)
}

// segmentLimit is the budget for the segments of a Manager, beyond the freeSegments of each log.
//
// It refuses nothing. At the limit, a log with more than its equal part of the segments stops closing
// small ones. So the logs that fill the budget get larger segments, and the others notice nothing.
// At twice the limit all logs stop, because each new log could otherwise add its part.
//
// Rejected: refusing the append. A follower must take what its leader has taken.
type segmentLimit struct {
	max int64 // 0: no limit
	// byInodes is true if a disk sets max, and not the memory.
	byInodes bool
	// used counts the segments, and logs the logs that have any of them.
	used, logs atomic.Int64
}

// limitSegments sets the limit, before the logs are loaded.
func (m *Manager) limitSegments() {
	limit := &m.env.segments
	if limit.max = m.options.SegmentsMax; limit.max == 0 {
		return
	}
	for _, d := range m.dirs {
		u, err := m.env.fs.Usage(d.path)
		if fit := int64(u.Inodes / inodesPerSegment); err == nil && fit > 0 && fit < limit.max {
			limit.max, limit.byInodes = fit, true
		}
	}
}

// countSegments tells the limit how many segments the log has. The caller holds write and mu, or owns the log.
func (l *Log) countSegments(n int) {
	counted := int64(max(0, n-freeSegments))
	l.env.segments.used.Add(counted - l.countedSegments)
	l.env.segments.logs.Add(min(counted, 1) - min(l.countedSegments, 1))
	l.countedSegments = counted
}

// mustGrow tells whether the active segment stays open although the topic's configs close it. The
// caller holds write.
func (l *Log) mustGrow() bool {
	limit := &l.env.segments
	used := limit.used.Load()
	if limit.max == 0 || used < limit.max || l.active().size >= smallSegment || len(l.segments) < freeSegments {
		return false
	}
	if l.countedSegments*limit.logs.Load() < limit.max && used < 2*limit.max {
		return false
	}
	return l.Size() < int64(len(l.segments)-1)*smallSegment // a log of large segments has them for its bytes
}

// Segments returns the use of the budget for segments and its limit, and whether the inodes of a disk set that.
func (m *Manager) Segments() (used, limit int64, byInodes bool) {
	return m.env.segments.used.Load(), cmp.Or(m.env.segments.max, math.MaxInt64), m.env.segments.byInodes
}

// SegmentsByTopic calls add for each log, with its use of that budget.
func (m *Manager) SegmentsByTopic(add func(topic string, segments int64)) {
	for _, l := range m.list(nil) {
		l.mu.Lock()
		segments := l.countedSegments
		l.mu.Unlock()
		add(l.tp.Topic, segments)
	}
}

// deleteDelay is file.delete.delay.ms, but no longer than storage quotas allow.
func (l *Log) deleteDelay() time.Duration {
	delay := l.config.Load().FileDeleteDelay
	if longest, limited := l.env.quotaDelay(); limited {
		return min(delay, longest)
	}
	return delay
}

// SpaceIsScarce tells whether there are storage quotas, and the log's disk has less than a quarter of its
// space or its inodes left. Nobody should then hold space that no quota counts.
func (l *Log) SpaceIsScarce() bool { return l.dir.scarce.Load() }

func (d *dir) noteScarcity() {
	_, scarce := d.env.quotaDelay()
	if scarce {
		u, err := d.env.fs.Usage(d.path)
		scarce = err == nil && (u.Free < u.Total/4 || u.FreeInodes < u.Inodes/4)
	}
	d.scarce.Store(scarce)
}
