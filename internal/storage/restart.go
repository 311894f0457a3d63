package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// TruncateFullyAndStartAt removes everything. The log is then empty and begins at
// offset. It is for followers whose leader no longer has the next offset.
//
// A crash leaves the whole old log or an empty one at offset, because a part of a
// compacted log does not show the state of its producers:
//
//  1. offset is written to the file .ottla_restart.
//  2. A start above all records is written to log-start-offset-checkpoint. From
//     then on a recovery begins with an empty log there. That start may be above
//     committed records, so finishRestart then does all steps again.
//  3. The old log is removed, and the new one is made durable.
//  4. The start of the new log replaces the first one in the checkpoint.
//  5. .ottla_restart is removed.
//
// A log outside a Manager has no such checkpoint. It is never compacted, and a
// crash leaves a prefix of it.
func (l *Log) TruncateFullyAndStartAt(offset int64) error {
	if err := l.ensureFolder(); err != nil {
		return err
	}
	return l.lockAndRestart(Evicted{LogStart: offset, LocalStart: offset})
}

// StartEvicted is TruncateFullyAndStartAt(e.LocalStart) for a log whose earlier records are in
// the bucket.
func (l *Log) StartEvicted(e Evicted) error {
	if e.LogStart < 0 || e.LogStart > e.LocalStart {
		return fmt.Errorf("%w: %s cannot start at %d with the local start %d", ErrOffsetOutOfRange, l.name(), e.LogStart, e.LocalStart)
	}
	epochs := logfile.EpochCache{Entries: slices.Clone(e.Epochs)}
	epochs.TruncateStart(e.LogStart)
	epochs.TruncateEnd(e.LocalStart)
	e.Epochs = epochs.Entries
	return l.dir.manager.whileMarked(func() error { return l.lockAndRestart(e) })
}

func (l *Log) lockAndRestart(e Evicted) error {
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	l.write.Lock()
	defer l.write.Unlock()
	l.flushing.Lock()
	defer l.flushing.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.restart(e)
}

func (l *Log) restart(e Evicted) error {
	if err := l.putOnDisk(); err != nil {
		return err
	}
	if l.dir.flusher == nil {
		return l.startEmptyAt(e)
	}
	if err := l.leaveJournal(); err != nil {
		return err
	}
	plan := append(fmt.Appendln(nil, e.LocalStart), logfile.EncodeEvicted(e)...) // the second part has a checksum
	err := vfs.WriteFileAtomic(l.env.fs, l.restartPath(), plan, 0o644)
	if err == nil {
		err = l.saveStartAboveAll(max(e.LocalStart, l.end+1))
	}
	if err != nil {
		return errors.Join(err, l.endRestart())
	}
	if err := l.startEmptyAt(e); err != nil {
		return err
	}
	if err := l.saveStartAboveAll(0); err != nil {
		return l.dir.fail(err)
	}
	return l.endRestart()
}

func (l *Log) restartPath() string { return filepath.Join(l.path, logfile.RestartFile) }

// endRestart durably removes .ottla_restart.
func (l *Log) endRestart() error {
	err := vfs.IgnoreNotExist(l.env.fs.Remove(l.restartPath()))
	if err == nil {
		err = l.env.fs.SyncDir(l.path)
	}
	return l.dir.fail(err)
}

// finishRestart completes a TruncateFullyAndStartAt that a crash has interrupted. A log with records
// stays: the crash came before the log was given up, or Kafka has used the folder since. It is called
// when all logs of the dir are loaded, because it writes their checkpoints.
func (l *Log) finishRestart() error {
	text, err := vfs.ReadFile(l.env.fs, l.restartPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if l.StartOffset() < l.EndOffset() {
		return l.endRestart()
	}
	e, err := decodeRestart(string(text))
	switch {
	case err != nil: // the log is empty, so its leader tells it where to begin
		l.env.repaired(l.restartPath(), "it was damaged, and was removed: "+err.Error())
		return l.endRestart()
	case e.LogStart < e.LocalStart || len(e.Producers) > 0:
		return l.StartEvicted(e)
	}
	return l.TruncateFullyAndStartAt(e.LocalStart)
}

// decodeRestart parses .ottla_restart. Earlier releases may have written only its first line.
func decodeRestart(text string) (Evicted, error) {
	line, rest, _ := strings.Cut(text, "\n")
	if rest != "" {
		return logfile.DecodeEvicted([]byte(rest))
	}
	offset, err := strconv.ParseUint(line, 10, 63)
	return Evicted{LogStart: int64(offset), LocalStart: int64(offset)}, err
}

// startEmptyAt removes all segments and snapshots, and durably begins an empty log at e.LocalStart.
func (l *Log) startEmptyAt(e Evicted) error {
	offset := e.LocalStart
	err := l.lowerRecoveryPoint(offset)
	if err == nil {
		err = l.forgetCleaned()
	}
	if err == nil && l.evictedTo > 0 {
		err = l.removeEvicted()
	}
	if err != nil {
		return l.dir.fail(err) // on disk the log is already given up
	}
	old := l.segments
	s := openSegment(l.env.files, l.path, offset)
	s.startEmpty(l.env.nowMs())
	l.mu.Lock()
	l.shorten([]*segment{s}, offset)
	l.inherit(e)
	l.mu.Unlock()
	if err := l.dropSegments(old); err != nil {
		return err
	}
	l.dropSnapshots(func(int64) bool { return true })
	fresh, err := l.createSegment(offset, l.config.Load())
	if err != nil {
		return l.dir.fail(err) // there is no active segment now
	}
	l.mu.Lock()
	l.replaceSegments([]*segment{fresh})
	l.names++
	l.mu.Unlock()
	// A recovery must not load the epochs of the old log: there are no batches that
	// would correct them.
	if err := vfs.WriteFileAtomic(l.env.fs, l.epochsPath(), logfile.EncodeEpochs(e.Epochs), 0o644); err != nil {
		return l.dir.fail(err)
	}
	if err := l.saveInherited(e); err != nil {
		return l.dir.fail(err)
	}
	return l.syncFiles()
}

// inherit sets the state of an empty log. The caller holds write and mu.
func (l *Log) inherit(e Evicted) {
	l.start, l.evictedTo, l.hw, l.flushState.flushed, l.flushState.synced = e.LogStart, 0, e.LocalStart, e.LocalStart, e.LocalStart
	if e.LogStart < e.LocalStart {
		l.evictedTo = e.LocalStart
	}
	l.damage = nil
	l.epochs.Clear()
	for _, x := range e.Epochs {
		l.epochs.Assign(x.Epoch, x.Start)
	}
	l.producers = logfile.ProducersOf(e.Producers)
	l.truncations++
	l.countProducers()
}

// saveInherited makes the producers and the evicted range durable, because no batch of the new log
// shows them.
func (l *Log) saveInherited(e Evicted) error {
	if len(e.Producers) > 0 {
		if err := vfs.WriteFileAtomic(l.env.fs, l.snapshotPath(e.LocalStart), logfile.EncodeSnapshot(e.Producers), 0o644); err != nil {
			return err
		}
		l.snapshots.offsets = append(l.snapshots.offsets, e.LocalStart)
	}
	if !l.hasEvicted() {
		return nil
	}
	return l.writeEvicted(e)
}

// saveStartAboveAll writes a log start above all records to disk, so that a recovery begins
// with an empty log there; 0 removes it. The caller holds write.
func (l *Log) saveStartAboveAll(above int64) error {
	l.mu.Lock()
	l.givenUp = above
	l.mu.Unlock()
	err := l.dir.writeStarts()
	if err != nil {
		l.mu.Lock()
		l.givenUp = 0
		l.mu.Unlock()
	}
	return err
}
