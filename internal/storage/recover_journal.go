package storage

import (
	"fmt"
	"math"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// useJournal takes the log's batches from the journal that is being replayed, if there is one.
func (r *recovery) useJournal() error {
	l, p := r.log, r.log.dir.replay
	if p == nil {
		return nil
	}
	otherTopic := func(b logfile.JournalBatch) bool {
		return b.TopicID != l.tp.TopicID && b.TopicID != [16]byte{} && l.tp.TopicID != [16]byte{}
	}
	all, err := p.journal.Batches(l.key())
	if err != nil {
		return l.dir.fail(err) // the journal belongs to all logs of the dir
	}
	r.lacking = slices.DeleteFunc(p.lackingOf(l.key(), all), otherTopic)
	r.journaled = slices.DeleteFunc(all, otherTopic)
	r.expected.Flushed = max(r.expected.Flushed, p.points[l.key()])
	return r.dropEmptyLast()
}

// dropEmptyLast removes an empty last segment if the journal has batches of the segment before it that
// reach its base. A release without a journal starts such a segment, after the records that it finds
// missing.
func (r *recovery) dropEmptyLast() error {
	l, n := r.log, len(r.log.segments)
	if len(r.lacking) == 0 || n < 2 {
		return nil
	}
	s, newest := l.active(), r.lacking[len(r.lacking)-1]
	if s.size > 0 || newest.Segment != l.segments[n-2].base || newest.LastOffset() < s.base {
		return nil
	}
	l.segments, r.expected.Flushed = l.segments[:n-1], max(r.expected.Flushed, s.base)
	if err := s.removeFiles(); err != nil {
		return err
	}
	return l.env.fs.SyncDir(l.path)
}

func inSegment(batches []logfile.JournalBatch, s *segment) []logfile.JournalBatch {
	return slices.DeleteFunc(slices.Clone(batches), func(b logfile.JournalBatch) bool { return b.Segment != s.base })
}

// noteJournaled prepares the scan of a segment. It marks the batches in the journal as possibly
// unsynced. It also raises bound to the newest of them that the segment has, because all records before
// a batch in the journal were flushed.
func (r *recovery) noteJournaled(s *segment) {
	batches := inSegment(r.journaled, s)
	if len(batches) == 0 || s != r.log.active() {
		return
	}
	r.unflushedPos = batches[0].Pos
	lacking := inSegment(r.lacking, s)
	for _, b := range batches {
		if len(lacking) > 0 && lacking[0].Pos == b.Pos {
			lacking = lacking[1:]
		} else {
			r.bound = max(r.bound, b.BaseOffset())
		}
	}
}

// fitting returns how many of the lacking batches can be written to a segment whose valid batches
// end at pos. They must continue its offsets and leader epochs, at pos or after damage. If the
// first belongs before pos, other records have taken its place, and none fits.
func (r *recovery) fitting(s *segment, lacking []logfile.JournalBatch, pos int64) (int, error) {
	if len(lacking) == 0 {
		return 0, nil
	}
	l, first := r.log, lacking[0]
	switch {
	case first.Pos < pos || first.BaseOffset() < l.end || first.LeaderEpoch() < r.epoch:
		return 0, nil
	case !l.dir.replay.foreign:
		return len(lacking), nil
	case first.Pos > pos && pos == s.size:
		return 0, nil // the other program has truncated the log
	}
	// The next valid batch may be the other program's.
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	find := resync{r.orderOf(s), *buf}
	endPos, endOffset := int64(math.MaxInt64), find.below
	next, header, err := find.after(pos)
	if header != nil {
		endPos, endOffset = next, header.BaseOffset()
	}
	n := 0
	for n < len(lacking) && lacking[n].End() <= endPos && lacking[n].LastOffset() < endOffset {
		n++
	}
	return n, err
}

// restore writes batches to their segment. The scan then checks them like any other bytes.
func (r *recovery) restore(s *segment, batches []logfile.JournalBatch) error {
	for len(batches) > 0 {
		run := logfile.Adjacent(batches)
		bufs := make([][]byte, len(run))
		for i, b := range run {
			bufs[i] = b.Batch
		}
		_, err := s.pinned.Writev(bufs, run[0].Pos)
		if vfs.IsNoSpace(err) && r.log.dir.releaseReserve() {
			_, err = s.pinned.Writev(bufs, run[0].Pos)
		}
		if err != nil {
			return fmt.Errorf("restoring records from %s: %w", logfile.JournalFile, err)
		}
		last := run[len(run)-1]
		s.size, r.bound, batches = max(s.size, last.End()), max(r.bound, last.BaseOffset()), batches[len(run):]
	}
	return nil
}
