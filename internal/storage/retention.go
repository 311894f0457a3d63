package storage

import (
	"fmt"
	"math"
	"slices"

	"ottla/internal/config"
	"ottla/internal/facts"
	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// IncrementStartOffset moves the log start up to an offset, for DeleteRecords, and
// for a follower when its leader's start has moved. Above the high watermark it
// returns ErrOffsetOutOfRange (P11). At or below the start it does nothing. The next
// CheckRetention removes the segments below.
func (l *Log) IncrementStartOffset(to int64) error {
	if l.durable() && to > l.FlushedOffset() && to <= l.HighWatermark() { // other replicas have committed these records
		if err := l.Flush(); err != nil { // otherwise a crash could leave a log that ends below its start
			return err
		}
	}
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if hw := l.HighWatermark(); to > hw {
		return fmt.Errorf("%w: the start of %s cannot be %d, above its high watermark %d", ErrOffsetOutOfRange, l.name(), to, hw)
	}
	l.moveStart(to)
	return nil
}

func (l *Log) moveStart(to int64) {
	if to <= l.start {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.start = to
	l.epochs.TruncateStart(to)
	l.forgetDamage(to, l.end+1)
	l.touched = true
}

// retireSegments moves the log start past the segments that retention.ms and
// retention.bytes expire, and describes the move. It changes no file, except
// that it creates a new active segment if all segments expire.
//
// Only whole segments below the high watermark expire, the oldest first. An empty
// active segment is kept. So the log start never exceeds the committed offset (P11).
func (l *Log) retireSegments() (moved *facts.Event, _ error) {
	if l.config.Load().Delete {
		if err := l.survey(); err != nil {
			return nil, err
		}
	}
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return nil, err
	}
	now, configsKnown := l.env.expiry()
	if !configsKnown {
		return nil, nil
	}
	c := l.config.Load()
	if !c.Delete || l.hasEvicted() { // then retention begins in the bucket
		return nil, nil
	}
	n, err := l.expired(c, now)
	if err != nil || n == 0 {
		return nil, err
	}
	if n == len(l.segments) {
		if _, err := l.roll(l.end, c); err != nil {
			return nil, err
		}
	}
	if to := l.segments[n].base; to > l.start {
		newest := l.newestMs(l.segments[n-1])
		moved = new(l.RetentionEvent(l.start, to, newest, c.RetentionMs >= 0 && now-newest > c.RetentionMs))
		l.moveStart(to)
	}
	return moved, nil
}

// KeepFrom sets the RetentionLimit of a mirrored topic. The limit is 0 until then. It stays 0 on a
// follower, which deletes only up to its leader's log start.
func (l *Log) KeepFrom(offset int64) { l.keepFrom.Store(offset) }

// RetentionLimit is the offset from which on retention deletes nothing.
func (l *Log) RetentionLimit() int64 {
	if l.config.Load().Mirror == "" {
		return math.MaxInt64
	}
	return l.keepFrom.Load()
}

// expired counts the expired segments, beginning with the first.
func (l *Log) expired(c *config.Topic, now int64) (int, error) {
	hw, excess := l.HighWatermark(), l.Size()-c.RetentionBytes
	if s := l.unnamedSegment(); s != nil {
		hw = min(hw, s.base-1)
	}
	for i, s := range l.segments {
		upper := l.upper(i)
		if upper > hw || s == l.active() && s.size == 0 {
			return i, nil
		}
		tooMuch := c.RetentionBytes >= 0 && excess-s.size >= 0
		tooOld, err := l.tooOld(s, c.RetentionMs, now)
		if (tooOld || s.size == 0) && i+1 < len(l.segments) && l.mayLackNewest(s, upper) {
			tooOld, err = l.tooOld(l.segments[i+1], c.RetentionMs, now) // it was written later
		}
		if err != nil {
			return 0, err
		}
		if (!tooMuch && !tooOld || upper > l.RetentionLimit()) && upper > l.start {
			return i, nil
		}
		excess -= s.size
	}
	return len(l.segments), nil
}

// mayLackNewest tells whether damage may hide the newest record of a segment that ends at upper.
func (l *Log) mayLackNewest(s *segment, upper int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at, _ := l.damageAt(upper - 1)
	return at != nil || s.wrongTimes && l.hasDamage(s)
}

// tooOld tells whether the newest record of a segment is older than retentionMs.
// For a segment without timestamps the modification time of its file counts.
func (l *Log) tooOld(s *segment, retentionMs, now int64) (bool, error) {
	if retentionMs < 0 {
		return false, nil
	}
	largest, err := l.largest(s)
	if err != nil {
		return false, err
	}
	if largest.Timestamp >= 0 {
		return now-largest.Timestamp > retentionMs, nil
	}
	modified, ok := l.lastModifiedMs(s)
	return ok && now-modified > retentionMs, nil
}

// DeleteBelowStart removes the segments that are completely below the local start, and
// returns their number. A Manager calls it after the start is durable, so that a
// crash that leaves some of the files shows no hole. A log without a Manager removes
// the oldest first, and each removal is durable before the next one.
//
// Readers with a Slice of such a segment are not affected. In a Manager the files are
// renamed to .deleted and removed after file.delete.delay.ms. Appends continue
// meanwhile.
func (l *Log) DeleteBelowStart() (int, error) {
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	gone, begin, err := l.belowStart()
	if err != nil || len(gone) == 0 {
		return 0, err
	}
	if err := l.keepSnapshots(gone, begin); err != nil {
		return 0, err
	}
	l.dir.deleting.Add(1)
	defer l.dir.deleting.Add(-1)
	l.dropFirst(len(gone))
	if err := l.discard(gone); err != nil {
		return len(gone), err
	}
	// If a segment existed after a crash without its snapshot, the earlier state of
	// its producers would be lost.
	if err := l.env.fs.SyncDir(l.path); err != nil {
		return len(gone), l.dir.fail(err)
	}
	l.write.Lock()
	old := l.forgetSnapshots(func(offset int64) bool { return offset < begin })
	l.write.Unlock()
	l.removeSnapshots(old)
	return len(gone), nil
}

// belowStart lists the segments that are completely below the log start on disk, and
// returns the base of the first remaining segment.
func (l *Log) belowStart() (gone []*segment, begin int64, err error) {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return nil, 0, err
	}
	limit := l.start
	if l.dir.flusher != nil {
		limit = min(limit, l.dir.startOnDisk(l))
	}
	n := 0
	for l.segments[n] != l.lastNamed() && l.segments[n+1].base <= max(limit, l.evictedTo) {
		n++
	}
	if covered := l.coveredUpTo(n); covered < n {
		l.snapshots.wanted.Store(true)
		n = covered
	}
	return l.segments[:n:n], l.segments[n].base, nil
}

// coveredUpTo returns how many of the first n segments may be removed. The producer
// state of their batches must be in a snapshot that a recovery uses, even after a
// crash that removed only some of them. This is a snapshot at or below the recovery
// point, or one at the base of the first segment that stays, where a recovery finishes
// the removal. The caller holds write and mu.
func (l *Log) coveredUpTo(n int) int {
	point := l.point
	if l.dir.flusher != nil {
		point = min(point, l.dir.pointOnDisk(l))
	}
	i, found := slices.BinarySearch(l.snapshots.offsets, point)
	if !found || l.isBase(point) { // from a base, a recovery also reads the segment before it
		i--
	}
	byBase := n
	for byBase > 0 && !l.hasSnapshot(l.segments[byBase].base) {
		byBase--
	}
	if i < 0 {
		return byBase
	}
	byPoint := 0
	for byPoint < n && l.segments[byPoint+1].base <= l.snapshots.offsets[i] {
		byPoint++
	}
	return max(byBase, byPoint)
}

// dropFirst removes the first n segments from the list.
func (l *Log) dropFirst(n int) {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	gone := l.segments[:n]
	l.replaceSegments(slices.Clone(l.segments[n:]))
	for _, s := range gone {
		s.unpin()
	}
}

// keepSnapshots makes the producer snapshots of coveredUpTo durable. The caller
// holds Log.reshaping.
func (l *Log) keepSnapshots(gone []*segment, begin int64) error {
	l.mu.Lock()
	upTo := max(begin, l.point)
	l.mu.Unlock()
	l.write.Lock()
	var unsynced []int64
	for _, offset := range l.snapshots.unsynced {
		if offset > gone[0].base && offset <= upTo {
			unsynced = append(unsynced, offset)
		}
	}
	l.write.Unlock()
	if len(unsynced) == 0 {
		return nil
	}
	for _, offset := range unsynced {
		if err := vfs.IgnoreNotExist(syncFile(l.env.fs, l.snapshotPath(offset))); err != nil {
			return l.dir.fail(err)
		}
	}
	if err := l.env.fs.SyncDir(l.path); err != nil {
		return l.dir.fail(err)
	}
	l.snapshotsSynced(unsynced)
	return nil
}

// discard removes the files of segments that are no longer in the list, at once or
// later.
func (l *Log) discard(gone []*segment) error {
	delay := l.deleteDelay()
	if l.dir.flusher == nil || delay <= 0 || l.HasEvicted() {
		return l.removeInSteps(gone)
	}
	due := l.env.now().Add(delay)
	for _, s := range gone {
		for _, f := range s.all() {
			path := f.Path() + logfile.DeletedSuffix
			if err := f.RetireTo(path); err != nil {
				return l.dir.fail(err)
			}
			l.dir.trash.add(trashItem{path: path, due: due})
		}
	}
	return nil
}

func (l *Log) removeInSteps(gone []*segment) error {
	for one := range slices.Chunk(gone, 1) {
		if err := l.dir.disk.Do(iosched.Request{Kind: iosched.Deletion}, func() error { return l.removeNow(one) }); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) removeNow(gone []*segment) error {
	for _, s := range gone {
		if err := s.removeFiles(); err != nil {
			return l.dir.fail(err)
		}
		if l.dir.flusher != nil {
			continue
		}
		if err := l.env.fs.SyncDir(l.path); err != nil {
			return l.dir.fail(err)
		}
	}
	return nil
}

// removeSegments removes segments from the list and deletes their files at once.
func (l *Log) removeSegments(gone []*segment) error {
	l.mu.Lock()
	l.replaceSegments(slices.DeleteFunc(slices.Clone(l.segments), func(s *segment) bool { return slices.Contains(gone, s) }))
	for _, s := range gone {
		s.unpin()
	}
	l.mu.Unlock()
	return l.removeNow(gone)
}
