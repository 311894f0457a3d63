package storage

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"syscall"

	"ottla/internal/iosched"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Future is a copy of a log that will replace it: in another log dir to move it
// (KIP-113), or in the same one to repair it. One goroutine may use it.
//
//  1. Copy appends the log's batches to a new log in a folder …-future. Fill adds
//     what cannot be read, from another replica. The log stays in use, but is not
//     compacted.
//  2. The owner stops the appends. Promote copies the rest, closes the copy durably
//     and marks it as complete.
//  3. The old folder is renamed to …-delete, durably.
//  4. The copy gets the partition's name and is opened.
//
// After a crash the old folder wins if it exists. Otherwise step 4 is repeated.
//
// Rejected: repairing bytes in place. Indexes, epochs and producers that were built
// around the damage would stay wrong, and a compacted replica has other bytes.
type Future struct {
	source, copy *Log
	dir          *dir
	// generation is the source's generation when the copy was last compared with it.
	generation uint64
	// emptied is the source's Log.emptied at that time.
	emptied uint64
	// holesBelow is an offset above all records that compaction had removed from the batches of Fill.
	holesBelow int64
	// filledTo is the end of the last batches of Fill or GiveUp.
	filledTo int64
	// keptTo is the end of the last damaged range whose bytes GiveUp has kept.
	keptTo int64
	// fate is what becomes of the source's folder.
	fate fate
	// unflushed is the number of bytes copied since the last flush.
	unflushed int
	buf       []byte
	// promoting is true once the old folder may have been renamed. The copy must not be removed then.
	promoting bool
}

// ErrUnreadable means that Future.Copy cannot read the next batches.
var ErrUnreadable = errors.New("records cannot be copied")

// ErrOtherBatches means that the copy has batches that are not the partition's. It ends inside a batch of
// another replica, or in a leader epoch that a later leader has replaced.
var ErrOtherBatches = errors.New("the replicas have different batches")

// NewFuture begins a copy of l in the dir with an id. The caller must call Close.
// Errors: ErrUnknownDir, ErrExists if l is being copied, ErrStorage.
func (m *Manager) NewFuture(l *Log, dirID [16]byte) (*Future, error) {
	m.mu.Lock()
	d, err := m.chooseDir(dirID)
	m.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if u, err := m.env.fs.Usage(d.path); err == nil && u.Free < uint64(l.Size()) {
		return nil, &StorageError{Dir: d.path, Err: fmt.Errorf("a copy of %s needs %d bytes: %w", l.name(), l.Size(), syscall.ENOSPC)}
	}
	if l.copying.Swap(true) {
		return nil, fmt.Errorf("%w: a copy of %s", ErrExists, l.name())
	}
	// A dir of its own keeps the copy out of the checkpoints.
	f := &Future{source: l, dir: d, fate: replaced, copy: newLog(&dir{env: m.env, path: d.path, disk: d.disk}, l.TP(), d.retiredPath(l.TP(), logfile.FutureDirSuffix), l.Config())}
	if _, err = f.copy.makeFolder(); err == nil {
		err = f.copy.load(logfile.Expected{Start: l.LocalStartOffset()}, false)
	}
	if err == nil && l.HasEvicted() {
		err = f.restartAt(f.EndOffset())
	}
	if err == nil {
		err = f.copy.Flush()
	}
	if err != nil {
		return nil, errors.Join(&StorageError{Dir: d.path, Err: err}, f.Close())
	}
	return f, nil
}

// EndOffset returns the next offset to copy. Any goroutine may call it.
func (f *Future) EndOffset() int64 { return f.copy.EndOffset() }

// Size returns the copied bytes. Any goroutine may call it.
func (f *Future) Size() int64 { return f.copy.Size() }

// Copy copies about 1 MiB of the batches below upTo and returns their size; 0 means
// that all are copied. After ErrUnreadable the caller may call Fill.
func (f *Future) Copy(upTo int64) (int, error) {
	if err := errors.Join(f.dir.failed(), f.dir.takesRecords(), f.align()); err != nil {
		return 0, err
	}
	slice, _, err := f.source.readChecked(iosched.Replication, f.EndOffset(), upTo, batchesBytes, true, checkAll)
	defer slice.Release()
	f.buf = slices.Grow(f.buf[:0], slice.Len())[:slice.Len()]
	if len(f.buf) > 0 {
		_, err = slice.ReadAt(f.buf, 0)
	}
	switch {
	case isClosed(err):
		return 0, err
	case errors.Is(err, ErrOffsetOutOfRange), errors.Is(err, ErrEvicted), errors.Is(err, ErrTruncated):
		return f.Copy(upTo) // the log has changed since align
	case err == nil:
		if err = f.append(f.buf); err == nil || errors.Is(err, ErrStorage) {
			return len(f.buf), err
		}
	}
	return 0, fmt.Errorf("%w: %s at offset %d: %w", ErrUnreadable, f.source.name(), f.EndOffset(), err)
}

// align begins again if retention or eviction has passed the copy, or if copied records were
// truncated.
func (f *Future) align() error {
	l, end, epoch := f.source, f.EndOffset(), f.copy.LatestEpoch()
	l.mu.Lock()
	start := l.localStart()
	truncated := l.generation != f.generation && end > start && l.epochs.At(end-1) != epoch
	recopied := l.emptied != f.emptied && end > start // the source was emptied: it has the same epochs, but perhaps fewer records
	again := truncated || recopied || end < start || end > l.end
	f.generation, f.emptied = l.generation, l.emptied
	l.mu.Unlock()
	if again || f.copy.StartOffset() > start {
		return f.restartAt(start)
	}
	return nil
}

// Compacted tells whether the log is compacted on this disk, and not in the bucket.
func (f *Future) Compacted() bool {
	c := f.source.config.Load()
	return c.Compact && !c.Remote.Enable
}

// KeepSource lets Promote keep the whole old folder as …-stray. That is for a copy in which another replica's
// batches replace intact ones, because that replica may be the wrong one.
func (f *Future) KeepSource() { f.fate = stray }

// Restart empties the copy.
func (f *Future) Restart() error { return f.restartAt(f.source.LocalStartOffset()) }

// restartAt empties the copy. It inherits the transactions that began among evicted records.
func (f *Future) restartAt(start int64) error {
	l, e := f.source, Evicted{LogStart: start, LocalStart: start}
	l.write.Lock()
	if l.hasEvicted() && l.hasSnapshot(start) {
		e.Producers, _ = l.readSnapshot(start)
	}
	l.write.Unlock()
	return f.copy.StartEvicted(e)
}

func (f *Future) append(batches []byte) error {
	from := f.EndOffset()
	if err := f.copy.AppendFetched(batches, math.MaxInt32); err != nil {
		return err
	}
	if err := f.readBack(from, batches); err != nil {
		return &StorageError{Dir: f.dir.path, Err: err}
	}
	f.copy.SetHighWatermark(f.source.HighWatermark())
	f.copy.writeBack(iosched.Request{Kind: iosched.Replication})
	f.unflushed += len(batches)
	if f.unflushed < flushAhead {
		return nil
	}
	f.unflushed = 0
	_, err := f.copy.MoveRecoveryPoint() // so that Promote has little to write
	return errors.Join(err, f.copy.Flush())
}

// readBack compares the copy from an offset on with the batches that were appended there.
func (f *Future) readBack(from int64, batches []byte) error {
	for from < f.EndOffset() {
		slice, err := f.copy.ReadFor(iosched.Replication, from, f.EndOffset(), len(batches), true)
		if err != nil {
			return err
		}
		var sum vfs.Checksum
		size := 0 // a slice ends with its segment
		for b, rest, err := record.Next(batches); err == nil && (size == 0 || size < slice.Len()); b, rest, err = record.Next(rest) {
			sum.Add(b)
			size, from, batches = size+len(b), b.NextOffset(), rest
		}
		err = sum.Verify(f.copy.path, &slice)
		slice.Release()
		if err != nil || size == 0 {
			return err
		}
	}
	return nil
}

// Fill appends committed batches of another replica, from EndOffset on. It takes only batches that the
// log must have had: they are below its high watermark, or have the same leader epoch there (R13). If
// there is no such batch, the error is ErrUnreadable.
func (f *Future) Fill(batches []byte) error {
	l, size := f.source, 0
	if f.copy.Size() > 0 && f.copy.LatestEpoch() < l.EpochAt(f.EndOffset()-1) && f.filledTo != f.EndOffset() {
		return fmt.Errorf("%w: %s has an earlier leader epoch at offset %d", ErrOtherBatches, l.name(), f.EndOffset()-1)
	}
	for b, rest, err := record.Next(batches); err == nil; b, rest, err = record.Next(rest) {
		if b.BaseOffset() < f.EndOffset() && f.copy.Size() > 0 {
			return fmt.Errorf("%w: %s at offset %d", ErrOtherBatches, l.name(), f.EndOffset())
		}
		if b.LastOffset() >= l.EndOffset() || b.LastOffset() >= l.HighWatermark() && !l.EpochFits(b) {
			break
		}
		size += len(b)
	}
	if size == 0 {
		return fmt.Errorf("%w: the other replica does not have offset %d of %s", ErrUnreadable, f.EndOffset(), l.name())
	}
	if l.config.Load().Compact {
		f.holesBelow = max(f.holesBelow, endOfHoles(batches[:size], f.EndOffset()))
	}
	err := f.append(batches[:size])
	f.filledTo = f.EndOffset()
	return err
}

// DamageEnd returns the offset after the damaged range at EndOffset, or EndOffset if the log knows of no such range.
func (f *Future) DamageEnd() int64 {
	from := f.EndOffset()
	f.source.mu.Lock()
	defer f.source.mu.Unlock()
	at, _ := f.source.damageAt(from)
	if at == nil {
		return from
	}
	return at.To
}

// OpenTransactions returns the first offsets of the transactions that are open at EndOffset.
func (f *Future) OpenTransactions() (firsts []int64) {
	f.copy.mu.Lock()
	defer f.copy.mu.Unlock()
	for _, p := range f.copy.producers.ByID {
		if p.TxnFirst != logfile.NoOffset {
			firsts = append(firsts, p.TxnFirst)
		}
	}
	slices.Sort(firsts)
	return firsts
}

// GiveUp fills the offsets from EndOffset to end with a batch without records, as compaction leaves
// it. Consumers read past such a batch, and no offset is used twice. Most of the damaged bytes may be
// intact, so the copy keeps them in a .cut file.
func (f *Future) GiveUp(end int64) error {
	l, from := f.source, f.EndOffset()
	for _, d := range l.Damaged() {
		if f.keptTo <= d.From && d.From <= from && from < d.To && d.Pos < d.End {
			f.keptTo = d.To
			l.mu.Lock()
			part := &segment{base: d.Segment, file: l.segments[floor(l.segments, d.Segment)].file, size: d.End}
			l.mu.Unlock()
			l.env.log.Warn("keeping the bytes of damaged records", "log", l.path, "offset", from, "kept in", f.copy.keep([]*segment{part}, d.Pos))
		}
	}
	empty, err := record.NewBuilder(record.BuilderOptions{
		BaseOffset: from, LastOffsetDelta: int32(end - from - 1), MaxTimestamp: record.NoTimestamp,
		LeaderEpoch: max(l.EpochAt(from), f.copy.LatestEpoch(), 0),
	}).Build()
	if err != nil {
		return err
	}
	f.filledTo = end
	return f.append(empty)
}

// Promote copies the remaining batches, replaces the old folder with the copy, and returns the new log.
// Nobody may append to the old log, truncate or delete it meanwhile. After an error the old log is
// still in use, unless the error is ErrClosed.
func (f *Future) Promote() (*Log, error) {
	defer f.listStart(false)
	if err := f.complete(); err != nil {
		return nil, err
	}
	f.promoting = true
	l, err := f.swap()
	m, key := f.dir.manager, f.source.key()
	m.mu.Lock()
	f.source.dir.logs--
	m.sorted = nil
	if err != nil {
		delete(m.logs, key)
		m.broken[key] = err
		m.mu.Unlock()
		f.source.retire(logfile.ErrClosed)
		return nil, errors.Join(logfile.ErrClosed, err)
	}
	m.logs[key] = l
	m.addToLists(l)
	f.dir.logs++
	m.mu.Unlock()
	_ = m.env.fs.Remove(filepath.Join(l.path, logfile.CompleteFile)) // it means nothing in this folder
	return l, nil
}

// complete copies the remaining batches and the state that they do not show, closes the copy durably,
// and marks it as complete.
func (f *Future) complete() (err error) {
	l := f.source
	for n := 1; n > 0; {
		if n, err = f.Copy(math.MaxInt64); err != nil {
			return err
		}
	}
	if f.EndOffset() != l.EndOffset() {
		return fmt.Errorf("%w: the last batch of %s ends at %d, the log at %d", ErrUnreadable, l.name(), f.EndOffset(), l.EndOffset())
	}
	l.mu.Lock()
	for id, p := range l.producers.ByID {
		// The copy lacks a producer whose batches were deleted. But if its open transaction begins
		// within the log, the batches are missing because of damage, and the producer is left out.
		if f.copy.producers.ByID[id] == nil && p.TxnFirst < l.localStart() {
			f.copy.producers.Load(*p)
		}
	}
	evicted := l.evictedBelow(l.evictedTo)
	l.mu.Unlock()
	if err := f.copy.Close(); err != nil {
		return err
	}
	if evicted.LogStart < evicted.LocalStart {
		if err := f.copy.writeEvicted(evicted); err != nil {
			return err
		}
	}
	if s, _ := l.removalsToSave(f.holesBelow); s != (savedRemovals{}) {
		if err := f.copy.writeRemovals(s); err != nil {
			return err
		}
	}
	if f.dir != l.dir {
		if err := f.dir.forget(l.key()); err != nil {
			return err
		}
	}
	f.listStart(true)
	if err := f.dir.writeStarts(); err != nil {
		return err
	}
	mark := logfile.WithTextChecksum(fmt.Appendln(nil, l.tp.Topic, l.tp.Partition))
	return vfs.WriteFileAtomic(l.env.fs, filepath.Join(f.copy.path, logfile.CompleteFile), mark, 0o644)
}

// listStart adds the log to the new dir's inventory and its checkpoint file of starts, or removes it again.
// That covers the time until the dir has the log. Otherwise deleted records would return after a crash.
func (f *Future) listStart(listed bool) {
	d := f.dir
	d.writing.Lock()
	defer d.writing.Unlock()
	d.arriving = slices.DeleteFunc(d.arriving, func(x *Future) bool { return x == f })
	if listed {
		d.arriving = append(d.arriving, f)
	}
}

// swap renames the old folder to …-delete, gives the copy the partition's name, and opens it.
func (f *Future) swap() (*Log, error) {
	old := f.source
	items, err := old.retireFolder(f.fate)
	if err != nil {
		return nil, err
	}
	if err := old.env.fs.SyncDir(old.dir.path); err != nil {
		return nil, old.dir.fail(err)
	}
	if err := f.dir.promote(f.copy.path, old.key()); err != nil {
		return nil, err
	}
	l := newLog(f.dir, old.tp, f.dir.partitionPath(old.key()), old.Config())
	recorded := &logfile.LogEntry{Start: old.start, GapsKnown: true, Gaps: f.copy.gaps}
	if err := l.load(logfile.Expected{Entry: recorded, Clean: true, Point: old.end}, false); err != nil {
		l.retire(logfile.ErrClosed)
		return nil, f.dir.writeFailed(err)
	}
	l.producers, l.appendTime, l.configured, l.touched = f.copy.producers, old.appendTime, true, true
	l.countProducers()
	if e, ok := old.epochs.Latest(); ok {
		l.epochs.AssignNewer(e.Epoch, e.Start) // it may have no batch
	}
	l.SetHighWatermark(old.HighWatermark())
	old.dir.trash.add(items...)
	return l, nil
}

// promote gives the folder of a complete copy its partition's name.
func (d *dir) promote(path string, key logfile.PartitionKey) error {
	err := d.env.fs.Rename(path, d.partitionPath(key))
	if err == nil {
		err = d.env.fs.SyncDir(d.path)
	}
	return d.fail(err)
}

// Close removes the copy, unless it has replaced the log.
func (f *Future) Close() error {
	defer f.source.copying.Store(false)
	f.copy.retire(logfile.ErrClosed)
	if f.promoting {
		return nil
	}
	return f.dir.discardFuture(f.copy.path, f.source.TP())
}

// discardFuture makes sure that a copy is never promoted, and puts it into the trash.
func (d *dir) discardFuture(path string, tp TopicPartition) error {
	gone := d.retiredPath(tp, logfile.DeleteDirSuffix)
	if err := errors.Join(vfs.IgnoreNotExist(d.env.fs.Rename(path, gone)), d.env.fs.SyncDir(d.path)); err != nil {
		return d.writeFailed(err)
	}
	d.trash.add(trashItem{path: gone})
	return nil
}
