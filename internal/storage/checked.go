package storage

import (
	"errors"
	"slices"
	"sort"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// checks records which bytes of a segment are verified. Batches written by another
// process were verified when they were appended, but the disk may have damaged them
// since. So they are verified again on first read (P5):
//
//  1. A read finds its region as usual. Bytes in it that another process wrote and
//     that are in no span are checked batch by batch: framing, CRC, ascending
//     offsets and leader epochs. A batch that the region cuts is left to the read
//     that returns all of it.
//  2. The CRC does not cover base offset and leader epoch. So the header after the
//     region is also read; see order.
//  3. The checked bytes become a span. Adjacent spans are merged, so a sequential
//     reader checks each byte once. Several readers make several spans. If there
//     are too many, the shortest is dropped and checked again later.
//  4. After a failed check, learnDamage finds the bad batch and the next valid one. The read
//     then begins again, and ends before the damage.
//
// So a read computes only the checksum of the bytes that it returns, without
// holding a lock. Bytes that this process appended, or that a recovery has scanned,
// are sent by sendfile without a check, and clients verify them. Only Batches, copies
// and the scrubber check all bytes.
//
// Rejected: verifying the whole segment on its first read. A fetch could then wait
// for a gigabyte. Also rejected: a bit per block. It costs 32 KiB for a segment that
// is never read twice.
type checks struct {
	spans []logfile.Span // sorted and not adjacent
}

// maxSpans limits the spans of a segment.
const maxSpans = 16

// add adds a verified span.
func (c *checks) add(s logfile.Span) {
	if s.From >= s.To {
		return
	}
	i := sort.Search(len(c.spans), func(i int) bool { return c.spans[i].To >= s.From })
	k := i
	for k < len(c.spans) && c.spans[k].From <= s.To {
		s = logfile.Span{From: min(s.From, c.spans[k].From), To: max(s.To, c.spans[k].To)}
		k++
	}
	c.spans = slices.Replace(c.spans, i, k, s)
	if len(c.spans) <= maxSpans {
		return
	}
	shortest := 0
	for i, s := range c.spans {
		if s.To-s.From < c.spans[shortest].To-c.spans[shortest].From {
			shortest = i
		}
	}
	c.spans = slices.Delete(c.spans, shortest, shortest+1)
}

// gap returns the first unverified part of [from, to); empty if there is none.
func (c *checks) gap(from, to int64) logfile.Span {
	for _, s := range c.spans {
		switch {
		case s.To <= from:
		case s.From > from:
			return logfile.Span{From: from, To: min(to, s.From)}
		default:
			from = s.To
		}
	}
	return logfile.Span{From: from, To: max(from, to)}
}

// cut removes everything at or after size.
func (c *checks) cut(size int64) {
	c.spans = slices.DeleteFunc(c.spans, func(s logfile.Span) bool { return s.From >= size })
	if n := len(c.spans); n > 0 {
		c.spans[n-1].To = min(c.spans[n-1].To, size)
	}
}

// noted returns the checks of the segment, which it allocates on first use. The caller holds Log.mu or
// owns the segment.
func (s *segment) noted() *checks {
	if s.checks == nil {
		s.checks = new(checks)
	}
	return s.checks
}

// cutChecks applies a truncation to size bytes. The caller holds Log.mu.
func (s *segment) cutChecks(size int64) {
	s.foreign = min(s.foreign, size)
	if s.checks != nil {
		s.checks.cut(size)
	}
	if holes := s.holes.Load(); holes != nil {
		s.holes.Store(new(slices.DeleteFunc(slices.Clone(*holes), func(hole logfile.Span) bool { return hole.From >= size })))
	}
}

// errAgain means that the log was truncated during a read, so its result is invalid.
var errAgain = errors.New("the log was truncated meanwhile")

// check verifies the region of a read, of length bytes.
func (l *Log) check(p *readPlan, h vfs.File, length int64) error {
	s, end := p.segment, p.from.pos+length
	// The spans may forget what this call has verified, so it keeps its own position.
	for verified := p.from.pos; ; {
		gap := logfile.Span{From: verified, To: end}
		if p.checking != checkAll {
			l.mu.Lock()
			gap = s.noted().gap(verified, min(end, s.foreign))
			l.mu.Unlock()
		}
		if gap.From >= gap.To {
			return nil
		}
		reached, err := l.checkSpan(p, h, gap)
		if err == nil && reached < gap.To && gap.To < end {
			err = l.corruptAt(s, max(p.checked, p.from.offset), reached, "its length reaches into a later batch")
		}
		l.mu.Lock()
		if l.generation != p.generation {
			err = errAgain
		} else if err == nil && gap.From < s.foreign {
			s.noted().add(logfile.Span{From: gap.From, To: reached})
		}
		l.mu.Unlock()
		if err != nil || reached < gap.To { // the region may end inside a batch
			return err
		}
		verified = reached
	}
}

// checkSpan checks the batches that are completely in a span and returns the
// position where it ended.
func (l *Log) checkSpan(p *readPlan, h vfs.File, gap logfile.Span) (reached int64, err error) {
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	scan, o := logfile.NewScanner(h, gap.From, p.limit, *buf), l.orderOf(p.segment, h)
	for reached = gap.From; o.Next(&scan) && scan.Pos+scan.Size <= gap.To; reached = scan.Pos + scan.Size {
		if scan.Err = checkCRC(&scan); scan.Err != nil {
			break
		}
		p.checked = o.next
	}
	if scan.Err == nil {
		return reached, nil
	}
	return reached, l.scanFailedAt(p.segment, max(p.checked, p.from.offset), &scan)
}

func (l *Log) corruptAt(s *segment, offset, pos int64, reason string) *logfile.CorruptError {
	return &logfile.CorruptError{File: s.file.Path(), Segment: s.base, Offset: offset, Pos: pos, Reason: reason}
}
