package storage

import (
	"math"
	"slices"

	"ottla/internal/storage/logfile"
)

// finish sets the state of the log after the scan.
func (r *recovery) finish() error {
	l := r.log
	clean := r.point == afterCleanStop && !r.cut
	l.start = max(r.start, l.segments[0].base)
	if err := r.missStart(); err != nil {
		return err
	}
	r.keepRecordedEpochs()
	if err := r.judge(); err != nil { // first, because a new last segment hides the damage from the next start
		return err
	}
	if err := r.sealLast(); err != nil {
		return err
	}
	if l.end < l.start {
		if err := r.restartAt(l.start); err != nil {
			return err
		}
	}
	r.restoreEvicted()
	l.producers.Expire(l.env.expiryMs(), l.env.producerExpiryMs.Load())
	l.countProducers()
	l.countSegments(len(l.segments))
	l.epochs.TruncateEnd(l.end)
	l.epochs.TruncateStart(l.start)
	l.epochs.Changed = !r.haveEpochs || r.wrongEpochs || !slices.Equal(l.epochs.Entries, r.epochsOnFile)
	l.dropSnapshotsAbove(l.end)
	r.dropStraySnapshots()
	l.hw = l.localStart()
	l.touched = !clean || l.epochs.Changed || r.rebuilt || !l.active().leftClean()
	l.flushState.flushed = min(r.point, l.end)
	l.point, l.flushState.synced = l.flushState.flushed, l.flushState.flushed
	l.forgetDamage(l.localStart(), math.MaxInt64)
	if r.point != afterCleanStop || r.folder.Changed {
		// The previous process may have ended before it made the created, renamed
		// and removed names of the folder durable.
		l.names++
	}
	if r.point == 0 {
		l.flushState.newFolder = true
		if _, ok := r.folder.Sizes[logfile.PartitionMetadataFile]; ok {
			l.flushState.newFiles = []string{logfile.PartitionMetadataFile}
		}
	}
	l.flushState.notified = logfile.NoOffset
	return nil
}

// dropStraySnapshots removes all snapshots except those at the base of a segment
// and the newest.
func (r *recovery) dropStraySnapshots() {
	l := r.log
	if len(l.snapshots.offsets) > 0 {
		newest := slices.Max(l.snapshots.offsets)
		l.dropSnapshots(func(offset int64) bool {
			return offset < l.segments[0].base || offset != newest && !l.isBase(offset)
		})
	}
	l.findLoose()
}

// restartAt empties a log whose end is below its start. A power loss has removed records beyond the
// offset of DeleteRecords, so the remaining records count as deleted. A wrong checkpoint file looks the
// same, so the segments are moved aside, except in a full truncation.
func (r *recovery) restartAt(start int64) error {
	l := r.log
	l.env.log.Warn("the log ends below its start offset: beginning anew", "log", l.path, "end", l.end, "start", start)
	remove := r.moveAside
	if _, truncating := r.folder.Sizes[logfile.RestartFile]; truncating {
		remove = (*segment).removeFiles
	}
	for _, s := range slices.Backward(l.segments) {
		s.unpin()
		if err := remove(s); err != nil {
			return err
		}
	}
	// The removed files must not reappear. The checkpoint has no line for a start
	// that is the base of a segment, so it would not exclude them.
	if err := l.env.fs.SyncDir(l.path); err != nil {
		return err
	}
	s, err := l.createSegment(start, l.config.Load())
	if err != nil {
		return err
	}
	l.segments, l.end, l.damage, r.cut = []*segment{s}, start, nil, true
	l.names++
	l.epochs.Clear()
	l.producers.Reset()
	return nil
}
