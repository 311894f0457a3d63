package storage

import (
	"errors"
	"slices"

	"ottla/internal/config"
	"ottla/internal/storage/logfile"
)

// cleanable describes a possible pass over a log at one moment.
type cleanable struct {
	log        *Log
	generation uint64
	// dirty is the first uncompacted offset.
	dirty int64
	// end is the end of the pass, which is the base of a segment.
	end int64
	// segments has the segments below end.
	segments []*segment
	// clean is the number of bytes below dirty.
	clean int64
	// dirtyBytes is the number of bytes from dirty to end.
	dirtyBytes int64
	// overdue is true if max.compaction.lag.ms has passed for an uncompacted segment.
	overdue bool
	// published is true if the new segments of the current group are in the log.
	published bool
}

// ratio returns the fraction of uncompacted bytes.
func (c *cleanable) ratio() float64 {
	if c.dirtyBytes == 0 {
		return 0
	}
	return float64(c.dirtyBytes) / float64(c.clean+c.dirtyBytes)
}

// due tells whether the log must be compacted.
func (c *cleanable) due(minRatio float64) bool {
	return c.dirtyBytes > 0 && (c.overdue || c.ratio() > minRatio)
}

// cleanable returns the possible pass over the log. It returns false if there is nothing
// to compact, or if the log must not be compacted. This includes logs whose config is
// not known yet: the broker's default must not cause the compaction of a topic.
//
// A pass stops at the first of
//
//   - the active segment
//   - the segment with the last stable offset. Records from there on are not committed,
//     or belong to a transaction that may still be aborted.
//   - the first segment with a record younger than min.compaction.lag.ms
//
// It begins at the end of the last pass, or at the log start. Only the start on disk
// counts. After a crash, records below a newer start may exist again, and they must be
// compacted like the rest.
func (l *Log) cleanable(nowMs int64) (cleanable, bool, error) {
	l.mu.Lock()
	c, segments, t, ready := l.config.Load(), l.segments, l.beginPlan(), l.awaitsPass()
	limit := min(l.hw, l.producers.FirstUnstable(), l.Floor(), l.reach.limit(l.lastNamed().base))
	l.mu.Unlock()
	if !ready {
		return t, false, nil
	}
	due, err := t.plan(c, segments, limit, nowMs)
	return t, due, err
}

// beginPlan returns a pass that has only its beginning. The caller holds mu.
func (l *Log) beginPlan() cleanable {
	t := cleanable{log: l, generation: l.generation, dirty: l.cleaned}
	if start := max(l.dir.startOnDisk(l), l.segments[0].base); t.dirty < start || t.dirty > l.end {
		t.dirty = start
	}
	return t
}

// plan lets the pass end at limit or before, and tells whether it is due. The last of the segments is active.
func (c *cleanable) plan(topic *config.Topic, segments []*segment, limit, nowMs int64) (due bool, _ error) {
	if limit <= c.dirty {
		return false, nil
	}
	dirty := segments[floor(segments, c.dirty) : len(segments)-1]
	limit, err := c.log.oldEnough(dirty, limit, nowMs-topic.MinCompactionLagMs, topic.MinCompactionLagMs > 0)
	if err != nil {
		return false, err
	}
	c.stopAt(segments, limit)
	c.overdue = c.log.overdue(dirty, topic.MaxCompactionLagMs)
	return c.due(topic.MinCleanableRatio), nil
}

// awaitsPass tells whether a pass may begin. The caller holds mu.
func (l *Log) awaitsPass() bool {
	return l.configured && l.compactsLocally() && l.uncleanable == nil && !l.cleaning && !l.copying.Load() && l.usable() == nil
}

// stopAt sets the end of the pass and the fields that depend on it.
func (c *cleanable) stopAt(segments []*segment, limit int64) {
	c.log.mu.Lock() // a truncation may be running
	defer c.log.mu.Unlock()
	n := floor(segments, limit)
	c.end, c.segments = segments[n].base, segments[:n]
	c.clean, c.dirtyBytes = 0, 0
	if c.end <= c.dirty {
		return
	}
	from := floor(segments, c.dirty)
	for i, s := range c.segments {
		if s.base < c.dirty {
			c.clean += s.size
		}
		if i >= from {
			c.dirtyBytes += s.size
		}
	}
}

// oldEnough returns the base of the first segment with a record later than a time, at
// most limit.
func (l *Log) oldEnough(segments []*segment, limit, latestMs int64, bounded bool) (int64, error) {
	if !bounded {
		return limit, nil
	}
	for _, s := range segments {
		largest, err := l.largest(s)
		if err != nil {
			return 0, err
		}
		if largest.Timestamp > latestMs {
			return min(limit, s.base), nil
		}
	}
	return limit, nil
}

// recoverable returns the last segment base, at most limit, from which every recovery can
// restore the producers: it is not above the recovery point on disk and has a durable
// snapshot. It returns 0 if there is none.
func (l *Log) recoverable(limit int64) int64 {
	d := l.dir
	d.movingPoints.Lock() // waits until the snapshots that are being saved are durable
	defer d.movingPoints.Unlock()
	l.write.Lock()
	defer l.write.Unlock()
	limit = min(limit, d.pointOnDisk(l))
	for _, s := range slices.Backward(l.segments) {
		if s.base <= limit && l.hasSnapshot(s.base) && !slices.Contains(l.snapshots.unsynced, s.base) {
			return s.base
		}
	}
	return 0
}

// pick chooses the log with the largest fraction of uncompacted bytes, and marks it as
// being compacted. It returns false if none is due. It ignores the logs in skip.
func (c *Cleaner) pick(skip map[*Log]bool) (best cleanable, ok bool) {
	nowMs, configsKnown := c.manager.env.expiry()
	if !configsKnown {
		return best, false
	}
	for _, l := range c.manager.list(nil) {
		if topic := l.config.Load(); !topic.Compact || topic.CompactionPaused || skip[l] {
			continue
		}
		t, due, err := l.cleanable(nowMs)
		if err != nil {
			_ = l.cleaningFailed(err, t.generation) // cleaningFailed logs it, or it is retried
		}
		if due && err == nil && (!ok || t.ratio() > best.ratio()) {
			best, ok = t, true
		}
	}
	if !ok {
		return best, false
	}
	best.log.mu.Lock()
	defer best.log.mu.Unlock()
	ok = !best.log.cleaning // otherwise another thread has taken it
	best.log.cleaning = true
	return best, ok
}

// bounded shortens a pass to the offset from which a recovery can restore the producers. If that is
// below the end of the pass, it first provides a snapshot, and moves the log's recovery point.
func (c *Cleaner) bounded(t cleanable) (cleanable, error) {
	l := t.log
	safe := l.recoverable(t.end)
	if safe < t.end {
		if err := l.snapshotAbove(t.dirty); err != nil {
			return t, err
		}
		if err := l.dir.moveRecoveryPoint(l); err != nil {
			return t, err
		}
		safe = l.recoverable(t.end)
	}
	t.stopAt(append(slices.Clone(t.segments), &segment{base: t.end}), safe)
	return t, nil
}

// snapshotAbove makes sure that some segment above an offset has a producer snapshot at its base.
func (l *Log) snapshotAbove(offset int64) error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil || l.firstBeyondSnapshots().base > offset {
		return err
	}
	return l.rollForPass(l.config.Load())
}

// once compacts the log that needs it most. more is false if none is due. A log that
// cannot be compacted now is added to skip.
func (c *Cleaner) once(skip map[*Log]bool) (passed, more bool, err error) {
	t, ok := c.pick(skip)
	if !ok {
		return false, false, nil
	}
	l := t.log
	defer func() {
		l.mu.Lock()
		l.cleaning = false
		l.mu.Unlock()
		l.dir.unrecorded.Store(true)
	}()
	if t, err = c.bounded(t); err != nil || t.dirtyBytes == 0 || !l.beginPass(t.end) {
		skip[l] = true
		return false, true, err
	}
	began := c.manager.env.now()
	p, err := c.clean(t)
	if err != nil {
		skip[l] = true
		return false, true, l.cleaningFailed(err, t.generation)
	}
	l.env.log.Info("compacted a log", "log", l.path, "from", p.dirty, "to", p.keys.latest+1, "keys", p.keys.count,
		"before", p.before, "after", p.after, "took", c.manager.env.now().Sub(began))
	return true, true, nil
}

// cleaningFailed handles the error of a pass, or of its planning, that began at a generation. It
// ignores the error if the log was truncated or closed meanwhile. It returns the error if the disk is
// full or the dir is offline. Otherwise the log itself is the cause, and is excluded from compaction.
func (l *Log) cleaningFailed(err error, generation uint64) error {
	switch {
	case l.currentGeneration() != generation || errors.Is(err, errCleaningAborted) || isClosed(err):
		return nil
	case l.dir.failed() != nil || IsTransient(err):
		return err
	}
	l.cannotClean(err)
	return err
}

// cannotClean excludes a log from compaction until the next start.
func (l *Log) cannotClean(err error) {
	if isClosed(err) || l.dir.failed() != nil {
		return
	}
	l.mu.Lock()
	first := l.uncleanable == nil
	l.uncleanable = err
	l.mu.Unlock()
	if first {
		l.env.log.Error("a log cannot be compacted and is left as it is until it is repaired, or until the next start", "log", l.path, "err", err)
	}
}

// cleanedTo durably records the end of a pass.
func (l *Log) cleanedTo(offset int64, generation uint64) error {
	l.write.Lock()
	l.mu.Lock()
	err := l.cleaningAllowed(generation)
	if err == nil {
		l.cleaned = offset
		l.reach.passes++
	}
	l.mu.Unlock()
	l.write.Unlock()
	if err != nil {
		return err
	}
	return l.dir.writeCleaned()
}

// forgetCleaned durably removes the record that the log was compacted. The caller holds
// write.
func (l *Log) forgetCleaned() error {
	l.mu.Lock()
	known := l.cleaned != logfile.NoOffset
	l.cleaned, l.reach.upTo = logfile.NoOffset, 0
	l.mu.Unlock()
	if !known {
		return nil
	}
	return l.dir.writeCleaned()
}

// Clean compacts all due logs, one after the other, regardless of log.cleaner.enable, and returns the
// number of passes. The error joins the errors of the logs that could not be compacted.
func (m *Manager) Clean() (passes int, err error) { return m.cleaner.all(nil) }

// all compacts the logs that are due, like Clean. When quit is closed, it ends after the current pass.
func (c *Cleaner) all(quit <-chan struct{}) (passes int, err error) {
	err = c.manager.rollOverdue()
	skip := make(map[*Log]bool)
	for more := true; more && !isDone(quit); {
		var passed bool
		var failed error
		passed, more, failed = c.once(skip)
		err = errors.Join(err, failed)
		if passed {
			passes++
		}
	}
	return passes, err
}

// Uncleanable lists the logs that are excluded from compaction, with the reason.
func (m *Manager) Uncleanable() map[TopicPartition]error {
	found := make(map[TopicPartition]error)
	for _, l := range m.list(nil) {
		l.mu.Lock()
		if l.uncleanable != nil {
			found[l.tp] = l.uncleanable
		}
		l.mu.Unlock()
	}
	return found
}
