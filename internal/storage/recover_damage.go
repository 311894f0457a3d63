package storage

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// keepsDamage tells whether damage is kept and skipped. It is false for a log
// outside a Manager.
func (l *Log) keepsDamage() bool { return l.dir.flusher != nil }

// setBound sets the offset that separates damage from a torn tail, see recovery.
func (r *recovery) setBound() {
	l := r.log
	if r.point == afterCleanStop {
		r.known = r.expected.Point
		if r.known == 0 {
			r.known = r.snapshotAt()
		}
		r.bound = r.known
		if r.bound <= 0 {
			r.bound = afterCleanStop
		}
		return
	}
	r.known = max(r.point, r.expected.Flushed)
	r.bound = r.known
	if l.durable() || l.config.Load().Compact {
		r.bound = max(r.bound, l.active().base)
	}
}

// forgetDamage resets the damage for a new scan.
func (r *recovery) forgetDamage() {
	r.log.damage, r.seal = nil, false
	for _, s := range r.log.segments {
		s.holes.Store(nil)
	}
}

// below returns the upper limit of the offsets of a segment, excluded.
func (r *recovery) below(s *segment) int64 {
	if i := slices.Index(r.log.segments[r.from:], s); r.from+i+1 < len(r.log.segments) {
		return r.log.segments[r.from+i+1].base
	}
	return afterCleanStop
}

// checkJump returns logfile.ErrBadHeader for a batch whose base offset is too high. The CRC does not
// cover it, and compaction leaves such gaps too. So the offset counts as wrong only if the next batch,
// or the end at a clean stop, has exactly the offset that it would have without the gap.
func (r *recovery) checkJump(s *segment, scan *logfile.Scanner) error {
	l, b := r.log, scan.Header
	if b.BaseOffset() <= max(l.end, s.base) || r.fromPos > 0 && scan.Pos == r.fromPos {
		return nil
	}
	var atEnd int64
	if s == l.active() && r.expected.Clean {
		atEnd = r.expected.Point
	}
	next, err := baseOffsetAt(scan.File, scan.Pos+scan.Size, s.size, atEnd)
	if err != nil || next != max(l.end, s.base)+int64(b.LastOffsetDelta())+1 {
		return err
	}
	return fmt.Errorf("%w: its base offset is %d, but offset %d follows it", logfile.ErrBadHeader, b.BaseOffset(), next)
}

// passDamage handles data that is not a valid batch: either the log is truncated
// there, or the scan continues after the damage at position next.
func (r *recovery) passDamage(s *segment, scan *logfile.Scanner) (next int64, cut bool, err error) {
	l := r.log
	if !l.keepsDamage() {
		return 0, true, r.cutAt(s, scan)
	}
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	below := r.below(s)
	find := resync{h: scan.File, size: s.size, from: l.end, below: below, epoch: r.epoch, fits: s.fits, buf: *buf}
	pos, header, err := find.after(scan.Pos)
	if err != nil {
		return 0, false, err
	}
	complete := s != l.active() && l.end >= below // no offset is missing before the next segment
	if l.end >= r.bound && !complete && (header == nil || r.point != afterCleanStop) {
		return 0, true, r.cutTail(s, scan, &find, pos, header != nil)
	}
	path := s.file.Path()
	d := Damage{File: path, Segment: s.base, From: l.end, To: below, Pos: scan.Pos, End: s.size, Reason: scan.Err.Error()}
	switch {
	case header != nil:
		d.End, d.To = pos, header.BaseOffset()
	case s == l.active():
		d.To, r.seal = max(l.end+1, r.known), true
	}
	d.noteOpen(&l.producers)
	l.addDamage(s, d)
	for _, e := range r.epochsOnFile {
		if e.Start >= d.From && e.Start < min(d.To, r.point) {
			l.epochs.AssignNewer(e.Epoch, e.Start) // the damage may cover all batches of this epoch
		}
	}
	l.end = d.To
	return d.End, false, nil
}

// cutTail removes a torn tail. Valid batches in it were not known to be flushed,
// but if the disk lost the data before them, some may have been acknowledged. So
// they are kept in a separate file, which Kafka and Ottla ignore.
func (r *recovery) cutTail(s *segment, scan *logfile.Scanner, find *resync, pos int64, found bool) error {
	l := r.log
	if !found && logfile.IsBadCRC(scan.Err) {
		return r.cutWholeBatch(s, scan)
	}
	if !found {
		l.env.log.Info("cutting the end of a log that was not flushed; an unfinished write is normal after a crash", "file", l.logFile(s),
			"segment", s.base, "position", scan.Pos, "bytes", s.size-scan.Pos, "offset", l.end, "reason", scan.Err)
		return r.cutFile(s, scan.Pos)
	}
	batches, last, err := r.countBatches(s, scan.File, find, pos)
	if err != nil {
		return err
	}
	kept, err := l.keepBytes(s, scan.Pos, s.size)
	if err != nil {
		return err
	}
	l.env.log.Error("cutting the end of a log that was not flushed", "file", l.logFile(s), "segment", s.base, "position", scan.Pos,
		"bytes", s.size-scan.Pos, "offset", l.end, "sound batches behind", batches, "their last offset", last, "kept in", kept, "reason", scan.Err)
	return r.cutFile(s, scan.Pos)
}

// cutWholeBatch removes a last batch that has all its bytes, but a wrong checksum. A power loss can leave
// such a batch, and so can damage to one that was acknowledged in the last second.
func (r *recovery) cutWholeBatch(s *segment, scan *logfile.Scanner) error {
	l := r.log
	kept, err := l.keepBytes(s, scan.Pos, s.size)
	if err != nil && !IsTransient(err) { // a full disk must not keep the node from starting
		return err
	}
	l.env.log.Warn("cutting a last batch whose checksum is wrong. Unless the machine has lost its power, check the disk", "file", l.logFile(s),
		"position", scan.Pos, "bytes", s.size-scan.Pos, "offset", l.end, "kept in", cmp.Or(kept, "nothing, for lack of space or files"))
	return r.cutFile(s, scan.Pos)
}

func (l *Log) logFile(s *segment) string {
	path := s.file.Path()
	return path
}

func (r *recovery) cutFile(s *segment, pos int64) error {
	if err := s.pinned.Truncate(pos); err != nil {
		return err
	}
	s.size = pos
	s.synced = -1 // the truncation must also be flushed
	return nil
}

// countBatches counts the valid batches from pos.
func (r *recovery) countBatches(s *segment, h vfs.File, find *resync, pos int64) (batches int, last int64, err error) {
	for {
		at := pos
		scan := logfile.NewScanner(h, pos, s.size, r.buf)
		for scan.Next() {
			if err := scan.CheckCRC(); logfile.IsBadCRC(err) || isDamage(err) {
				break
			} else if err != nil {
				return 0, 0, err
			}
			batches, last, at = batches+1, scan.Header.LastOffset(), scan.Pos+scan.Size
		}
		if scan.Err != nil && !isDamage(scan.Err) {
			return 0, 0, scan.Err
		}
		find.from = last + 1
		next, header, err := find.after(at)
		if err != nil || header == nil {
			return batches, last, err
		}
		pos = next
	}
}

// moveAside removes a segment outside the offsets of the log. If it is not empty, it is
// kept under another name.
func (r *recovery) moveAside(s *segment) error {
	l := r.log
	if !l.keepsDamage() || s.size == 0 {
		l.env.log.Warn("removing a segment that begins after the recovered end of its log", "log", l.path, "segment", s.base, "end", l.end)
		return s.removeFiles()
	}
	name, err := l.cutName(s, 0)
	if err != nil {
		return err
	}
	l.env.log.Error("moving a segment aside that is outside the recovered log", "log", l.path, "segment", s.base, "end", l.end, "bytes", s.size, "kept in", name)
	if err := l.env.fs.Rename(l.logFile(s), name); err != nil {
		return err
	}
	return s.removeFiles()
}

// cutAt truncates the file of a log outside a Manager at the end of the scan. Below
// the recovery point more batches must follow. If bytes follow, they are damaged,
// and truncating them would lose acknowledged records.
func (r *recovery) cutAt(s *segment, scan *logfile.Scanner) error {
	l := r.log
	lost := l.end < r.point
	if errors.Is(scan.Err, logfile.ErrBadHeader) && lost {
		return l.scanFailed(s, scan)
	}
	level := l.env.log.Info
	if lost {
		level = l.env.log.Error
	}
	level("cutting the end of a segment", "log", l.path, "segment", s.base, "offset", l.end, "bytes", s.size-scan.Pos, "reason", scan.Err)
	return r.cutFile(s, scan.Pos)
}

// missEnd adds the offsets that are missing at the end of the log as damage.
func (r *recovery) missEnd() {
	l := r.log
	if !l.keepsDamage() || l.end >= r.known || r.expected.Entry == nil && r.point == afterCleanStop && l.end == r.snapshotAt() {
		return // a clean stop takes a snapshot at the end, so the recovery point is wrong, or the folder is an older copy; see judge
	}
	s := l.active()
	l.addDamage(s, Damage{File: l.logFile(s), Segment: s.base, From: l.end, To: r.known, Pos: s.size, End: s.size,
		Reason: logfile.EndsEarly(l.end, r.known)})
	l.end, r.seal = r.known, true
}

// snapshotAt returns the offset of the newest producer snapshot that was found, -1
// for none.
func (r *recovery) snapshotAt() int64 {
	if n := len(r.folder.Snapshots); n > 0 {
		return r.folder.Snapshots[n-1]
	}
	return logfile.NoOffset
}

// missStart adds the offsets that are missing at the beginning of a log as damage. Without a
// valid inventory it finds them by the first leader epoch, which retention keeps at the log start. After a
// crash that needs the start in an outdated inventory too, because the file of the epochs may lag. It then
// also checks for gaps after empty segments, which the scan has not covered.
func (r *recovery) missStart() error {
	l, begin := r.log, r.start
	if !l.keepsDamage() || r.compareStart() {
		return nil
	}
	if e := r.expected.Outdated; e != nil {
		begin = max(begin, e.Start)
	} else if r.point != afterCleanStop {
		return nil
	}
	for _, s := range l.segments[:len(l.segments)-1] {
		if s.size > 0 || s.base < l.start {
			continue
		}
		if _, err := l.learnGap(s, s.base, l.generation); err != nil {
			return err
		}
	}
	if l.config.Load().Compact || l.cleaned > 0 || len(r.epochsOnFile) == 0 {
		return nil
	}
	if begin = max(begin, r.epochsOnFile[0].Start); begin < l.segments[0].base {
		r.missFrom(begin)
	}
	return nil
}

// missFrom adds the offsets from begin to the first segment as damage.
func (r *recovery) missFrom(begin int64) {
	l, first := r.log, r.log.segments[0]
	l.addDamage(first, Damage{File: filepath.Join(l.path, logfile.SegmentName(begin, logfile.LogSuffix)), Segment: begin, From: begin, To: first.base,
		Reason: fmt.Sprintf("the log began at offset %d, its first segment begins at %d", begin, first.base)})
	l.start = begin
}

// sealLast starts a new segment if the end is damaged, so that nothing is appended after
// damage in the same file.
func (r *recovery) sealLast() error {
	l := r.log
	old := l.active()
	if !r.seal || old.base == l.end {
		return nil
	}
	old.finish()
	if err := errors.Join(old.spill(), old.createIndexes()); err != nil {
		return err
	}
	old.spilled(0)
	s, err := l.createSegment(l.end, l.config.Load())
	if err != nil {
		return err
	}
	l.segments = append(l.segments, s)
	l.names++
	r.cut = true
	return nil
}
