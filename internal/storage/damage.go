package storage

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// Damage is a range of a log that cannot be served: its bytes are not the written
// batches, or they are missing. The bytes on disk are kept. A read that reaches
// the range gets a *CorruptError. The records before and after it are served, and
// appends continue at the end.
type Damage struct {
	// File is the path of the segment's file, Segment its base offset.
	File    string
	Segment int64
	// From and To are the missing offsets, To excluded. They are equal if no
	// offset is missing.
	From, To int64
	// Pos is the position of the first invalid byte in the file.
	Pos int64
	// End is the position after the last invalid byte. It equals Pos if no byte of the missing records
	// is left.
	End    int64
	Reason string

	// undecided is how many offsets before From the oldest open transaction began, or 0. Its marker may be
	// among the missing records, so those offsets cannot be read with read_committed.
	undecided int64
}

// maxDamage limits the number of damaged ranges of a log. The last range is
// extended to include any further one.
const maxDamage = 1000

// noteOpen sets undecided from the state of the producers at From.
func (d *Damage) noteOpen(state *logfile.Producers) {
	if len(state.Open) > 0 && d.From < d.To {
		d.undecided = max(0, d.From-state.Open[0].First)
	}
}

// undecidedIn returns the error of a damaged range that may hide the outcome of records in [from, upTo).
func (l *Log) undecidedIn(from, upTo int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range l.damage {
		if d.undecided > 0 && from < d.From && d.From-d.undecided < upTo {
			return d.error()
		}
	}
	return nil
}

// error returns the error of a read that reaches the damage.
func (d *Damage) error() *logfile.CorruptError {
	return &logfile.CorruptError{File: d.File, Segment: d.Segment, Offset: d.From, Pos: d.Pos, Reason: d.Reason}
}

// Damaged lists the known damaged ranges of the log, by offset.
func (l *Log) Damaged() []Damage {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.damage)
}

// FirstDamage returns an offset at or near the first records that are known to be
// unreadable.
func (l *Log) FirstDamage() (offset int64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.firstDamage()
}

func (l *Log) firstDamage() (offset int64, ok bool) {
	for _, d := range l.damage {
		if d.From < d.To {
			return max(d.From, l.localStart()), true
		}
	}
	if at := l.unreadable; at != nil && l.localStart() <= *at && *at < l.end {
		return *at, true
	}
	return 0, false
}

// noteUnreadable lets a repair begin after a read has failed, as it does if a file is removed or cut
// while the node runs. The log was at a generation when the read began.
func (l *Log) noteUnreadable(offset int64, generation uint64, err error) {
	if IsTransient(err) || l.dir.failed() != nil {
		return
	}
	l.mu.Lock()
	fresh := l.generation == generation && l.unreadable == nil
	if l.generation == generation {
		l.unreadable = new(offset)
		l.join(damagedLogs)
	}
	l.mu.Unlock()
	if fresh {
		l.env.log.Error("records of a partition cannot be read", "log", l.path, "offset", offset, "error", err)
	}
}

// hasDamage tells whether any damage of a segment is known. The caller holds mu.
func (l *Log) hasDamage(s *segment) bool {
	return slices.ContainsFunc(l.damage, func(d Damage) bool { return d.Segment == s.base })
}

// Damaged counts the known damaged ranges of all logs, and the partitions with
// damage. A partition that could not be opened counts as one range.
func (m *Manager) Damaged() (partitions, parts int) {
	for _, l := range m.WithDamage() {
		l.mu.Lock()
		n := len(l.damage)
		l.mu.Unlock()
		if _, known := l.FirstDamage(); known {
			n = max(n, 1) // its extent may be unknown
		}
		if n > 0 {
			partitions++
		}
		parts += n
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return partitions + len(m.broken), parts + len(m.broken)
}

// addDamage adds a damaged range of a segment and logs it once. The caller holds mu
// or owns the log.
func (l *Log) addDamage(s *segment, d Damage) {
	i := sort.Search(len(l.damage), func(i int) bool { return l.damage[i].From > d.From })
	var last *Damage
	if i > 0 && l.damage[i-1].Segment == d.Segment {
		last = &l.damage[i-1]
	}
	if last != nil && last.From == d.From && last.Pos == d.Pos {
		return
	}
	l.env.log.Error("records of a partition are damaged or missing and cannot be served",
		"file", d.File, "segment", d.Segment, "position", d.Pos, "bytes", d.End-d.Pos,
		"offset", d.From, "next offset", d.To, "reason", d.Reason)
	if last != nil && (d.From < last.To || len(l.damage) >= maxDamage) {
		last.To, last.End = max(last.To, d.To), max(last.End, d.End)
		d = *last
	} else {
		l.damage = slices.Insert(l.damage, i, d)
	}
	holes := []logfile.Span{{From: d.Pos, To: d.End}}
	if old := s.holes.Load(); old != nil {
		holes = append(holes, *old...)
	}
	s.holes.Store(new(mergeSpans(holes)))
	l.join(damagedLogs)
	l.dir.unrecorded.Store(true)
	l.env.noteFlush() // that wakes recordNew
}

// damageAt returns the damaged range that contains an offset, and the first range
// after it; nil if there is none. The caller holds mu.
func (l *Log) damageAt(offset int64) (at, behind *Damage) {
	if len(l.damage) == 0 {
		return nil, nil
	}
	i := sort.Search(len(l.damage), func(i int) bool { return l.damage[i].From > offset })
	if i < len(l.damage) {
		behind = &l.damage[i]
	}
	if i > 0 && offset < l.damage[i-1].To {
		at = &l.damage[i-1]
	}
	return at, behind
}

// EpochFits tells whether a batch of another replica has the leader epoch that this log had at its offsets.
// Damage may hide where an epoch began. A batch with the epoch after the damage is then right too, because
// one leader has written both. If no earlier epoch is known at all, nothing speaks against a lower one.
func (l *Log) EpochFits(b record.Batch) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	known, epoch := l.epochs.At(b.LastOffset()), b.LeaderEpoch()
	d, _ := l.damageAt(b.LastOffset())
	if d == nil || epoch == known {
		return epoch == known
	}
	after := l.epochs.At(d.To)
	return epoch == after || known == logfile.NoEpoch && epoch < after
}

// forgetDamage removes ranges outside the log, which now begins at start and ends at end. The
// segments keep their holes, because a scan may begin below the start. The caller holds mu.
func (l *Log) forgetDamage(start, end int64) {
	l.damage = slices.DeleteFunc(slices.Clone(l.damage), func(d Damage) bool { return d.From >= end || d.To <= start })
	for i := range l.damage {
		l.damage[i].To = min(l.damage[i].To, end)
	}
}

// noteCorrupt records the damage if an error of a segment is a *CorruptError, so that a repair begins. It
// returns errAgain if the extent of the damage is now known: the next plan skips it, or begins in it.
func (l *Log) noteCorrupt(s *segment, err error, generation uint64) error {
	corrupt, ok := errors.AsType[*logfile.CorruptError](err)
	if !ok {
		return err
	}
	switch found, failed := l.learnDamage(s, corrupt, generation); {
	case failed != nil && !errors.Is(failed, logfile.ErrShortFile): // a file that was cut has no extent to learn
		return failed
	case found:
		return errAgain
	}
	l.noteUnreadable(max(corrupt.Offset, s.base, l.LocalStartOffset()), generation, err)
	return err
}

// learnDamage adds the damage that has made a scan fail, so that later scans skip it. A scan that began in the
// middle of the segment may have blamed a neighbour, so this one begins with the first batch. It returns
// false if it finds nothing, as after a fault in memory.
func (l *Log) learnDamage(s *segment, bad *logfile.CorruptError, generation uint64) (bool, error) {
	h, err := s.file.Acquire()
	if err != nil {
		return false, l.readFailed(err)
	}
	defer s.file.Release()
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	var found []Damage
	o, passed := l.orderOf(s, h), 0
	err = o.walk(*buf, func(scan *logfile.Scanner) error {
		if scan.Pos > bad.Pos {
			passed++
		}
		switch {
		case passed > 1 || len(found) >= maxDamage:
			return errStopWalk
		case scan.Pos <= bad.Pos && bad.Pos <= scan.Pos+scan.Size:
			return checkCRC(scan)
		}
		return nil
	}, func(d Damage) { found = append(found, d) })
	if err != nil {
		return false, l.readFailed(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.generation != generation {
		return false, errAgain
	}
	for _, d := range found {
		l.addDamage(s, d)
	}
	l.forgetDamage(l.localStart(), l.end+1)
	return len(found) > 0 || s.hasHole(func(x logfile.Span) bool { return x.From <= bad.Pos && bad.Pos <= x.To }), nil // another read may have added it
}

// learnGap checks the end of a segment where a read from an offset found no more batches, although
// the next segment begins at a higher offset. The records between them are lost, unless Kafka's
// compaction has left that gap. Until the gaps of a log are known, any trace of compaction explains one.
func (l *Log) learnGap(s *segment, from int64, generation uint64) (bool, error) {
	l.mu.Lock()
	i := slices.Index(l.segments, s)
	if l.generation != generation || i < 0 || i+1 == len(l.segments) || s.gapSeen.Load() {
		defer l.mu.Unlock()
		at, _ := l.damageAt(from) // another read may have added it since the plan
		return at != nil, nil
	}
	next := l.segments[i+1]
	l.mu.Unlock()
	end, compacted, err := l.endOf(s, next, from)
	if err != nil {
		return false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.generation != generation {
		return false, nil
	}
	defer s.gapSeen.Store(true)
	switch at, _ := l.damageAt(end); {
	case end >= next.base || logfile.Covers(l.gaps, end, next.base):
		return false, nil
	case at != nil:
		return at.From <= from, nil
	case l.gapsUnknown && (compacted || l.compacted || next.base <= l.cleaned):
		l.addGap(end, next.base)
		return false, nil
	}
	l.addDamage(s, Damage{File: s.file.Path(), Segment: s.base, From: end, To: next.base, Pos: s.size, End: s.size, Reason: gapReason(next.base)})
	return true, nil
}

func gapReason(next int64) string {
	return fmt.Sprintf("the segment ends early: the next one begins at offset %d", next)
}

// endOf returns the offset after the last batch of a segment, and whether this or
// the next segment was compacted: then offsets are missing in one of them, or
// records in a batch. Damage may hide the last batch. The end is then at least from, so that the gap
// does not include intact batches after that damage.
func (l *Log) endOf(s, next *segment, from int64) (end int64, compacted bool, err error) {
	end = s.base
	compacted = l.config.Load().Compact
	for _, x := range []*segment{s, next} {
		expect := logfile.NoOffset
		err = l.walk(x, 0, l.env.scan, func(scan *logfile.Scanner) error {
			b := scan.Header
			afterHole := x.hasHole(func(hole logfile.Span) bool { return hole.To == scan.Pos })
			compacted = compacted || expect >= 0 && b.BaseOffset() > expect && !afterHole || b.Count() <= b.LastOffsetDelta()
			expect = b.NextOffset()
			return nil
		})
		if x == s && isCorrupt(err) {
			end = max(end, expect, from)
		} else if x == s {
			end = max(end, expect)
		}
		if err != nil && !isCorrupt(err) {
			return end, compacted, err
		}
		if compacted {
			break
		}
	}
	return end, compacted, nil
}

// hasHole tells whether any of the known damaged bytes match.
func (s *segment) hasHole(match func(logfile.Span) bool) bool {
	holes := s.holes.Load()
	return holes != nil && slices.ContainsFunc(*holes, match)
}
