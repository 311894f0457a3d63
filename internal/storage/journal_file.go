package storage

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

const (
	// journalBytesPerRound delays the making of the file, by one round for each so many bytes of it.
	// The rounds without the file have then cost about as much as making it. So a node with few writes
	// has no file, and a start does not wait for one.
	journalBytesPerRound = 256 << 10
	// minJournalBytes leaves room for a few frames.
	minJournalBytes = 16 * logfile.JournalBlock
	// syncsPerRound weighs the rounds without the file: a round counts once for each so many logs.
	syncsPerRound = 4
	// createBytes is the size with which a file is made, because rounds may wait for that. It then
	// grows to firstBytes.
	createBytes = 8 << 20
	// ringFrames limits a frame to createBytes/ringFrames. A larger round writes several frames.
	ringFrames = 4
)

// newJournal returns nil if the dir needs no journal.
func newJournal(d *dir, bytes int64) *journal {
	if bytes == 0 {
		return nil
	}
	return &journal{dir: d, firstBytes: max(bytes, minJournalBytes), wake: make(chan struct{}, 1)}
}

func (d *dir) journalPath() string { return filepath.Join(d.path, logfile.JournalFile) }

// spareBytes returns how many of so many bytes the disk can spare for a journal.
func (d *dir) spareBytes(bytes int64) int64 {
	u, err := d.env.fs.Usage(d.path)
	bytes = int64(min(uint64(bytes), u.Total/reservePart)) / logfile.JournalBlock * logfile.JournalBlock
	if err != nil || u.Free < 4*uint64(bytes) || d.isFull() || d.failed() != nil {
		return 0
	}
	return bytes
}

// create makes the file if the disk has space to spare. The caller holds maintaining.
func (j *journal) create() {
	d := j.dir
	bytes := d.spareBytes(j.firstBytes)
	if bytes < minJournalBytes {
		return
	}
	usage, _ := d.env.fs.Usage(d.path) // the same call has just succeeded in spareBytes
	j.costlyCommits.Store(usage.CostlyCommits)
	id := logfile.JournalID(d.env.newID())
	wanted := bytes - logfile.JournalBlock
	bytes = min(bytes, createBytes)
	file, writers, err := d.writeEmptyJournal(vfs.Direct, id, bytes)
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		file, writers, err = d.writeEmptyJournal(0, id, bytes)
	}
	if err != nil {
		_ = d.env.fs.Remove(d.journalPath()) // it has no entry
		_ = d.writeFailed(err)
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.file, j.writers, j.id = file, writers, id
	j.size, j.frameBytes = bytes-logfile.JournalBlock, logfile.PaddedLen(int(bytes/ringFrames))
	j.origin, j.wanted, j.maxBytes = j.end, wanted, d.manager.options.JournalMaxBytes
	j.latest = checkpoint{from: j.end, began: d.env.now()}
	j.fileBytes.Store(bytes)
	j.durable.Store(j.end)
}

// writeHeader durably writes the header, with the file's size. The caller holds mu.
func (j *journal) writeHeader() error {
	header := vfs.AlignedBuffer(logfile.JournalBlock)
	j.id.PutHeader(header, j.fileBytes.Load())
	j.dir.disk.Count(iosched.Journal, 1, logfile.JournalBlock)
	return j.writeAt(j.file, header, 0)
}

func (d *dir) writeEmptyJournal(flag int, id logfile.JournalID, bytes int64) (_ vfs.File, writers []frameWriter, _ error) {
	f, err := d.env.fs.OpenFile(d.journalPath(), os.O_RDWR|os.O_CREATE|os.O_TRUNC|flag, 0o644)
	if err != nil {
		return nil, nil, err
	}
	header := vfs.AlignedBuffer(logfile.JournalBlock)
	id.PutHeader(header, 0)
	_, err = f.WriteAt(header, 0) // a write of one block, so that a disk with larger blocks refuses now and not at the first frame
	if err == nil {
		err = d.writeZeros(f, logfile.JournalBlock, bytes, maxUrgency) // the rounds are slow until then
	}
	id.PutHeader(header, bytes)
	if err == nil {
		_, err = f.WriteAt(header, 0)
	}
	if err == nil {
		err = cmp.Or(f.Sync(), d.env.fs.SyncDir(d.path))
	}
	if err == nil {
		writers, err = d.openWriters(flag)
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return f, writers, nil
}

// remove syncs the logs that have entries, and then removes the file durably. The caller
// holds maintaining.
func (j *journal) remove() error {
	_ = j.closeFile() // rounds stop using the file; its frames are durable, so an error loses nothing
	j.beginCheckpoint()
	more, err := j.syncNext()
	for more && err == nil {
		more, err = j.syncNext()
	}
	if err == nil {
		err = j.dir.removeJournal()
	}
	if err != nil {
		return j.dir.fail(err)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.start.Store(j.neededFrom())
	j.unsynced.Store(0)
	j.percentUsed.Store(0)
	return nil
}

// dropIfDeleted gives up a file that another program has deleted or cut: writes to it succeed, but
// no recovery would find them. Later rounds make a new one. j may be nil.
func (j *journal) dropIfDeleted() error {
	if j == nil {
		return nil
	}
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	if j.file == nil {
		return nil
	}
	d := j.dir
	if info, err := d.env.fs.Stat(d.journalPath()); errors.Is(err, os.ErrNotExist) || err == nil && info.Size() < j.fileBytes.Load() {
		d.env.log.Error("another program has deleted or cut the journal; its records are written to their segments now",
			"file", d.journalPath(), "remedy", "keep that program out of the log dir: a crash at such a moment loses records")
		return j.remove()
	}
	return nil
}

// closeFile waits for the writes in flight.
func (j *journal) closeFile() (err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.file != nil {
		err = errors.Join(closeWriters(j.writers), j.file.Close())
	}
	j.file, j.writers, j.last, j.marked, j.wanted, j.zeroed = nil, nil, nil, false, 0, 0
	j.noSpace.Store(false)
	j.fileBytes.Store(0)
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
