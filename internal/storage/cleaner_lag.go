package storage

import (
	"cmp"
	"math"
	"time"
)

// This file keeps the promise of max.compaction.lag.ms. It goes by the clock of timestamps, also
// while that is in doubt: an early pass removes nothing that the configs keep.

// maxRollWait is the longest time for which a new segment stays open although its timestamps are
// overdue. Without a wait, a producer of old timestamps would cause a pass in each round.
const maxRollWait = time.Hour

func (m *Manager) rollOverdue() (failed error) {
	for _, l := range m.list(nil) {
		failed = cmp.Or(l.rollOverdue(), failed)
	}
	return failed
}

// rollOverdue lets a pass reach the records that are overdue. A pass ends at a segment base with a
// producer snapshot, and a quiet log makes neither.
func (l *Log) rollOverdue() error {
	c := l.config.Load()
	if !c.Compact || c.CompactionPaused || c.MaxCompactionLagMs == math.MaxInt64 {
		return nil
	}
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	ready := l.awaitsPass()
	l.mu.Unlock()
	s, now := l.firstBeyondSnapshots(), l.env.nowMs()
	due := s.size > 0 && l.lag(s, now) > c.MaxCompactionLagMs && now-s.createdMs > min(c.MaxCompactionLagMs, maxRollWait.Milliseconds())
	if !ready || !due || l.dir.reserve.gone.Load() && !l.dir.hasSpaceToRoll() {
		return nil
	}
	l.mu.Lock()
	l.touched = true // the next checkpoint makes the snapshot durable
	l.mu.Unlock()
	if l.active().size > 0 {
		if _, err := l.roll(l.end, c); err != nil {
			return err
		}
	}
	l.takeSnapshot(l.end)
	return nil
}

// lag returns for how many ms the first batch of a segment has waited. The caller holds write.
func (l *Log) lag(s *segment, nowMs int64) int64 { return max(l.age(s, nowMs), nowMs-s.arrivedMs()) }

// arrivedMs is a time at which a segment had its first batch. The lag counts from it at the latest,
// or a timestamp in the future would hold up the records behind it.
func (s *segment) arrivedMs() int64 { return max(s.createdMs, s.begunMs) }

// firstBeyondSnapshots returns the first segment that no pass can cover. The caller holds write.
func (l *Log) firstBeyondSnapshots() *segment {
	i := len(l.segments) - 1
	for i > 0 && !l.hasSnapshot(l.segments[i].base) {
		i--
	}
	return l.segments[i]
}

// overdue tells whether one of the segments begins before max.compaction.lag.ms.
func (l *Log) overdue(segments []*segment, maxLagMs int64) bool {
	if maxLagMs == math.MaxInt64 {
		return false
	}
	for _, s := range segments {
		l.mu.Lock()
		first, created, arrived := s.first, s.createdMs, s.arrivedMs()
		l.mu.Unlock()
		if first == unknownFirst {
			first = l.learnFirst(s)
		}
		if first < 0 { // as in Log.age
			first = created
		}
		if min(first, arrived) < l.env.nowMs()-maxLagMs {
			return true
		}
	}
	return false
}
