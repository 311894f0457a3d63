package storage

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

const (
	// journalBytesPerRound delays the making of the file until the rounds without it have cost
	// about as much. So a node with few writes has none, and a start does not wait for it.
	journalBytesPerRound = 256 << 10
	// minJournalBytes leaves room for a few frames.
	minJournalBytes = 16 * logfile.JournalBlock
	// maxFrameBytes limits a frame. When the disk's throughput is the limit, rounds grow
	// beyond it, and nothing is written twice.
	maxFrameBytes = 2 << 20
)

// newJournal returns nil if the dir needs no journal.
func newJournal(d *dir, maxBytes int64) *journal {
	if !d.env.durable || maxBytes == 0 {
		return nil
	}
	return &journal{dir: d, maxBytes: max(maxBytes, minJournalBytes), wake: make(chan struct{}, 1)}
}

func (d *dir) journalPath() string { return filepath.Join(d.path, logfile.JournalFile) }

// create makes the file if the disk has space to spare. The caller holds maintaining.
func (j *journal) create() {
	d := j.dir
	u, err := d.env.fs.Usage(d.path)
	bytes := int64(min(uint64(j.maxBytes), u.Total/reservePart)) / logfile.JournalBlock * logfile.JournalBlock
	if err != nil || bytes < minJournalBytes || u.Free < 4*uint64(bytes) || d.isFull() || d.failed() != nil {
		return
	}
	id := logfile.JournalID(d.env.newID())
	buf := vfs.AlignedBuffer(logfile.PaddedLen(int(min(maxFrameBytes, bytes/4))))
	file, err := d.writeEmptyJournal(vfs.Direct, id, bytes, buf)
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		file, err = d.writeEmptyJournal(0, id, bytes, buf)
	}
	if err != nil {
		_ = d.env.fs.Remove(d.journalPath()) // it has no entry
		_ = d.writeFailed(err)
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.file, j.id, j.buf, j.size = file, id, buf, bytes-logfile.JournalBlock
}

// writeEmptyJournal writes every block: after fallocate the first write to each would
// still change metadata. zeros is unchanged afterwards.
func (d *dir) writeEmptyJournal(flag int, id logfile.JournalID, bytes int64, zeros []byte) (vfs.File, error) {
	f, err := d.env.fs.OpenFile(d.journalPath(), os.O_RDWR|os.O_CREATE|os.O_TRUNC|flag, 0o644)
	if err != nil {
		return nil, err
	}
	step := min(int64(len(zeros)), journalBytesPerRound)
	header := zeros[:logfile.JournalBlock]
	id.PutHeader(header)
	_, err = f.WriteAt(header, 0) // alone: a disk with larger blocks must refuse now, not the first frame
	clear(header)
	for at := int64(len(header)); at < bytes && err == nil; at += step {
		_, err = f.WriteAt(zeros[:min(step, bytes-at)], at)
	}
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = d.env.fs.SyncDir(d.path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// remove syncs the logs that have entries, and then removes the file durably. The caller
// holds maintaining.
func (j *journal) remove() error {
	_ = j.closeFile() // it ends the rounds; all that counts is durable
	synced, err := j.syncLogs()
	if err == nil {
		err = j.dir.removeJournal()
	}
	if err != nil {
		return j.dir.fail(err)
	}
	j.start.Store(synced)
	return nil
}

func (j *journal) closeFile() (err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.file != nil {
		err = j.file.Close()
	}
	j.file, j.buf, j.noSpace, j.marked = nil, nil, false, false
	return err
}

func (d *dir) removeJournal() error {
	if err := d.unmarkJournal(); err != nil {
		return err
	}
	if err := vfs.IgnoreNotExist(d.env.fs.Remove(d.journalPath())); err != nil {
		return err
	}
	return d.env.fs.SyncDir(d.path)
}
