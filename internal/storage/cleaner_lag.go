package storage

import (
	"cmp"
	"math"
	"time"

	"ottla/internal/config"
)

// This file enforces max.compaction.lag.ms. It uses the wall clock even while that clock is in doubt,
// because an early pass removes nothing that the configs keep.

// maxRollWait is the longest time for which a new segment stays open although its timestamps are
// overdue. Without a wait, a producer of old timestamps would cause a pass in each round.
const maxRollWait = time.Hour

func (m *Manager) rollOverdue() (failed error) {
	for _, l := range m.list(nil) {
		failed = cmp.Or(l.rollOverdue(), failed)
	}
	return failed
}

// rollOverdue lets a pass reach the records that have waited longer than max.compaction.lag.ms.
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
	if !ready || !due {
		return nil
	}
	return l.rollForPass(c)
}

// rollForPass rolls the log and takes a producer snapshot. A pass can end only at a segment base with a
// snapshot, and a log with few appends would never get one. The caller holds write.
func (l *Log) rollForPass(c *config.Topic) error {
	if l.active().size > 0 && l.mustGrow() || l.dir.reserve.gone.Load() && !l.dir.hasSpaceToRoll() {
		return nil
	}
	l.mu.Lock()
	l.touched = true // the next move of the recovery point makes the snapshot durable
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

// arrivedMs returns a time by which the segment had its first batch. The lag counts from that time at
// the latest. Otherwise a timestamp in the future would delay the compaction of the records after it.
func (s *segment) arrivedMs() int64 { return max(s.createdMs, s.begunMs) }

// firstBeyondSnapshots returns the last segment with a producer snapshot at its base, or else the first
// segment. No pass can cover it or a later one. The caller holds write.
func (l *Log) firstBeyondSnapshots() *segment {
	i := len(l.segments) - 1
	for i > 0 && !l.hasSnapshot(l.segments[i].base) {
		i--
	}
	return l.segments[i]
}

// overdue tells whether the first batch of one of the segments is older than max.compaction.lag.ms.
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
