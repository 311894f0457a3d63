package storage

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// order judges the base offsets and leader epochs of a segment's batches, which the CRC does not cover.
// Offsets must ascend, and epochs must not decrease (P2, P4).
//
// A value that is too high contradicts only the batches after it. If it were believed, they would all
// count as damaged. So a batch that skips offsets, or begins an epoch, is first compared with what follows it.
type order struct {
	s    *segment
	h    vfs.File
	size int64
	// next is the offset after the last valid batch.
	next int64
	// epoch is the leader epoch of that batch.
	epoch int32
	// below is the upper limit of the offsets, excluded.
	below int64
	// reached is an offset at which a batch is known to end, or 0.
	reached int64
	// later is the next segment, or nil. Its size must not change meanwhile.
	later *segment
	// epochs are right for the offsets in known. For other offsets, latest is the upper limit.
	epochs logfile.EpochCache
	known  logfile.Span
	latest int32

	header [record.HeaderLen]byte
}

// newOrder returns an order that knows only the names of the segments. The caller holds write or mu, or
// owns the log.
func (l *Log) newOrder(s *segment, h vfs.File) *order {
	o := &order{s: s, h: h, size: s.size, next: s.base, epoch: logfile.NoEpoch, below: math.MaxInt64, latest: math.MaxInt32}
	if i := floor(l.segments, s.base) + 1; i < len(l.segments) && l.segments[i-1] == s {
		o.later, o.below = l.segments[i], l.segments[i].base
	}
	return o
}

// orderOf is newOrder for a log that is open. The epochs of older batches than those of this process may
// come from a file without a checksum, so they are only a limit.
func (l *Log) orderOf(s *segment, h vfs.File) *order {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.newOrder(s, h)
	o.later, o.below = nil, min(o.below, l.end)
	o.epochs.Entries, o.known = slices.Clone(l.epochs.Entries), logfile.Span{From: l.ownFrom, To: l.end}
	if e, ok := l.epochs.Latest(); ok {
		o.latest = e.Epoch
	}
	return o
}

// Next is scan.Next that also ends at a wrong header, with logfile.ErrBadHeader in scan.Err.
func (o *order) Next(scan *logfile.Scanner) bool {
	if !scan.Next() {
		return false
	}
	if scan.Err = o.check(scan); scan.Err != nil {
		return false
	}
	o.next, o.epoch = scan.Header.NextOffset(), scan.Header.LeaderEpoch()
	return true
}

// check returns logfile.ErrBadHeader if the current batch cannot follow the last valid one.
func (o *order) check(scan *logfile.Scanner) error {
	why := o.wrongOffset(scan)
	if why == "" {
		why = o.wrongEpoch(scan)
	}
	if why == "" {
		return nil
	}
	return fmt.Errorf("%w: %s", logfile.ErrBadHeader, why)
}

// wrongOffset allows gaps, because compaction leaves them. A batch that overlaps the next one is the
// wrong one of the two if it begins after a gap, and would fit without it.
func (o *order) wrongOffset(scan *logfile.Scanner) (why string) {
	b := scan.Header
	switch base := b.BaseOffset(); {
	case base < o.next:
		return fmt.Sprintf("its base offset %d is below %d", base, o.next)
	case b.LastOffset() >= o.below:
		return fmt.Sprintf("its last offset %d is not below %d, where what follows begins", b.LastOffset(), o.below)
	case !o.s.fits(b.LastOffset()):
		return fmt.Sprintf("its last offset %d is too far from the segment's base", b.LastOffset())
	case base == o.next:
		return ""
	}
	withoutGap, follows := o.next+int64(b.LastOffsetDelta())+1, b.NextOffset()
	if next := o.following(scan, 1); next != nil {
		follows = next.BaseOffset()
	} else if o.reached >= withoutGap {
		follows = o.reached
	}
	if withoutGap <= follows && follows < b.NextOffset() {
		return fmt.Sprintf("its base offset is %d, but offset %d follows it", b.BaseOffset(), follows)
	}
	return ""
}

// wrongEpoch accepts a run of batches with an earlier epoch than the known one. That is an older copy of
// the file, which logfile.Expected.Judge handles.
func (o *order) wrongEpoch(scan *logfile.Scanner) (why string) {
	epoch := scan.Header.LeaderEpoch()
	most, exact := o.highestEpoch(scan.Header.BaseOffset())
	switch {
	case epoch < o.epoch:
		return fmt.Sprintf("its leader epoch %d is below %d", epoch, o.epoch)
	case epoch > most:
		return fmt.Sprintf("its leader epoch %d is above %d", epoch, most)
	case exact && epoch == most, !exact && epoch == o.epoch, epoch == logfile.NoEpoch:
		return ""
	}
	next := o.following(scan, 1)
	switch {
	case next == nil:
	case exact && next.LeaderEpoch() >= most:
		return fmt.Sprintf("its leader epoch is %d, but it was written in %d", epoch, most)
	case o.epoch <= next.LeaderEpoch() && next.LeaderEpoch() < epoch:
		why = fmt.Sprintf("its leader epoch is %d, but epoch %d follows it", epoch, next.LeaderEpoch())
		if third := o.following(scan, 2); third != nil && third.LeaderEpoch() >= epoch {
			return "" // the batch between them is the wrong one
		}
	}
	return why
}

func (o *order) highestEpoch(offset int64) (epoch int32, exact bool) {
	if offset < o.known.From || offset >= o.known.To || len(o.epochs.Entries) == 0 {
		return o.latest, false
	}
	if at := o.epochs.At(offset); at != logfile.NoEpoch {
		return at, true
	}
	return o.epochs.Entries[0].Epoch, false // the batch is below the log start
}

// following returns the header of the nth batch after the current one, which is valid until the next
// call. It returns nil if that cannot be read; the scan reports the error when it gets there.
func (o *order) following(scan *logfile.Scanner, n int) record.Batch {
	ahead := scan.Ahead(o.header[:])
	for n > 0 && ahead.Next() {
		n--
	}
	if n > 0 && ahead.Err == nil && o.later != nil {
		h, err := o.later.file.Acquire()
		if err != nil {
			return nil
		}
		defer o.later.file.Release()
		for ahead = o.later.scanner(h, 0, o.later.size, o.header[:]); n > 0 && ahead.Next(); {
			n--
		}
	}
	if n > 0 {
		return nil
	}
	return ahead.Header
}

// walk visits the batches of the segment, until visit returns errStopWalk. It passes each damaged
// range to damaged, and continues after it. visit may declare a batch damaged by logfile.ErrBadHeader.
func (o *order) walk(buf []byte, visit func(*logfile.Scanner) error, damaged func(Damage)) error {
	for pos := int64(0); ; {
		scan := o.s.scanner(o.h, pos, o.size, buf)
		// These are the states before the last batch that was visited, and after it.
		before, after, lastPos := *o, *o, int64(-1)
		for o.Next(&scan) {
			if scan.Err = visit(&scan); scan.Err != nil {
				break
			}
			before.next, before.epoch, lastPos = after.next, after.epoch, scan.Pos
			after.next, after.epoch = o.next, o.epoch
		}
		if errors.Is(scan.Err, errStopWalk) {
			return nil
		} else if !isDamage(scan.Err) {
			return scan.Err
		}
		*o, pos = after, scan.Pos
		if lastPos >= 0 && wrongCRC(o.h, lastPos, o.size, buf) { // its length or its offsets have led the scan astray
			*o, pos = before, lastPos
		}
		d, err := o.damageAt(pos, scan.Err, buf)
		if err != nil {
			return err
		}
		damaged(d)
		pos, o.next = d.End, d.To
	}
}

// damageAt returns the range from a position without a valid batch to the next valid one.
func (o *order) damageAt(pos int64, reason error, buf []byte) (Damage, error) {
	d := Damage{File: o.s.file.Path(), Segment: o.s.base, From: o.next, To: o.below, Pos: pos, End: o.size, Reason: reason.Error()}
	next, header, err := (&resync{o, buf}).after(pos)
	if header != nil {
		d.End, d.To = next, header.BaseOffset()
	}
	return d, err
}

// wrongCRC tells whether the batch at pos has a valid header, but a wrong CRC.
func wrongCRC(h vfs.File, pos, end int64, buf []byte) bool {
	scan := logfile.NewScanner(h, pos, end, buf)
	return scan.Next() && logfile.IsBadCRC(scan.CheckCRC())
}

// checkCRC is scan.CheckCRC that reports a wrong CRC as logfile.ErrBadHeader.
func checkCRC(scan *logfile.Scanner) error {
	err := scan.CheckCRC()
	if logfile.IsBadCRC(err) {
		return fmt.Errorf("%w: %w", logfile.ErrBadHeader, err)
	}
	return err
}
