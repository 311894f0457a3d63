package storage

import (
	"errors"
	"fmt"
	"iter"
	"math"

	"ottla/internal/iosched"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Read returns batches as a region of one segment: from the batch that contains
// from, up to the last batch that ends below upTo, at most maxBytes. If the batches
// are in several segments, it returns only a part of them. A first batch larger than
// maxBytes is returned completely if minOne is true, otherwise not at all.
//
// The Slice is empty if there are no batches (yet) in this range. An offset below
// StartOffset or above EndOffset is ErrOffsetOutOfRange, another one below
// LocalStartOffset is ErrEvicted. upTo is the high watermark
// or the last stable offset for consumers, EndOffset for followers.
//
// Batches written by another process are verified on first read (see checks). A bad
// batch ends the region. A read that begins with it, or in a damaged range (see
// Damage), returns a *CorruptError (P5). The records after it can be read.
//
// The region is in the page cache. Bytes that were not cached are loaded first, when the disk's
// scheduler admits it.
func (l *Log) Read(from, upTo int64, maxBytes int, minOne bool) (Slice, error) {
	return l.ReadFor(iosched.Read, from, upTo, maxBytes, minOne)
}

// ReadFor is like Read, but tells the disk's scheduler which kind of work it is.
func (l *Log) ReadFor(kind iosched.Kind, from, upTo int64, maxBytes int, minOne bool) (Slice, error) {
	slice, _, err := l.readChecked(kind, from, upTo, maxBytes, minOne, checkForeign)
	return slice, err
}

// checking says which batches a read verifies.
type checking bool

const (
	checkForeign checking = false // only those that this process has neither written nor verified
	checkAll     checking = true
)

// readChecked is like Read and also returns the plan.
func (l *Log) readChecked(kind iosched.Kind, from, upTo int64, maxBytes int, minOne bool, check checking) (Slice, readPlan, error) {
	// A segment may be removed, or the log truncated, between the plan and the
	// opening of the file. The next plan then finds the offset out of range, or in
	// another segment.
	for range 4 {
		p, err := l.planRead(from, upTo)
		if err != nil || p.segment == nil {
			return Slice{}, p, err
		}
		p.kind, p.checking = kind, check
		slice, err := l.read(&p, maxBytes, minOne)
		switch {
		case errors.Is(err, errNotHere) && p.damage != nil:
			return Slice{}, p, p.damage.error()
		case errors.Is(err, errNotHere) && p.next <= p.upTo: // the next segment may still be empty
			if lost, err := l.learnGap(p.segment, from, p.generation); lost || isClosed(err) {
				continue
			} else if err != nil {
				return Slice{}, p, err
			}
			return l.readChecked(kind, p.next, p.upTo, maxBytes, minOne, check)
		case errors.Is(err, errNotHere):
			return Slice{}, p, nil
		case !errors.Is(err, logfile.ErrClosed) && !errors.Is(err, errAgain):
			if errors.Is(err, ErrStorage) {
				l.noteUnreadable(from, p.generation, err)
			}
			return slice, p, err
		}
	}
	return Slice{}, readPlan{}, logfile.ErrClosed
}

// readPlan is the part of a read that needs no I/O.
type readPlan struct {
	segment  *segment
	from, to target
	limit    int64 // maximum end of the region
	bounded  bool  // the region must also end before the batch at to
	next     int64 // base of the next segment, for offsets that are not in this one
	upTo     int64
	cut      bool // the limit of bytes has ended the region
	check    bool // parts of the segment may be unverified
	checking checking
	kind     iosched.Kind
	loaded   int64   // bytes that were not in the page cache
	checked  int64   // the offset after the last batch that this read has verified
	damage   *Damage // the next damage after from in the segment; the region ends before it
	// generation is that of the log at the time of the plan.
	generation uint64
}

// target is an offset to find in a segment. The search yields the first batch whose last offset is at
// or above it.
type target struct {
	offset int64
	// exact is true once the batch is found.
	exact bool
	// pos is the position of the batch if exact is true. Otherwise the batch is at or after it.
	pos int64
	// size is the size of the batch if exact is true.
	size int64
	// indexed is the offset of the index entry that has given pos, until exact is true.
	indexed int64
	// inFile is the number of entries of the index file that may have a closer one, or 0.
	inFile int
}

// planRead finds the segment and the index entries in memory.
func (l *Log) planRead(from, upTo int64) (readPlan, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return readPlan{}, err
	}
	if from < l.start || from > l.end {
		return readPlan{}, l.outOfRange(from)
	}
	if from < l.evictedTo {
		return readPlan{}, ErrEvicted
	}
	if upTo = min(upTo, l.end); from >= upTo {
		return readPlan{}, nil
	}
	at, behind := l.damageAt(from)
	if at != nil {
		return readPlan{}, at.error()
	}
	i := floor(l.segments, from)
	s := l.segments[i]
	p := readPlan{
		segment: s, limit: s.size, next: math.MaxInt64, upTo: upTo, from: l.seek(s, from),
		check: s.foreign > 0, generation: l.generation,
	}
	if i+1 < len(l.segments) {
		p.next = l.segments[i+1].base
	}
	if behind != nil && behind.Segment == s.base {
		damage := *behind
		p.damage, p.limit = &damage, damage.Pos
	}
	if upTo < min(p.next, l.end) {
		p.bounded, p.to = true, l.seek(s, upTo)
	}
	return p, nil
}

// seek looks up an offset in memory. The caller holds mu.
func (l *Log) seek(s *segment, offset int64) target {
	if s == l.active() {
		if pos, size, ok := l.recent.find(offset); ok {
			return target{offset: offset, exact: true, pos: pos, size: size}
		}
	}
	e, inFile := s.offsets.FloorInTail(offset)
	return target{offset: offset, pos: e.Pos, indexed: e.Offset, inFile: inFile}
}

// read does the part of Read that needs I/O.
func (l *Log) read(p *readPlan, maxBytes int, minOne bool) (Slice, error) {
	s := p.segment
	h, err := s.file.AcquireWithinLimit()
	if err != nil {
		return Slice{}, l.readFailed(err)
	}
	n, err := l.region(p, h, maxBytes, minOne)
	if err == nil && n > 0 {
		return Slice{
			segment: s, handle: h, from: p.from.offset, pos: p.from.pos, length: n, loaded: p.loaded, older: p.next < p.upTo,
			whole: !p.cut && p.damage == nil && p.next >= p.upTo, log: l, generation: p.generation,
		}, nil
	}
	s.file.Release()
	return Slice{}, l.noteCorrupt(s, err, p.generation)
}

// region returns the length of the region at p.from.pos.
func (l *Log) region(p *readPlan, h vfs.File, maxBytes int, minOne bool) (int, error) {
	if !p.from.exact {
		if err := l.searchIndex(p.segment, &p.from); err != nil {
			return 0, err
		}
		l.loadFor(p, h, searchSpan)
	}
	if err := l.resolve(p.segment, &p.from, h, p.limit); err != nil {
		return 0, err
	}
	limit := p.limit
	if p.bounded {
		switch err := l.resolve(p.segment, &p.to, h, p.limit); {
		case err == nil:
			limit = min(limit, p.to.pos) // a known position may be behind damage
		case !errors.Is(err, errNotHere):
			return 0, err
		}
	}
	length := limit - p.from.pos
	p.cut = length > int64(maxBytes)
	switch {
	case length <= 0:
		return 0, nil
	case !p.cut:
	case p.from.size <= int64(maxBytes):
		length = int64(maxBytes)
	case minOne:
		length = p.from.size
	default:
		return 0, nil
	}
	if p.check || p.checking == checkAll {
		l.loadFor(p, h, length+int64(l.env.scanBytes)) // the check reads ahead
		return int(length), l.check(p, h, length)
	}
	l.loadFor(p, h, length)
	return int(length), nil
}

// loadFor brings n bytes at the beginning of a read into the page cache.
func (l *Log) loadFor(p *readPlan, h vfs.File, n int64) {
	if atTail := p.next == math.MaxInt64 && p.limit-p.from.pos <= tailBytes; !atTail && p.from.pos >= 0 {
		p.loaded += l.dir.load(p.kind, h, p.from.pos, p.from.pos+n, p.limit)
	}
}

const (
	// tailBytes at the end of a log are read without asking whether they are cached. So readers
	// that keep up make no further system call.
	tailBytes = iosched.MinStep
	// searchSpan is what a search usually reads after the position of an index entry.
	searchSpan = 32 << 10
)

// errNotHere means that a segment has no batch at or above an offset. A later
// segment may have one, because compaction leaves gaps.
var errNotHere = errors.New("no such batch in this segment")

// maxEntries is the number of index entries that a search tries before it scans the
// whole segment.
const maxEntries = 4

// resolve makes a target exact. It searches the index in the file and then scans the
// headers from the entry's position. If the entry is wrong, it tries the previous
// entry, so that a bad index never causes wrong or missing records.
func (l *Log) resolve(s *segment, t *target, h vfs.File, end int64) error {
	if t.exact {
		return nil
	}
	if err := l.searchIndex(s, t); err != nil {
		return err
	}
	for try := 1; ; try++ {
		proven, err := l.walkTo(s, t, h, end)
		if proven || t.exact || !isCorrupt(err) && !errors.Is(err, errNotHere) {
			return err
		}
		e, err := l.entryBelow(s, t.indexed)
		if err != nil {
			return err
		}
		if try == maxEntries || e.Pos >= t.pos {
			e = logfile.OffsetEntry{Offset: s.base, Pos: 0}
		}
		t.pos, t.indexed = e.Pos, e.Offset
	}
}

// entryBelow returns the last entry of the offset index below an offset, or the beginning of the segment.
func (l *Log) entryBelow(s *segment, offset int64) (logfile.OffsetEntry, error) {
	l.mu.Lock()
	e, inFile := s.offsets.FloorInTail(offset - 1)
	l.mu.Unlock()
	t := target{offset: offset - 1, pos: e.Pos, indexed: e.Offset, inFile: inFile}
	err := l.searchIndex(s, &t)
	return logfile.OffsetEntry{Offset: t.indexed, Pos: t.pos}, err
}

// searchIndex moves a target to its entry in the index file, if that may have one.
func (l *Log) searchIndex(s *segment, t *target) error {
	if t.inFile == 0 {
		return nil
	}
	e, err := s.offsets.FloorInFile(t.offset, t.inFile)
	if err != nil {
		return l.readFailed(err)
	}
	t.pos, t.indexed, t.inFile = e.Pos, e.Offset, 0
	return nil
}

// walkTo scans from the position of an index entry. proven is true if a batch with
// the offset of the entry was found: then the entry is correct and did not cause the
// error. The beginning of the segment needs no proof.
func (l *Log) walkTo(s *segment, t *target, h vfs.File, end int64) (proven bool, err error) {
	if t.pos < 0 || t.pos > end {
		return false, errNotHere
	}
	buf := searchBuffers.Get().(*[]byte)
	defer searchBuffers.Put(buf)
	scan := s.scanner(h, t.pos, end, *buf)
	last := s.base - 1
	proven = t.pos == 0
	for scan.Next() {
		base, next := scan.Header.BaseOffset(), last+1
		if base < next {
			return proven, l.corruptAt(s, last, scan.Pos, fmt.Sprintf("its base offset %d follows offset %d", base, last))
		}
		last = scan.Header.LastOffset()
		if proven = proven || last == t.indexed; !proven && last > t.indexed {
			return false, l.corruptAt(s, last, scan.Pos, fmt.Sprintf("the offset index says that a batch with the last offset %d precedes it", t.indexed))
		}
		if base > t.offset { // it may be a gap of compaction, or a wrong offset that would hide the batch
			o := l.orderOf(s, h)
			o.next = next
			if why := o.wrongOffset(&scan); why != "" {
				return proven, l.corruptAt(s, next, scan.Pos, why)
			}
		}
		if last >= t.offset {
			t.exact, t.pos, t.size = true, scan.Pos, scan.Size
			return proven, nil
		}
	}
	if scan.Err == nil {
		return proven, errNotHere
	}
	return proven, l.scanFailedAt(s, last+1, &scan)
}

func isCorrupt(err error) bool {
	var corrupt *logfile.CorruptError
	return errors.As(err, &corrupt)
}

// scanFailed converts the error of a scan over a segment to the error for the caller
// of the log.
func (l *Log) scanFailed(s *segment, scan *logfile.Scanner) error {
	return l.scanFailedAt(s, logfile.NoOffset, scan)
}

// scanFailedAt is scanFailed for a scan that knows its offset.
func (l *Log) scanFailedAt(s *segment, offset int64, scan *logfile.Scanner) error {
	if !isDamage(scan.Err) {
		return l.readFailed(scan.Err)
	}
	return l.corruptAt(s, offset, scan.Pos, scan.Err.Error())
}

// readFailed returns the error for a failed read. The dir stays online: one
// unreadable sector must not affect other partitions.
func (l *Log) readFailed(err error) error {
	if err == nil || errors.Is(err, logfile.ErrClosed) || errors.Is(err, ErrStorage) || isCorrupt(err) {
		return err
	}
	return &StorageError{Dir: l.dir.path, Err: err}
}

// batchesBytes is the number of bytes that Batches reads at once.
const batchesBytes = 1 << 20

// Batches iterates over the batches that Read(from, upTo) would return, over all
// segments. Each batch is complete and verified (P5, see checks), also if this process
// wrote it. A batch may be used until the next iteration. An error ends the loop.
func (l *Log) Batches(from, upTo int64) iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		var buf []byte
		for from < upTo {
			slice, p, err := l.readChecked(iosched.Read, from, upTo, batchesBytes, true, checkAll)
			if err != nil {
				yield(nil, err)
				return
			}
			if slice.Len() == 0 {
				return
			}
			if cap(buf) < slice.Len() {
				buf = make([]byte, slice.Len())
			}
			buf = buf[:slice.Len()]
			next, ok := l.yieldSlice(&p, &slice, buf, from, upTo, yield)
			slice.Release()
			if !ok {
				return
			}
			from = next
		}
	}
}

// yieldSlice yields the complete batches of a slice, and returns the offset after
// them. A truncation may have replaced the verified bytes, so it checks its copy.
func (l *Log) yieldSlice(p *readPlan, slice *Slice, buf []byte, from, upTo int64, yield func(record.Batch, error) bool) (next int64, ok bool) {
	if n, err := slice.ReadAt(buf, 0); n < len(buf) {
		yield(nil, l.readFailed(err))
		return 0, false
	}
	next = from
	for rest := buf; ; {
		b, left, err := record.Next(rest)
		if errors.Is(err, record.ErrTruncated) || len(rest) == 0 {
			return next, next > from
		}
		if err == nil {
			err = b.CheckCRC()
		}
		if err == nil && (b.LastOffset() < next || b.BaseOffset() < next && next > from || b.LastOffset() >= upTo) {
			err = fmt.Errorf("the batch has the offsets %d to %d, but must lie between %d and %d", b.BaseOffset(), b.LastOffset(), next, upTo)
		}
		if err != nil {
			pos := slice.pos + int64(len(buf)-len(rest))
			err = l.corruptAt(p.segment, next, pos, err.Error())
			_ = l.noteCorrupt(p.segment, err, p.generation) // so that a repair begins
			yield(nil, err)
			return 0, false
		}
		if !yield(b, nil) {
			return 0, false
		}
		next, rest = b.NextOffset(), left
	}
}
