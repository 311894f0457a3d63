package storage

import (
	"errors"
	"path/filepath"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Evicted describes the records of a log that are only in the bucket.
type Evicted = logfile.Evicted

// LocalStartOffset returns the first offset that can be read from disk. The records between
// StartOffset and it are evicted.
func (l *Log) LocalStartOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.localStart()
}

func (l *Log) localStart() int64 { return max(l.start, l.evictedTo) }

// HasEvicted tells whether some records are only in the bucket.
func (l *Log) HasEvicted() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hasEvicted()
}

func (l *Log) hasEvicted() bool { return l.start < l.evictedTo }

// Evict raises the local start to a batch boundary, and removes the segments below. It does nothing if
// the offset is above the last stable offset, or if still returns false. It calls still while no
// truncation can run. Appends continue meanwhile. Each step is durable before the next:
//
//  1. The log is flushed, so that it never ends below its local start.
//  2. meta.properties of all dirs gets the version that other programs refuse.
//  3. .ottla_tier gets the local start, and the leader epochs below it.
//  4. The segments are removed like those below the log start.
func (l *Log) Evict(to int64, still func() bool) error {
	if l.FlushedOffset() < to {
		if err := l.Flush(); err != nil {
			return err
		}
	}
	if err := l.raiseLocalStart(to, still); err != nil {
		return err
	}
	if _, err := l.DeleteBelowStart(); err != nil || l.dir.manager == nil {
		return err
	}
	// Some segments may remain, because their removal needs a durable producer snapshot. Moving the
	// recovery point makes one. If they are small, that is left to the periodic tasks.
	if all, _ := l.BytesFrom(l.SegmentBase(l.LocalStartOffset())); l.Size()-all < flushAhead {
		return nil
	}
	if err := l.dir.moveRecoveryPoint(l); err != nil {
		return err
	}
	_, err := l.DeleteBelowStart()
	return err
}

// raiseLocalStart marks the dirs as incomplete, and makes the new local start durable in .ottla_tier.
func (l *Log) raiseLocalStart(to int64, still func() bool) error {
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	l.mu.Lock()
	err, e := l.usable(), l.evictedBelow(to)
	allowed := l.localStart() < to && to <= min(l.hw, l.flushState.flushed, l.producers.FirstUnstable())
	l.mu.Unlock()
	if err != nil || !allowed || !still() {
		return err
	}
	return l.dir.manager.whileMarked(func() error {
		if err := l.writeEvicted(e); err != nil {
			return l.dir.writeFailed(err)
		}
		l.write.Lock()
		defer l.write.Unlock()
		l.mu.Lock()
		defer l.mu.Unlock()
		l.evictedTo, l.touched = to, true
		l.forgetDamage(to, l.end+1)
		return nil
	})
}

// evictedBelow returns the content of .ottla_tier for a local start. The caller holds mu.
func (l *Log) evictedBelow(to int64) Evicted {
	epochs := logfile.EpochCache{Entries: slices.Clone(l.epochs.Entries)}
	epochs.TruncateEnd(to)
	return Evicted{LogStart: l.start, LocalStart: to, Epochs: epochs.Entries}
}

func (l *Log) writeEvicted(e Evicted) error {
	e.Producers = nil // they have their own file
	return vfs.WriteFileAtomic(l.env.fs, filepath.Join(l.path, logfile.TierFile), logfile.EncodeEvicted(e), 0o644)
}

func (l *Log) removeEvicted() error {
	return errors.Join(vfs.IgnoreNotExist(l.env.fs.Remove(filepath.Join(l.path, logfile.TierFile))), l.env.fs.SyncDir(l.path))
}

// settleEvicted removes .ottla_tier once the log start on disk has passed the evicted records.
func (l *Log) settleEvicted() {
	outdated := func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.evictedTo > 0 && l.usable() == nil && min(l.start, l.dir.startOnDisk(l)) >= l.evictedTo
	}
	if !outdated() {
		return
	}
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	if !outdated() {
		return
	}
	if err := l.removeEvicted(); err != nil {
		_ = l.dir.fail(err)
		return
	}
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.evictedTo = 0
}

// SegmentBase returns the base of the segment that has an offset. For math.MaxInt64 that is the base of
// the active segment, where the closed segments end.
func (l *Log) SegmentBase(offset int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segments[floor(l.segments, offset)].base
}

// Epochs returns the leader epochs from the log start on.
func (l *Log) Epochs() []logfile.EpochEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.epochs.Entries)
}
