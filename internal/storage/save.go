package storage

import (
	"errors"
	"io/fs"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// snapshotEvery is the number of bytes between two producer snapshots of the active
// segment. It is what a recovery reads below the recovery point.
const snapshotEvery = 256 << 10

// saved describes what save wrote of a log and what must still be made durable.
type saved struct {
	log        *Log
	generation uint64
	point      int64 // the new recovery point, once all is durable
	end        int64 // the point may rise to it, if the records below it are synced meanwhile
	bytes      int64 // Log.unsaved at the time of the save
	indexes    []*logfile.Index
	snapshots  []int64
	names      []string
	epochs     bool // the leader epochs were written to a temporary file
	newNames   bool // files were created, or will be by rename
}

// save writes the data that a recovery from the synced offset needs: index entries,
// leader epochs, a producer snapshot. With closing it also does what Kafka does when
// it closes a log: the last time index entry, indexes truncated to their entries, a
// snapshot at the end. Appends wait while the files are written to the page cache, at
// most once a minute. With a busy disk this takes 1.4 ms at the 90th percentile and
// 10 ms at the 99th. The data becomes durable in these steps:
//
//  1. sync, or a syncfs, makes the content durable.
//  2. rename gives the leader epochs their name.
//  3. syncNames, or another syncfs, makes this name durable.
//  4. finish moves the recovery point.
func (l *Log) save(closing bool) (saved, error) {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return saved{}, err
	}
	if closing {
		if err := l.rewriteWrongIndexes(); err != nil {
			return saved{}, l.dir.fail(err)
		}
	}
	s := saved{log: l, point: l.syncedOffset(), generation: l.generation}
	if !l.touched || l.unmade {
		return s, nil
	}
	l.mu.Lock()
	s.end, s.bytes = l.end, l.unsaved
	if closing {
		l.active().finish()
	}
	l.mu.Unlock()
	if err := l.spillAll(closing); err != nil {
		return saved{}, err
	}
	if closing || l.snapshots.wanted.Load() || l.snapshots.appended >= max(snapshotEvery, logfile.SnapshotBytes(len(l.producers.ByID))) {
		l.takeSnapshot(l.end)
	}
	if err := l.saveEpochs(&s); err != nil {
		return saved{}, err
	}
	for _, x := range l.segments {
		for _, index := range x.indexes() {
			if index.Unsynced {
				index.Unsynced = false
				s.indexes = append(s.indexes, index)
				s.newNames = s.newNames || index.NameUnsynced
				index.NameUnsynced = false
			}
		}
	}
	for _, offset := range l.snapshots.unsynced {
		s.names = append(s.names, l.snapshotPath(offset))
	}
	s.newNames = s.newNames || len(l.snapshots.unsynced) > 0
	s.snapshots = slices.Clone(l.snapshots.unsynced)
	return s, nil
}

// saveEpochs writes the leader epochs to a temporary file if they changed.
func (l *Log) saveEpochs(s *saved) error {
	if !l.epochs.Changed {
		return nil
	}
	name := l.epochsPath() + vfs.TempSuffix
	if err := writeFile(l.env.fs, name, logfile.EncodeEpochs(l.epochs.Entries)); err != nil {
		return l.dir.writeFailed(err)
	}
	l.mu.Lock()
	l.epochs.Changed = false
	l.mu.Unlock()
	s.names = append(s.names, name)
	s.epochs, s.newNames = true, true
	return nil
}

// spillAll writes the new index entries of all segments. With closing it also
// creates missing index files. A log without appends since the last save gives up the
// memory that speeds up reads at its end.
func (l *Log) spillAll(closing bool) error {
	l.mu.Lock()
	idle := l.point == l.end
	if idle {
		l.recent.reset()
	}
	l.mu.Unlock()
	for _, s := range l.segments {
		err := s.spill()
		if err == nil && closing {
			err = s.createIndexes()
		}
		if err != nil {
			return l.dir.writeFailed(err)
		}
		keep := logfile.KeepEntries
		if idle || s != l.active() {
			keep = 0
		}
		l.mu.Lock()
		s.spilled(keep)
		l.mu.Unlock()
	}
	return nil
}

// contents returns the number of files that sync makes durable.
func (s *saved) contents() int { return len(s.indexes) + len(s.names) }

// sync makes the files of save durable, one by one. It skips files that were removed
// meanwhile.
func (s *saved) sync() error {
	l := s.log
	for _, x := range s.indexes {
		if err := x.Sync(); err != nil && !errors.Is(err, logfile.ErrClosed) && !errors.Is(err, fs.ErrNotExist) {
			return l.dir.fail(err)
		}
	}
	for _, name := range s.names {
		if err := vfs.IgnoreNotExist(syncFile(l.env.fs, name)); err != nil {
			return l.dir.fail(err)
		}
	}
	return nil
}

// rename gives the leader epochs their name. This may take as long as a flush, so
// appends continue meanwhile.
func (s *saved) rename() error {
	if !s.epochs {
		return nil
	}
	l := s.log
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	l.mu.Lock()
	closed, stale := l.closed != nil, l.generation != s.generation
	l.epochs.Changed = l.epochs.Changed || stale
	l.mu.Unlock()
	if closed || stale {
		return nil // the folder was renamed, or the log was truncated
	}
	return l.dir.writeFailed(l.env.fs.Rename(l.epochsPath()+vfs.TempSuffix, l.epochsPath()))
}

// folders returns the number of folders that syncNames makes durable.
func (s *saved) folders() int {
	if s.newNames {
		return 1
	}
	return 0
}

func (s *saved) syncNames() error {
	if !s.newNames {
		return nil
	}
	if err := s.log.env.fs.SyncDir(s.log.path); vfs.IgnoreNotExist(err) != nil {
		return s.log.dir.fail(err)
	}
	return nil
}

// undo is called instead of finish if a step failed and the dir is still online. The
// next save must then repeat the work.
func (s *saved) undo() {
	l := s.log
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, x := range s.indexes {
		x.Unsynced, x.NameUnsynced = true, true
	}
	l.epochs.Changed = l.epochs.Changed || s.epochs
}

// includeSynced raises the point over the records that were synced since save.
func (s *saved) includeSynced() { s.point = max(s.point, min(s.end, s.log.syncedOffset())) }

// finish moves the recovery point, unless the log was truncated since save: then the
// durable names may belong to other snapshots.
func (s *saved) finish() {
	l := s.log
	l.mu.Lock()
	current := l.generation == s.generation
	if current {
		l.point = max(l.point, s.point)
		l.unsaved, l.savedMs = max(l.unsaved-s.bytes, 0), l.env.nowMs()
	}
	l.mu.Unlock()
	if current && len(s.snapshots) > 0 {
		l.snapshotsSynced(s.snapshots)
	}
}

// MoveRecoveryPoint writes the data that a recovery needs, and returns the recovery point: the offset
// below which everything is durable. It is for the owner of a log outside a Manager, who passes the
// result to OpenLog. A Manager does this for its own logs. Two calls must not overlap.
func (l *Log) MoveRecoveryPoint() (point int64, err error) { return l.moveRecoveryPoint(false) }

func (l *Log) moveRecoveryPoint(closing bool) (int64, error) {
	s, err := l.save(closing)
	if err != nil {
		return 0, err
	}
	for _, step := range []func(*saved) error{(*saved).sync, (*saved).rename, (*saved).syncNames} {
		if err := step(&s); err != nil {
			s.undo()
			return 0, err
		}
	}
	s.finish()
	return s.point, nil
}

// Close flushes the log, leaves the folder in the state of a clean stop of Kafka, and
// closes the files. It is for logs outside a Manager.
func (l *Log) Close() error {
	err := l.Flush()
	if err == nil {
		_, err = l.moveRecoveryPoint(true)
	}
	l.retire(logfile.ErrClosed)
	if isClosed(err) {
		return nil
	}
	return err
}

// retire closes the log. Later calls get err. Slices stay readable.
func (l *Log) retire(err error) {
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	l.write.Lock()
	defer l.write.Unlock()
	l.flushing.Lock()
	defer l.flushing.Unlock()
	l.markClosed(err)
}

// markClosed is retire for a caller that holds reshaping, write and flushing.
func (l *Log) markClosed(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed != nil {
		return
	}
	l.closed = err
	l.setCounted(producerCount{})
	l.countSegments(0)
	l.releaseUnnamed()
	for _, s := range l.segments {
		s.retire()
	}
}
