package storage

import (
	"errors"
	"fmt"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// TruncateTo removes the batches with an offset at or above offset. The log then
// ends at or below offset. It is for followers whose log diverges from the leader's
// (R8). The caller must not truncate below the high watermark (P11).
//
// On return the truncation is durable: removed bytes never reappear between newly
// appended ones.
//
//  1. If the recovery point on disk is above offset, it is lowered first, because
//     recovery treats everything below it as flushed. The log start is also
//     lowered if it is inside the first removed batch. After a crash that batch
//     may then be visible from its first record until the leader sends the start
//     again. In the other order the log could end below its start; recovery would
//     then empty it and lose the producers.
//  2. Readers see the shorter log.
//  3. Whole segments are removed, the last one first. Each removal is durable
//     before the next one, so a crash leaves a prefix of the old log.
//  4. The segment with offset is truncated and flushed, with its indexes.
//  5. The producers' state is reloaded from a snapshot and the batches.
//  6. If a socket may still refer to the removed bytes, the segment is rolled (see Slice).
func (l *Log) TruncateTo(offset int64) error {
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.truncate(offset); err != nil || !l.active().sealed {
		return err
	}
	// Roll at once, because a restart would forget that the segment is sealed. On a full disk the next
	// append tries again.
	if _, err := l.roll(l.end, l.config.Load()); !IsTransient(err) {
		return err
	}
	return nil
}

// truncate shortens the log durably and reloads its producers. The caller holds reshaping and write.
func (l *Log) truncate(offset int64) error {
	l.flushing.Lock()
	defer l.flushing.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if offset >= l.end {
		l.dropEmptyEpoch()
		return nil
	}
	if offset < max(l.segments[0].base, l.evictedTo) {
		return l.restartBelow(offset)
	}
	s := l.segments[floor(l.segments, offset)]
	var pos, end int64
	if err := l.pastDamage(func() (err error) { pos, end, err = l.findCut(s, offset); return err }); err != nil {
		return err
	}
	if end < l.evictedTo {
		return l.restartBelow(end)
	}
	if err := l.leaveJournal(); err != nil {
		return err
	}
	if err := l.lowerRecoveryPoint(end); err != nil {
		return err
	}
	keep := slices.Index(l.segments, s) + 1
	dropped := l.segments[keep:]
	size := s.size
	l.mu.Lock()
	l.shorten(l.segments[:keep], end)
	s.size = pos // a reader up to the new end reads nothing after it
	l.mu.Unlock()
	l.announceCut(s)
	if err := l.dropSegments(dropped); err != nil {
		return err
	}
	l.dropSnapshotsAbove(end)
	if err := l.cutSegment(s, size, end); err != nil {
		return l.dir.fail(err)
	}
	if l.dirty() {
		l.dir.flushSoon(l) // an earlier flush does not cover the new state
	}
	return l.dir.fail(l.pastDamage(l.reloadProducers))
}

// restartBelow is a truncation below the batches on disk. The producers at an evicted offset are
// unknown, so the evicted records are given up, too.
func (l *Log) restartBelow(offset int64) error {
	if l.hasEvicted() {
		offset = min(offset, l.start)
	}
	return l.restart(Evicted{LogStart: offset, LocalStart: offset})
}

// pastDamage runs a scan of the log. If that meets damage that no read has found yet, the
// damage is recorded and the scan repeated, which then skips it. The caller holds write.
func (l *Log) pastDamage(scan func() error) error {
	for try := 0; ; try++ {
		err := scan()
		bad, corrupt := errors.AsType[*logfile.CorruptError](err)
		if !corrupt || !l.keepsDamage() || try == maxDamage {
			return err
		}
		if found, failed := l.learnDamage(l.segments[floor(l.segments, bad.Segment)], bad, l.generation); !found {
			return errors.Join(err, failed)
		}
	}
}

// dropEmptyEpoch removes an epoch in which this replica led and appended nothing.
// No other replica knows that epoch, so each fetch that named it would diverge. The
// caller holds write.
func (l *Log) dropEmptyEpoch() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epochs.TruncateEnd(l.end)
	l.touched = l.touched || l.epochs.Changed
}

// shorten publishes the state after a truncation to end. The caller holds write and mu.
func (l *Log) shorten(segments []*segment, end int64) {
	l.generation++
	if end <= segments[0].base {
		l.emptied++
	}
	l.replaceSegments(segments)
	l.end, l.removals.below = end, min(l.removals.below, end)
	l.hw, l.flushState.flushed, l.flushState.synced = min(l.hw, end), min(l.flushState.flushed, end), min(l.flushState.synced, end)
	l.join(changedLogs)
	l.start = min(l.start, end)
	l.flushState.notified = logfile.NoOffset // the same offset now means other records
	l.epochs.TruncateEnd(end)
	l.recent.reset()
	if l.isForeign() {
		l.doubts.Condition = logfile.Short
	}
	l.forgetDamage(l.start, end)
	l.gaps = slices.DeleteFunc(slices.Clone(l.gaps), func(gap logfile.Span) bool { return gap.To > end })
	l.touched = true
}

// findCut returns the position of the first batch to remove, and the end offset of
// the batch before it.
func (l *Log) findCut(s *segment, offset int64) (pos, end int64, err error) {
	h, err := s.file.Acquire()
	if err != nil {
		return 0, 0, l.readFailed(err)
	}
	defer s.file.Release()
	e, err := l.entryBelow(s, offset) // a batch that is kept
	if err != nil {
		return 0, 0, err
	}
	buf := searchBuffers.Get().(*[]byte)
	defer searchBuffers.Put(buf)
	if s.holes.Load() != nil || !l.entryIsRight(s, e, h) {
		e.Pos = 0 // the batch of the entry may be damaged
	}
	pos, end = e.Pos, s.base
	scan, o := s.scanner(h, e.Pos, s.size, *buf), l.orderOf(s, h)
	for o.Next(&scan) {
		if scan.Header.LastOffset() >= offset {
			return pos, end, nil // damage between the two is also removed
		}
		pos, end = scan.Pos+scan.Size, scan.Header.NextOffset()
	}
	if scan.Err != nil {
		return 0, 0, l.scanFailed(s, &scan)
	}
	return min(pos, s.size), end, nil // damage at the end of the segment is also removed
}

// entryIsRight tells whether an entry of the offset index leads to its batch. The caller holds write.
func (l *Log) entryIsRight(s *segment, e logfile.OffsetEntry, h vfs.File) bool {
	proven, _ := l.walkTo(s, &target{offset: e.Offset, pos: e.Pos, indexed: e.Offset}, h, s.size)
	return proven
}

// dropSegments removes segments that are no longer in the list, the last one first.
// It removes the batches before the indexes: a segment that exists after a crash
// then has its transaction index, which cannot be rebuilt below the recovery point.
func (l *Log) dropSegments(dropped []*segment) error {
	for _, s := range slices.Backward(dropped) {
		l.mu.Lock()
		s.unpin()
		l.mu.Unlock()
		if err := s.file.Remove(); err != nil {
			return l.dir.fail(err)
		}
		if err := l.env.fs.SyncDir(l.path); err != nil {
			return l.dir.fail(err)
		}
		if err := s.removeFiles(); err != nil {
			return l.dir.fail(err)
		}
	}
	return nil
}

// cutSegment durably truncates the file of the active segment, of size bytes, to
// the segment's size, and its indexes to the entries below end.
func (l *Log) cutSegment(s *segment, size, end int64) error {
	h, err := s.file.Acquire()
	if err != nil {
		return err
	}
	defer s.file.Release()
	if s.size < size {
		if err := h.Truncate(s.size); err != nil {
			return err
		}
	}
	if err := h.Sync(); err != nil {
		return err
	}
	offsets, times, last, err := s.entriesBelow(end)
	if err != nil {
		return err
	}
	if offsets.n > 0 && !l.entryIsRight(s, offsets.last, h) { // noteAgain then builds both indexes anew
		offsets, times, last = cutEntries{}, 0, s.times.None()
	}
	txns, _, err := s.txns.Before(end)
	if err != nil {
		return err
	}
	l.mu.Lock()
	s.synced, s.journaledTo, s.unchecked, s.wrongTimes = s.size, 0, false, false
	s.cutChecks(s.size)
	s.unpin()
	s.offsets.Truncate(offsets.n)
	s.times.Truncate(times)
	s.txns.Truncate(txns)
	s.foreignTxns.cut(txns, end)
	s.lastIndexed = offsets.last.Pos
	s.max, s.maxKnown = last, true
	s.times.Last, s.times.LastKnown = last, true
	if s.size == 0 {
		s.first, s.firstCRC, s.createdMs = noFirst, 0, l.env.nowMs()
	}
	l.mu.Unlock()
	return l.noteAgain(s)
}

// cutEntries is the number of kept offset index entries, and the last of them.
type cutEntries struct {
	n    int
	last logfile.OffsetEntry
}

// entriesBelow finds the index entries that a truncation at end keeps. A time index
// entry is kept if it was added with a kept offset index entry. So an entry that was
// added when the segment was finished is removed.
func (s *segment) entriesBelow(end int64) (cutEntries, int, logfile.TimeEntry, error) {
	kept := cutEntries{last: logfile.OffsetEntry{Offset: s.base, Pos: 0}}
	err := s.offsets.Entries(func(i int, b []byte) error {
		if e := s.offsets.Decode(b); e.Offset < end {
			kept = cutEntries{i + 1, e}
		}
		return nil
	})
	if err != nil {
		return kept, 0, logfile.TimeEntry{}, err
	}
	times, last := 0, s.times.None()
	err = s.times.Entries(func(i int, b []byte) error {
		if e := s.times.Decode(b); kept.n > 0 && e.Offset <= kept.last.Offset {
			times, last = i+1, e
		}
		return nil
	})
	return kept, times, last, err
}

// noteAgain processes the batches after the last index entry. They are too few for
// another entry, but one of them may have the largest timestamp.
func (l *Log) noteAgain(s *segment) error {
	c := l.config.Load()
	return l.walk(s, s.lastIndexed, searchBuffers, func(scan *logfile.Scanner) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		s.note(scan.Header, scan.Pos, c.IndexIntervalBytes, c.SegmentIndexBytes)
		return nil
	})
}

// reloadProducers rebuilds the state of the producers at the log's end, from the
// newest snapshot at or below it and the batches after the snapshot.
func (l *Log) reloadProducers() error {
	l.dropSnapshotsAbove(l.end)
	var state logfile.Producers
	from := l.segments[0].base
	for _, offset := range slices.Backward(slices.Clone(l.snapshots.offsets)) {
		if list, ok := l.readSnapshot(offset); ok {
			state, from = logfile.ProducersOf(list), offset
			break
		}
	}
	for _, s := range l.segments[floor(l.segments, from):] {
		if err := l.replayProducers(&state, s, from); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers = state
	l.truncations++
	l.countProducers()
	l.producers.Replicated(l.hw)
	return nil
}

func (l *Log) replayProducers(state *logfile.Producers, s *segment, from int64) error {
	pos, err := l.position(s, from)
	if err != nil {
		return err
	}
	return l.walk(s, pos, l.env.scan, func(scan *logfile.Scanner) error {
		// A wrong header would open a transaction that never ends, or hide its marker.
		if scan.Err = checkCRC(scan); scan.Err != nil {
			return l.scanFailedAt(s, scan.Header.BaseOffset(), scan)
		}
		end, timestamp, err := scan.Marker(l.env.codecs)
		if err != nil {
			return fmt.Errorf("segment %d at byte %d: %w", s.base, scan.Pos, err)
		}
		if scan.Header.HasProducer() && (end != nil || !scan.Header.IsControl()) {
			state.Apply(scan.Header, end, timestamp)
		}
		return nil
	})
}

// lowerRecoveryPoint lowers the recovery point to offset, so that a recovery does
// not treat data above it as flushed.
func (l *Log) lowerRecoveryPoint(offset int64) error {
	if l.dir.flusher == nil {
		return nil // the owner stores the recovery point
	}
	return l.dir.lowerRecoveryPoint(l, offset)
}
