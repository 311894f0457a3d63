package storage

import (
	"cmp"
	"errors"
	"os"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// frameWrite is the write of one frame. Several may be in flight, and the disk may finish them in any
// order. But a write ends only after the write before it, and fails if that has failed. So no record
// counts as flushed while an earlier one may still be lost.
//
// Its goroutine seals the frame under journal.mu, and does not need that lock again. So a holder of
// journal.mu may wait for the end of a write.
type frameWrite struct {
	file vfs.File
	// frame gets its header and its checksum only in write, so that the next round does not wait for that.
	frame  []byte
	offset int64
	// The header has id, position and start. end is the position after the frame.
	id                   logfile.JournalID
	position, start, end int64
	// previous is the write before this one, or nil.
	previous *frameWrite
	// err may be read once done is closed.
	err  error
	done chan struct{}
}

// wait returns the result of the write when it has ended. w may be nil.
func (w *frameWrite) wait() error {
	if w == nil {
		return nil
	}
	<-w.done
	return w.err
}

// running tells whether the write has yet to end. w may be nil.
func (w *frameWrite) running() bool {
	if w == nil {
		return false
	}
	select {
	case <-w.done:
		return false
	default:
		return true
	}
}

// frameWriter has the descriptor and the memory for one write at a time. Writes cannot share a
// descriptor, because the kernel reports a failed sync only once for each.
type frameWriter struct {
	file vfs.File
	buf  []byte
	last *frameWrite
}

// openWriters opens the journal's file for each write that may be in flight. Writes through the page
// cache do not overlap, because the sync of one would wait for all.
func (d *dir) openWriters(flag int) (writers []frameWriter, _ error) {
	n := iosched.MaxOverlap
	if flag == 0 {
		n = 1
	}
	for range n {
		file, err := d.env.fs.OpenFile(d.journalPath(), os.O_RDWR|flag, 0)
		if err != nil {
			return nil, errors.Join(err, closeWriters(writers))
		}
		writers = append(writers, frameWriter{file: file})
	}
	return writers, nil
}

func closeWriters(writers []frameWriter) (err error) {
	for _, w := range writers {
		_ = w.last.wait() // its round handles the error
		err = errors.Join(err, w.file.Close())
	}
	return err
}

// freeWriter returns a writer that is not in use, and waits for one if necessary. The caller holds mu.
func (j *journal) freeWriter() *frameWriter {
	for i := range j.writers {
		if !j.writers[i].last.running() {
			return &j.writers[i]
		}
	}
	_ = j.last.wait() // the next write inherits the error
	return &j.writers[0]
}

// newFrame returns a frame without entries that has room for size bytes in all.
func (w *frameWriter) newFrame(size int) []byte {
	if len(w.buf) < size {
		w.buf = vfs.AlignedBuffer(logfile.PaddedLen(size + size/4))
	}
	return w.buf[:logfile.FrameHeaderLen]
}

// beginFrame is newFrame for a frame that may be written beside earlier ones. The caller holds mu.
func (j *journal) beginFrame(writer *frameWriter, size int) []byte {
	frame := writer.newFrame(size)
	if durable := j.durable.Load(); durable < j.end {
		return logfile.Overlap{Previous: j.end, Durable: durable}.AppendTo(frame)
	}
	return frame
}

// noteUse follows a change of start or end. The caller holds mu.
func (j *journal) noteUse() {
	used := j.end - j.start.Load()
	j.unsynced.Store(used)
	j.percentUsed.Store(used * 100 / j.size)
}

// seal gives a frame its place in the ring. The frame declares that all frames below start are obsolete.
// The caller holds mu, and must pass the result to write.
func (j *journal) seal(writer *frameWriter, frame []byte, start int64) *frameWrite {
	position, _ := j.place(len(frame))
	j.end = position + int64(logfile.PaddedLen(len(frame)))
	j.noteUse()
	j.dir.disk.Count(iosched.Journal, 1, j.end-position)
	j.last = &frameWrite{
		file: writer.file, frame: frame, offset: logfile.JournalBlock + j.offset(position),
		id: j.id, position: position, start: start, end: j.end,
		previous: j.last, done: make(chan struct{}),
	}
	writer.last = j.last
	return j.last
}

// write makes a sealed frame durable, and counts its jobs as flushed before the write ends.
func (j *journal) write(w *frameWrite, jobs []journalJob) error {
	defer close(w.done)
	w.frame = w.id.SealFrame(w.frame, w.position, w.start)
	began := j.dir.env.now()
	err := j.writeAt(w.file, w.frame, w.offset)
	took := j.dir.env.now().Sub(began)
	j.dir.disk.Wrote(int64(len(w.frame)), took)
	if len(w.frame) <= maxEntryBytes {
		j.speed.wroteFrame(took)
	}
	j.dir.flusher.report(began)
	w.err = cmp.Or(w.previous.wait(), err)
	w.previous = nil // it would keep all earlier writes in memory
	if w.err != nil {
		return w.err
	}
	j.durable.Store(w.end)
	for i := range jobs {
		jobs[i].flushed()
	}
	return nil
}

// writeAlone writes a frame with entries that end those of their logs, after all earlier writes have ended. So a replay
// never has a reason to leave it out. The caller holds mu.
func (j *journal) writeAlone(entries []byte) error {
	if err := j.last.wait(); err != nil {
		return err
	}
	writer := j.freeWriter()
	frame := append(writer.newFrame(logfile.FrameHeaderLen+len(entries)), entries...)
	return j.write(j.seal(writer, frame, j.start.Load()), nil)
}

// writeAt makes blocks of the file durable.
func (j *journal) writeAt(file vfs.File, blocks []byte, offset int64) error {
	_, err := file.WriteAt(blocks, offset)
	if err == nil {
		err = file.Sync()
	}
	switch {
	case vfs.IsNoSpace(err):
		j.noSpace.Store(true)
		xsync.Signal(j.wake)
	case err != nil:
		return j.dir.fail(err)
	}
	return err
}
