package storage

import (
	"errors"
	"fmt"
	"path/filepath"

	"ottla/internal/storage/logfile"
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

// orderOf returns the order of a pinned segment, after the batches that were scanned. The file of the
// leader epochs is complete after a clean stop, and below the recovery point of a Manager.
func (r *recovery) orderOf(s *segment) *order {
	l := r.log
	o := l.newOrder(s, s.pinned)
	o.next, o.epoch, o.epochs.Entries = max(l.end, s.base), r.epoch, r.epochsOnFile
	if l.keepsDamage() {
		o.known.To = r.point
	}
	if s == l.active() {
		o.reached = r.known
	}
	if lacking := inSegment(r.lacking, s); len(lacking) > 0 {
		o.reached = max(o.reached, lacking[0].BaseOffset())
	}
	return o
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
	o := r.orderOf(s)
	d, err := o.damageAt(scan.Pos, scan.Err, *buf)
	if err != nil {
		return 0, false, err
	}
	found, complete := d.End < s.size, l.end >= o.below // no offset is missing before the next segment
	if l.end >= r.bound && !complete && (!found || r.point != afterCleanStop) {
		return 0, true, r.cutTail(s, scan, d)
	}
	if d.From = l.end; !found && s == l.active() {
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

// cutTail removes a torn tail. A whole batch in it was not known to be flushed, but a disk that damages
// what was written in the last second leaves the same. So such a tail is kept in a separate file, which
// Kafka and Ottla ignore.
func (r *recovery) cutTail(s *segment, scan *logfile.Scanner, d Damage) error {
	l := r.log
	log := l.env.log.With("file", d.File, "position", d.Pos, "bytes", s.size-d.Pos, "offset", l.end, "reason", d.Reason)
	if d.End == s.size && scan.Size == 0 {
		log.Info("cutting the end of a log that was not flushed; an unfinished write is normal after a crash")
		return r.cutFile(s, d.Pos)
	}
	kept := l.keep([]*segment{s}, d.Pos)
	if err := kept.Err; err != nil && !IsTransient(err) && !errors.Is(err, errKeptEnough) { // a full disk must not keep the node from starting
		return err
	}
	log.Warn("cutting the end of a log after a batch that is not valid. Unless the machine has lost its power, check the disk",
		"intact batches follow", d.End < s.size, "kept in", kept)
	return r.cutFile(s, d.Pos)
}

func (r *recovery) cutFile(s *segment, pos int64) error {
	if err := s.pinned.Truncate(pos); err != nil {
		return err
	}
	s.size = pos
	s.synced = -1 // the truncation must also be flushed
	return nil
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
	if err := l.env.fs.Rename(s.file.Path(), name); err != nil {
		return err
	}
	return s.removeFiles()
}

// setAsideLast removes a last segment that the log did not have when it was closed. It may belong to
// another partition, whose records the consumers of this one must not get. The log is then Short.
func (r *recovery) setAsideLast(why string) error {
	l, s := r.log, r.log.active()
	l.env.repaired(s.file.Path(), why+"; it is kept as a .cut file")
	s.unpin()
	if err := r.moveAside(s); err != nil {
		return err
	}
	l.segments, r.cut = l.segments[:len(l.segments)-1], true
	l.names++
	if s.base > r.expected.Point && len(l.segments) > 0 {
		return nil
	}
	empty, err := l.createSegment(min(s.base, r.expected.Point), l.config.Load())
	if err == nil {
		l.segments = append(l.segments, empty)
	}
	return err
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
	l.addDamage(s, Damage{File: s.file.Path(), Segment: s.base, From: l.end, To: r.known, Pos: s.size, End: s.size,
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
	switch x := &r.expected; {
	case !r.findsMissingStart():
		return nil
	case x.Entry != nil:
		if !logfile.Covers(l.gaps, begin, l.segments[0].base) {
			r.missFrom(begin)
		}
		return nil
	case x.Outdated != nil:
		begin = max(begin, x.Outdated.Start)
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

// findsMissingStart tells whether missStart has any evidence of where the log began.
func (r *recovery) findsMissingStart() bool {
	return r.log.keepsDamage() && (r.expected.Entry != nil || r.expected.Outdated != nil || r.point == afterCleanStop)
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
