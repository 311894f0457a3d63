package tier

import (
	"errors"
	"time"

	"ottla/internal/controller"
)

// activeIntervals is the number of backup intervals after which records leave the active segment
// for an extent, so that their packs can go.
const activeIntervals = 360

// upload appends a few extents, exactly at the tiered end: replicas roll at different offsets.
func (l *leader) upload() (more bool, err error) {
	tiered, c := controller.Tiered(l.image(), l.topic()), l.log().Config()
	cleaned, passes := l.log().Cleaning()
	switch h := *l.claimed; {
	case tiered && c.Remote.CopyDisable && !controller.BackupEnabled(l.image()),
		!tiered && c.Restoring: // each compacted segment would cause a fresh copy
		l.behindSince.Store(never)
		return false, nil
	case tiered && !h.Tiered && (c.Compact || cleaned > 0), !tiered && passes != l.passes:
		return false, l.copyAfresh(tiered)
	case tiered && !h.Tiered && len(h.Refs) > 0 && !l.checkedBackup: // its objects become the only copy
		l.checkedBackup = true
		l.suspects.CompareAndSwap(nil, new([]string))
		return true, nil
	case tiered && !h.Tiered && l.isRepairing():
		return false, nil
	case tiered != h.Tiered:
		h.Tiered, l.checkedBackup = tiered, false
		return true, l.commit(h)
	}
	asked := l.uploadNow.Swap(false)
	upTo, extents := l.plan(asked)
	if extents == 0 {
		return false, nil
	}
	more, err = l.extend(upTo, extents)
	if errors.Is(err, errCompacted) {
		err = l.copyAfresh(false)
	}
	if asked && (err != nil || more && l.claimed.End < upTo) {
		l.uploadNow.Store(true)
	}
	return more, err
}

// plan says how many extents to upload, and from below which offset. Less than a full extent
// waits for remote.log.manager.task.interval.ms, so that a busy partition makes few requests,
// unless the disk needs the space.
func (l *leader) plan(asked bool) (upTo int64, extents int) {
	now, c, end := l.options.Elapsed(), l.options.Config(), l.claimed.End
	stable, closed := l.stable(), l.closedEnd()
	if closed <= end {
		l.behindSince.Store(never)
	} else {
		l.behindSince.CompareAndSwap(never, int64(now))
	}
	switch {
	case stable <= end:
		l.uploaded = now
		return end, 0
	case asked, controller.BackupEnabled(l.image()) && (now-l.uploaded)/activeIntervals >= c.Backup.Interval:
		return stable, parallelExtents
	case closed <= end:
		return end, 0
	}
	due := max(l.uploaded, time.Duration(l.behindSince.Load())) + l.interval()
	if now >= due || l.log().DiskNearlyFull() {
		return closed, parallelExtents
	}
	l.next = min(l.next, due)
	bytes, _ := l.between(end, closed)
	return closed, int(min(parallelExtents, bytes/c.Bucket.ExtentBytes))
}

// between measures the local log between two offsets.
func (l *leader) between(from, upTo int64) (bytes int64, segments int) {
	bytes, segments = l.log().BytesFrom(from)
	bytesAbove, segmentsAbove := l.log().BytesFrom(upTo)
	return max(0, bytes-bytesAbove), max(0, segments-segmentsAbove)
}

func (l *leader) extend(upTo int64, extents int) (grown bool, err error) {
	d, err := l.newDraft(*l.claimed)
	if err != nil {
		return false, err
	}
	d.original = !d.head.Tiered
	// What was uploaded before an error counts.
	if err = d.copyExtents(upTo, extents); d.head.End == l.claimed.End {
		return false, err
	}
	err = errors.Join(err, d.commit())
	if errors.Is(err, errCompacted) && l.claimed == nil {
		err = errFenced
	}
	return err == nil, err
}

// copyAfresh replaces all extents by the local log, with one commit. A log that its replicas
// compact themselves cannot be continued from another replica or a later time: the bucket might
// get a value and miss its tombstone.
func (l *leader) copyAfresh(tiered bool) error {
	log := l.log()
	if err := l.partition.RaiseStart(log.LocalStartOffset()); err != nil { // tiering was switched off before
		return err
	}
	l.behindSince.CompareAndSwap(never, int64(l.options.Elapsed()))
	_, passes := log.Cleaning()
	d, err := l.newDraft(emptied(*l.claimed, log.StartOffset()))
	if err == nil {
		err = d.copyAll(l.claimed.End)
	}
	if err != nil {
		return err
	}
	if d.head.Tiered = tiered; tiered {
		d.head.Floor = d.head.End
	}
	if err = d.commit(); err == nil {
		l.passes = passes
		l.behindSince.Store(never)
	}
	return err
}
