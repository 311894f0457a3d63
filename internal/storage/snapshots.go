package storage

import (
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// snapshots lists a partition's producer snapshots by ascending offset. The log keeps the snapshots
// taken at segment bases during rolls. It also keeps a newer one from the last move of the recovery
// point or the last clean close, so that recovery reads little of the active segment.
//
// A roll takes a snapshot only if the segments since the last one at a base are at least as
// large as the new snapshot. The snapshots together are therefore never larger than the
// log, for any segment size and number of producers. The extra bytes that recovery
// replays are at most the size of the snapshot. Kafka takes one per segment.
//
// All fields except the atomic ones are guarded by Log.write.
type snapshots struct {
	offsets []int64
	// loose lists the snapshots that are not at the base of a segment. It may also list some where a
	// segment has begun since.
	loose []int64
	// wanted is true while retention waits for a new snapshot; see Log.coveredUpTo.
	wanted atomic.Bool
	// unsynced lists the snapshots that no save or retention has made durable yet. A
	// snapshot torn by a crash fails its CRC, and the previous one is used.
	unsynced []int64
	// appended counts the bytes appended or replayed since the latest snapshot.
	appended int64
	// large has the sizes of the snapshots that are larger than a block, by offset. largeBytes is their sum.
	large      map[int64]int64
	largeBytes atomic.Int64
}

// setSize notes the size of the snapshot at an offset, 0 if it is gone.
func (s *snapshots) setSize(offset, bytes int64) {
	s.largeBytes.Add(-s.large[offset])
	delete(s.large, offset)
	if bytes <= blockBytes {
		return
	}
	if s.large == nil {
		s.large = map[int64]int64{}
	}
	s.large[offset] = bytes
	s.largeBytes.Add(bytes)
}

func (l *Log) snapshotPath(offset int64) string {
	return filepath.Join(l.path, logfile.SegmentName(offset, logfile.SnapshotSuffix))
}

// takeSnapshot writes the producer state as of offset. That is the log end or, after a
// gap, the base of the next segment. Snapshots only speed up recovery. A failure takes
// the dir offline unless the disk is full, but fails nothing else.
func (l *Log) takeSnapshot(offset int64) {
	if l.hasSnapshot(offset) || offset == l.segments[0].base {
		return
	}
	if err := writeFile(l.env.fs, l.snapshotPath(offset), logfile.EncodeSnapshot(l.producers.Sorted())); err != nil {
		_ = l.dir.writeFailed(err)
		_ = l.env.fs.Remove(l.snapshotPath(offset)) // a partial snapshot is useless
		return
	}
	l.dropLooseSnapshots()
	l.snapshots.offsets = append(l.snapshots.offsets, offset)
	l.snapshots.unsynced = append(l.snapshots.unsynced, offset)
	l.snapshots.setSize(offset, logfile.SnapshotBytes(len(l.producers.ByID)))
	if !l.isBase(offset) {
		l.snapshots.loose = append(l.snapshots.loose, offset)
	}
	l.snapshots.appended = 0
	l.snapshots.wanted.Store(false)
}

// takeRollSnapshot is takeSnapshot at the base of a new segment, if it is worth its bytes. A recent
// snapshot inside a segment does not count, because compaction can end only at a base.
func (l *Log) takeRollSnapshot(base int64) {
	missing := logfile.SnapshotBytes(len(l.producers.ByID))
	for _, s := range slices.Backward(l.segments[:floor(l.segments, base)]) {
		if missing -= s.size; missing <= 0 || l.hasSnapshot(s.base) {
			break
		}
	}
	if missing <= 0 {
		l.takeSnapshot(base)
	}
}

// hasSnapshot tells whether there is one at an offset.
func (l *Log) hasSnapshot(offset int64) bool {
	_, ok := slices.BinarySearch(l.snapshots.offsets, offset)
	return ok
}

// isBase tells whether a segment begins at an offset. The caller holds write.
func (l *Log) isBase(offset int64) bool { return l.segments[floor(l.segments, offset)].base == offset }

// findLoose lists the snapshots that are not at the base of a segment, after compaction has merged
// segments. The caller holds write.
func (l *Log) findLoose() {
	l.snapshots.loose = slices.DeleteFunc(slices.Clone(l.snapshots.offsets), l.isBase)
}

// dropLooseSnapshots removes the snapshots that are not at a segment base,
// because a newer one replaces them. It keeps the latest one at or below the synced
// offset. Recovery uses that one until the synced offset reaches the new one.
func (l *Log) dropLooseSnapshots() {
	if len(l.snapshots.loose) == 0 {
		return
	}
	keep, synced := logfile.NoOffset, l.syncedOffset()
	if i, found := slices.BinarySearch(l.snapshots.offsets, synced); found {
		keep = synced
	} else if i > 0 {
		keep = l.snapshots.offsets[i-1]
	}
	l.snapshots.loose = slices.DeleteFunc(l.snapshots.loose, l.isBase)
	drop := slices.DeleteFunc(slices.Clone(l.snapshots.loose), func(offset int64) bool { return offset == keep })
	if len(drop) > 0 {
		l.dropSnapshots(func(offset int64) bool { return slices.Contains(drop, offset) })
	}
}

// dropSnapshots removes the snapshots that drop selects.
func (l *Log) dropSnapshots(drop func(offset int64) bool) (dropped bool) {
	gone := l.forgetSnapshots(drop)
	l.removeSnapshots(gone)
	return len(gone) > 0
}

// forgetSnapshots removes the snapshots that drop selects from the list. The caller
// removes the files.
func (l *Log) forgetSnapshots(drop func(offset int64) bool) (gone []int64) {
	l.snapshots.offsets = slices.DeleteFunc(l.snapshots.offsets, func(offset int64) bool {
		if drop(offset) {
			gone = append(gone, offset)
			l.snapshots.setSize(offset, 0)
			return true
		}
		return false
	})
	l.snapshots.unsynced = slices.DeleteFunc(l.snapshots.unsynced, drop)
	l.snapshots.loose = slices.DeleteFunc(l.snapshots.loose, drop)
	return gone
}

// removeSnapshots removes the files. A leftover file is harmless and is found at the
// next open. Offsets below the log end need no lock, because their snapshots are never
// written again.
func (l *Log) removeSnapshots(offsets []int64) {
	for _, offset := range offsets {
		_ = l.env.fs.Remove(l.snapshotPath(offset))
	}
}

// dropSnapshotsAbove removes the snapshots of offsets that are not in the log. The
// removal must be durable before the recovery point passes them, so the next flush
// also syncs the folder.
func (l *Log) dropSnapshotsAbove(limit int64) {
	if l.dropSnapshots(func(offset int64) bool { return offset > limit }) {
		l.mu.Lock()
		l.names++
		l.mu.Unlock()
	}
}

// snapshotsSynced marks snapshots as durable.
func (l *Log) snapshotsSynced(offsets []int64) {
	l.write.Lock()
	defer l.write.Unlock()
	l.snapshots.unsynced = slices.DeleteFunc(l.snapshots.unsynced, func(offset int64) bool { return slices.Contains(offsets, offset) })
}

// readSnapshot reads a snapshot. It logs a warning and returns false if the snapshot
// is unusable.
func (l *Log) readSnapshot(offset int64) ([]logfile.Producer, bool) {
	data, err := vfs.ReadFile(l.env.fs, l.snapshotPath(offset))
	if err != nil {
		l.env.log.Warn("cannot read a producer snapshot, going on with an older one", "file", l.snapshotPath(offset), "err", err)
		return nil, false
	}
	list, why := logfile.DecodeSnapshot(data)
	if why != "" {
		l.env.log.Warn("cannot use a producer snapshot, going on with an older one", "file", l.snapshotPath(offset), "why", why)
	}
	return list, why == ""
}

// writeFile writes a small file without making it durable.
func writeFile(fsys vfs.FS, name string, data []byte) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if closed := f.Close(); err == nil {
		err = closed
	}
	return err
}

// syncFile makes an existing small file durable.
func syncFile(fsys vfs.FS, name string) error {
	f, err := fsys.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	err = f.Sync()
	if closed := f.Close(); err == nil {
		err = closed
	}
	return err
}
