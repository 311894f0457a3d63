package storage

import (
	"errors"
	"os"
	"strings"

	"ottla/internal/iosched"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// cleanWriter writes the remaining batches of a group of segments. Usually this is one new
// segment; it is several if compression or delete horizons made it longer than
// segment.bytes. They are not visible before the swap. Their files stay open until
// release, so that the limit of open files does not close one whose name will change.
type cleanWriter struct {
	*cleanPass
	// maxBytes is segment.bytes, or the size of the group's largest segment if that is larger. A full index
	// ends no segment either. Lower configs would otherwise split one segment into thousands of open files.
	maxBytes int64
	base     int64 // base of the next segment
	segments []*segment
	held     []*logfile.File
	// handle is the file of the last segment.
	handle vfs.File
	// written is the number of bytes in that file. The rest of the segment is in cleanPass.out.
	written int64
	// writtenBack is the number of those bytes that were sent to the disk.
	writtenBack int64
	// sum is the checksum of the batches of the last segment.
	sum vfs.Checksum
}

// append adds a batch and its transaction index entry.
func (w *cleanWriter) append(b record.Batch, kept *logfile.AbortedTxn) error {
	s, err := w.segment(b)
	if err != nil {
		return err
	}
	if len(w.out)+len(b) > cap(w.out) {
		if err := w.flush(); err != nil {
			return err
		}
	}
	if len(b) > cap(w.out) {
		if err := w.write(b); err != nil {
			return err
		}
	} else {
		w.out = append(w.out, b...)
	}
	w.sum.Add(b)
	s.note(b, s.size, w.config.IndexIntervalBytes, w.config.SegmentIndexBytes)
	if kept != nil {
		s.txns.Add(*kept)
	}
	s.size += int64(len(b))
	w.base = b.NextOffset()
	if max(s.offsets.Unwritten(), s.times.Unwritten()) < logfile.SpillEntries {
		return nil
	}
	return w.spill(s, &s.offsets.Index, &s.times.Index)
}

// segment returns the segment for a batch. A new one begins where the previous one ends.
func (w *cleanWriter) segment(b record.Batch) (*segment, error) {
	if n := len(w.segments); n > 0 {
		s := w.segments[n-1]
		if s.size+int64(len(b)) <= w.maxBytes && s.fits(b.LastOffset()) {
			return s, nil
		}
		if err := w.endSegment(); err != nil {
			return nil, err
		}
	}
	return w.begin()
}

// begin makes the files of a new segment. It holds Log.reshaping, so that a folder that is
// being deleted gets no new names.
func (w *cleanWriter) begin() (*segment, error) {
	l := w.log
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	if err := w.current(nil); err != nil {
		return nil, err
	}
	s := openSegmentAs(l.env.files, l.path, w.base, logfile.CleanedSuffix)
	w.segments = append(w.segments, s)
	for _, f := range []*logfile.File{s.file, s.offsets.File, s.times.File} {
		h, err := f.Open(os.O_RDWR | os.O_CREATE | os.O_TRUNC)
		if err != nil {
			return nil, l.dir.writeFailed(err)
		}
		w.held = append(w.held, f)
		if f == s.file {
			w.handle, w.written, w.writtenBack, w.sum = h, 0, 0, vfs.Checksum{}
		}
	}
	s.offsets.Exists, s.times.Exists = true, true
	s.startEmpty(l.env.nowMs())
	return s, nil
}

// endSegment writes the rest of the last segment, and reads the segment back.
func (w *cleanWriter) endSegment() error {
	if err := w.flush(); err != nil || w.handle == nil {
		return err
	}
	file := &scheduledFile{File: w.handle, dir: w.log.dir, kind: iosched.Compaction, size: w.written}
	if err := w.sum.Verify(file.Name(), file); err != nil {
		return w.log.readFailed(err)
	}
	return nil
}

// flush writes the buffered batches.
func (w *cleanWriter) flush() error {
	err := w.write(w.out)
	w.out = w.out[:0]
	return err
}

func (w *cleanWriter) write(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	if err := w.pace(int64(len(b))); err != nil {
		return err
	}
	if _, err := w.handle.WriteAt(b, w.written); err != nil {
		return w.log.dir.writeFailed(err)
	}
	w.written += int64(len(b))
	from := w.writtenBack
	w.writtenBack = w.written / iosched.MinStep * iosched.MinStep
	return w.log.dir.writeFailed(w.log.dir.inSteps(iosched.Request{Kind: iosched.Compaction}, from, w.writtenBack, w.handle.WriteBack))
}

func (w *cleanWriter) spill(s *segment, list ...*logfile.Index) error {
	for _, x := range list {
		if err := x.Spill(); err != nil {
			return w.log.dir.writeFailed(err)
		}
		x.Spilled(0)
	}
	return nil
}

// finish completes the segments and makes their content and names durable. A full disk is
// detected here at the latest, while the segments can still be discarded.
func (w *cleanWriter) finish() error {
	if err := w.endSegment(); err != nil {
		return err
	}
	for _, s := range w.segments {
		if err := w.finishIndexes(s); err != nil {
			return err
		}
		w.after += s.size
		for _, f := range s.existing() {
			if err := w.pace(0); err != nil {
				return err
			}
			h, err := f.Acquire()
			if err == nil {
				r := iosched.Request{Kind: iosched.Compaction}
				if f == s.file {
					r.Bytes = s.size % iosched.MinStep
				}
				err = w.log.dir.disk.Do(r, h.Sync)
				f.Release()
			}
			if err != nil {
				return w.log.dir.writeFailed(err)
			}
		}
	}
	if err := w.log.env.fs.SyncDir(w.log.path); vfs.IgnoreNotExist(err) != nil {
		return w.log.dir.fail(err)
	}
	return nil
}

// finishIndexes writes the rest of the indexes. The transaction index file is created only
// now, and only if it has entries.
func (w *cleanWriter) finishIndexes(s *segment) error {
	l := w.log
	s.finish()
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	if err := w.current(nil); err != nil {
		return err
	}
	if s.txns.Count > 0 {
		if _, err := s.txns.File.Create(); err != nil {
			return l.dir.writeFailed(err)
		}
		w.held = append(w.held, s.txns.File)
	}
	if err := w.spill(s, &s.offsets.Index, &s.times.Index, &s.txns.Index); err != nil {
		return err
	}
	s.synced = s.size
	for _, x := range s.indexes() {
		x.Unsynced, x.NameUnsynced = false, false
	}
	return nil
}

// existing lists the existing files of the segment.
func (s *segment) existing() []*logfile.File {
	all := s.all()
	if s.txns.Count == 0 {
		return all[:3]
	}
	return all[:]
}

// release releases the files.
func (w *cleanWriter) release() {
	for _, f := range w.held {
		f.Release()
	}
	w.held = nil
}

// discardUnfinished removes new segments that were not published. If the folder no longer
// belongs to this log, the next start removes them.
func (p *cleanPass) discardUnfinished(fresh []*segment) {
	l := p.log
	l.reshaping.Lock()
	defer l.reshaping.Unlock()
	if p.published {
		return // the dir is offline
	}
	for _, s := range fresh {
		s.retire()
	}
	l.mu.Lock()
	err := l.usable()
	l.mu.Unlock()
	if err != nil {
		return
	}
	if err := p.removeUnfinished(fresh); err != nil {
		l.env.log.Warn("cannot remove the temporary files of a compaction", "log", l.path, "err", err)
	}
}

// removeUnfinished removes the files of new segments. It removes the .swap files before the .cleaned
// files. A start would use the .swap files if a crash left them without any .cleaned file.
func (p *cleanPass) removeUnfinished(fresh []*segment) error {
	var errs []error
	for _, swapped := range []bool{true, false} {
		for _, s := range fresh {
			for _, f := range s.all() {
				if path := f.Path(); strings.HasSuffix(path, logfile.SwapSuffix) == swapped {
					errs = append(errs, f.Remove())
				}
			}
		}
		if swapped {
			errs = append(errs, p.log.env.fs.SyncDir(p.log.path))
		}
	}
	return errors.Join(errs...)
}
