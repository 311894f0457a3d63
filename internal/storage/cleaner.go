package storage

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"sync"

	"ottla/internal/config"
	"ottla/internal/iosched"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Cleaner compacts the logs whose cleanup.policy includes compact: only the last record
// of each key is kept (P13). A pass over one log:
//
//  1. Choose the log with the largest fraction of uncompacted bytes, and the end of
//     the pass. The pass covers whole segments below the active one. It is limited by
//     the last stable offset, min.compaction.lag.ms, and a producer snapshot up to
//     the recovery point on disk. So no recovery needs compacted batches for the
//     state of the producers. See Log.cleanable, and Log.rollOverdue for a quiet log.
//  2. Read the uncompacted part and store the last offset of each key in a map of
//     limited memory. If the map is full, the pass ends there.
//  3. Group the segments, beginning with the first, so that each group fits into one
//     segment.
//  4. Copy the remaining batches of each group to new segments, named .cleaned, and
//     make them durable. cleanFilter decides what remains, cleanWriter writes.
//  5. Replace the group with them, see cleanPass.swap. A crash leaves the old segments
//     or the new ones.
//  6. Write the end of the pass to cleaner-offset-checkpoint.
//
// Appends, flushes and readers continue meanwhile. A pass holds Log.write only while it
// changes the list of segments, without I/O. It is aborted if the log is truncated,
// deleted, closed or no longer compacted, or if retention removes a segment of its
// group. The unfinished segments are then discarded, and a later pass starts again.
//
// Rejected: merging the map with the offset index, or one map for several logs. Each log
// would be read once less, but memory would be used while idle. The map and the buffers
// of a pass are garbage when it ends.
//
// The settings log.cleaner.* are read at the beginning of a pass, except
// log.cleaner.io.max.bytes.per.second, which applies within a moment: see reconfigure.
type Cleaner struct {
	manager  *Manager
	throttle *iosched.Throttle

	mu       sync.Mutex
	settings cleanerSettings
	changed  chan struct{}   // closed when the settings are replaced
	threads  []chan struct{} // one per thread, closed to end it
}

// errCleaningAborted ends a pass because its log has changed. It is not a failure.
var errCleaningAborted = errors.New("the compaction was aborted because the log has changed")

// cleanPass is one pass over one log.
type cleanPass struct {
	*Cleaner
	cleanable
	config config.Topic
	keys   *keyMap
	buf    []byte // for reading
	out    []byte // for writing
	big    []byte // for a batch larger than buf
	nowMs  int64
	// before is the size of the old segments in bytes.
	before int64
	// after is the size of the new segments in bytes.
	after int64
}

// clean runs one pass: it maps the keys, rewrites each group of segments, and saves the end of the
// pass. The returned pass has the offset up to which the log is now compacted.
func (c *Cleaner) clean(t cleanable) (*cleanPass, error) {
	l := t.log
	if err := l.checkComplete(t.end); err != nil {
		return nil, err
	}
	if err := l.dir.record(); err != nil { // the inventory must not have the sizes of segments that change
		return nil, err
	}
	now, _ := c.currentSettings()
	p := &cleanPass{
		Cleaner: c, cleanable: t, config: l.Config(), nowMs: l.env.nowMs(),
		keys: newKeyMap(now.keyBytes, now.load), buf: make([]byte, now.readBytes), out: make([]byte, 0, now.readBytes),
	}
	if err := p.mapKeys(); err != nil {
		return p, err
	}
	txns := newCleanedTxns(l.env.codecs)
	filter := &cleanFilter{
		keys: p.keys, txns: txns, codecs: l.env.codecs, nowMs: p.nowMs, expiryMs: l.env.expiryMs(),
		retainMs: p.config.DeleteRetentionMs,
		builder:  record.NewBuilder(record.BuilderOptions{}),
	}
	for _, group := range p.groups() {
		filter.producers, filter.awaitedFrom, filter.removedBelow = l.lastOfProducers(), l.awaitedFrom(), 0
		if err := p.cleanGroup(group, filter); err != nil {
			return p, err
		}
	}
	return p, l.cleanedTo(p.keys.latest+1, p.generation)
}

// checkComplete returns an error if records below end are missing. A pass would join the segments around
// them, and their offsets would then look like the work of compaction.
func (l *Log) checkComplete(end int64) error {
	if err := l.survey(); err != nil {
		return err
	}
	for _, d := range l.Damaged() {
		if d.From < min(d.To, end) {
			return d.error()
		}
	}
	return nil
}

// mapKeys reads the uncompacted part of the log, and stores the last offset of each key until the map is
// full.
func (p *cleanPass) mapKeys() error {
	l := p.log
	aborted, err := l.AbortedBetween(p.dirty, p.end)
	if err != nil {
		return err
	}
	txns := newCleanedTxns(l.env.codecs)
	txns.add(aborted)
	for i := floor(p.segments, p.dirty); i < len(p.segments); i++ {
		full, err := p.mapKeysOf(p.segments[i], txns)
		if err != nil || full {
			return err
		}
		p.keys.latest = p.next(i) - 1
	}
	return nil
}

// next returns the base of the segment after number i.
func (p *cleanPass) next(i int) int64 {
	if i+1 < len(p.segments) {
		return p.segments[i+1].base
	}
	return p.end
}

// mapKeysOf adds the keys of a segment to the map, beginning at the first uncompacted
// offset. It returns true if the map is full.
func (p *cleanPass) mapKeysOf(s *segment, txns *cleanedTxns) (full bool, err error) {
	pos := int64(0)
	if s.base < p.dirty {
		if pos, err = p.log.position(s, p.dirty); err != nil {
			return false, err
		}
	}
	err = p.walk(s, pos, func(b record.Batch, _ int64) error {
		if full, err = noteKeys(p.keys, txns, b, p.dirty); err != nil || full {
			return cmp.Or(err, errStopWalk)
		}
		return nil
	})
	return full, err
}

// noteKeys adds the committed keys of a batch to the map, from the offset dirty on.
func noteKeys(keys *keyMap, txns *cleanedTxns, b record.Batch, dirty int64) (full bool, err error) {
	if b.IsControl() {
		_, _ = txns.control(b)
	} else if !txns.data(b) {
		for r, err := range b.Records(txns.codecs) {
			if err != nil {
				return false, err
			}
			if r.Offset < dirty {
				continue
			}
			if r.Key != nil && !keys.put(r.Key, r.Offset) {
				return true, nil
			}
			keys.latest = r.Offset
		}
	}
	if b.LastOffset() >= dirty {
		keys.latest = b.LastOffset()
	}
	return false, nil
}

// walk visits the batches of a segment from pos. Each batch is complete, and its CRC, offsets
// and leader epoch are verified, so that damaged data is never copied as valid (P5). Errors name the file,
// the segment and the offset.
func (p *cleanPass) walk(s *segment, pos int64, visit func(b record.Batch, end int64) error) error {
	err := p.walkChecked(s, pos, visit)
	_ = p.log.noteCorrupt(s, err, p.generation) // so that a repair begins
	return err
}

func (p *cleanPass) walkChecked(s *segment, pos int64, visit func(b record.Batch, end int64) error) error {
	h, err := s.file.Acquire()
	if err != nil {
		return p.log.readFailed(err)
	}
	defer s.file.Release()
	size := p.log.sizeOf(s)
	h = &scheduledFile{File: h, dir: p.log.dir, kind: iosched.Compaction, size: size}
	scan := logfile.NewScanner(h, pos, size, p.buf)
	o := p.log.orderOf(s, h)
	for o.Next(&scan) {
		if err := p.pace(scan.Size); err != nil {
			return err
		}
		offset := scan.Header.BaseOffset()
		b, err := p.whole(h, &scan)
		if err == nil {
			err = b.CheckCRC()
		}
		if err == nil {
			err = visit(b, scan.Pos+scan.Size)
		}
		switch {
		case err == nil:
		case errors.Is(err, errStopWalk):
			return nil
		case errors.Is(err, errCleaningAborted):
			return err
		case logfile.IsBadCRC(err):
			return p.log.corruptAt(s, offset, scan.Pos, err.Error())
		default:
			return fmt.Errorf("segment %d at offset %d: %w", s.base, offset, p.log.readFailed(err))
		}
	}
	if scan.Err != nil {
		return p.log.scanFailedAt(s, o.next, &scan)
	}
	return nil
}

// whole reads the current batch of a scan. It may be used until the next batch.
func (p *cleanPass) whole(h vfs.File, scan *logfile.Scanner) (record.Batch, error) {
	if scan.Size <= int64(len(scan.Buf)) {
		b, err := scan.Window(scan.Pos, int(scan.Size))
		return record.Batch(b), err
	}
	if int64(cap(p.big)) < scan.Size {
		p.big = make([]byte, scan.Size)
	}
	b := p.big[:scan.Size]
	return record.Batch(b), logfile.ReadFull(h, b, scan.Pos)
}

// pace is called for each batch with the number of bytes to read or write. It waits to
// respect log.cleaner.io.max.bytes.per.second, and returns an error if the pass must
// end.
func (p *cleanPass) pace(bytes int64) error {
	if !p.wait(bytes) {
		return errCleaningAborted
	}
	l := p.log
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cleaningAllowed(p.generation)
}

// cleaningAllowed returns an error if a pass that began at a generation must end. The
// caller holds mu.
func (l *Log) cleaningAllowed(generation uint64) error {
	if err := l.usable(); err != nil {
		return err
	}
	if l.generation != generation || !l.compactsLocally() || l.copying.Load() {
		return errCleaningAborted
	}
	return nil
}

// groups divides the segments of the pass into groups that each become one segment. The bytes of a
// group fit into a segment, its index entries into the indexes, and its offsets into the 31 bits of an
// index entry.
func (p *cleanPass) groups() [][]*segment {
	var groups [][]*segment
	var bytes, offsets, times int64
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	for i, s := range p.segments {
		if s.base > p.keys.latest {
			break
		}
		o, t := int64(s.offsets.Count*logfile.OffsetEntryLen), int64(s.times.Count*logfile.TimeEntryLen)
		last := len(groups) - 1
		fits := last >= 0 && bytes+s.size <= int64(p.config.SegmentBytes) &&
			offsets+o <= int64(p.config.SegmentIndexBytes) && times+t <= int64(p.config.SegmentIndexBytes) &&
			p.next(i)-1-groups[last][0].base <= math.MaxInt32
		if !fits {
			groups, last = append(groups, nil), last+1
			bytes, offsets, times = 0, 0, 0
		}
		groups[last] = append(groups[last], s)
		bytes, offsets, times = bytes+s.size, offsets+o, times+t
	}
	return groups
}

// cleanGroup copies the remaining batches of a group to new segments, and replaces the group with them.
func (p *cleanPass) cleanGroup(group []*segment, filter *cleanFilter) error {
	p.published = false
	w := &cleanWriter{cleanPass: p, base: group[0].base, maxBytes: int64(p.config.SegmentBytes)}
	for _, s := range group {
		w.maxBytes = max(w.maxBytes, p.log.sizeOf(s))
	}
	err := p.filterGroup(group, filter, w)
	if err == nil {
		err = w.finish()
	}
	if err == nil {
		err = p.swap(group, w.segments, filter.removedBelow)
	}
	if err != nil {
		p.discardUnfinished(w.segments)
	}
	w.release()
	return err
}

func (p *cleanPass) filterGroup(group []*segment, filter *cleanFilter, w *cleanWriter) error {
	l := p.log
	final := group[0] // the segment with the last batch
	for _, s := range group {
		if l.sizeOf(s) > 0 {
			final = s
		}
	}
	for _, s := range group {
		size := l.sizeOf(s)
		p.before += size
		aborted, err := l.AbortedBetween(s.base, p.next(floor(p.segments, s.base)))
		if err != nil {
			return err
		}
		filter.txns.add(aborted)
		err = p.walk(s, 0, func(b record.Batch, end int64) error {
			out, kept, err := filter.batch(b, s == final && end == size)
			if err != nil || out == nil {
				return err
			}
			return w.append(out, kept)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// sizeOf returns the size of a segment, which a truncation may change.
func (l *Log) sizeOf(s *segment) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return s.size
}

// lastOfProducers copies the state of the producers that cleanFilter needs.
func (l *Log) lastOfProducers() map[int64]lastOfProducer {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := make(map[int64]lastOfProducer, len(l.producers.ByID))
	for id, p := range l.producers.ByID {
		x := lastOfProducer{logfile.NoOffset, p.Epoch}
		if m, ok := p.Last(); ok {
			x.offset = m.LastOffset
		}
		last[id] = x
	}
	return last
}
