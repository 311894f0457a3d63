package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"

	"ottla/internal/config"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// reserve is a file that holds back space in a log dir. Freeing space needs some space
// itself, so the reserve ensures that a full disk stops only producers.
//
//  1. The file is allocated at open (ottla.disk.reserve.bytes). The dir accepts
//     records while the file holds its blocks.
//  2. The first operation that runs out of space truncates the file. A write of
//     records still fails. Checkpoints, snapshots and the metadata log on the same
//     disk use the freed space.
//  3. Records and new folders are then rejected with a StorageError that satisfies
//     IsNoSpace. Reads, deletes and metadata changes continue. Retention and deletions
//     remove files without waiting for file.delete.delay.ms. Open transactions can end.
//  4. The dir accepts records again when twice the file's size is free. This is
//     checked on every append and once a second.
//
// While the buffer is on, the file is larger by the buffer's size. After step 2 the buffer is
// written into that space, and the dir accepts no records before that is done.
//
// A disk that is about to run out of inodes is treated the same, so the last ones are left
// for checkpoints and the metadata log.
//
// Rejected: a free space limit that every append checks. It costs a system call and
// cannot stop another process from using the remaining space.
type reserve struct {
	fs    vfs.FS // does not draw on the reserve
	path  string
	bytes int64 // 0 disables the reserve
	// limitsInodes is true if the file system has a limited number of inodes.
	limitsInodes bool

	mu   xsync.Mutex // held during I/O
	file vfs.File    // guarded by mu
	lent bool        // true while the file is larger by the buffer's size; guarded by mu
	// gone is true while the reserve is released. It is written under mu.
	gone atomic.Bool
}

// reservePart limits the reserve to a twentieth of a small disk.
const reservePart = 20

// openReserve allocates a dir's reserve. A disk without space for it counts as full.
func openReserve(fsys vfs.FS, dir string, bytes int64) (*reserve, error) {
	r := &reserve{fs: fsys, path: filepath.Join(dir, logfile.ReserveFile), bytes: bytes}
	if bytes <= 0 {
		r.bytes = 0
		return r, vfs.IgnoreNotExist(fsys.Remove(r.path))
	}
	u, err := fsys.Usage(dir)
	if err != nil {
		return nil, err
	}
	r.bytes = min(bytes, int64(min(u.Total, 1<<62)/reservePart))
	r.limitsInodes = u.Inodes > 0
	r.gone.Store(true)
	info, err := fsys.Stat(r.path)
	if vfs.IgnoreNotExist(err) != nil {
		return nil, err
	}
	if err == nil && info.Size() >= r.bytes { // already allocated
		err = r.take()
	} else {
		err = r.reallocate()
	}
	if err != nil && !vfs.IsNoSpace(err) {
		return nil, err
	}
	return r, nil
}

// errReserved rejects records while the reserve is released. It satisfies IsNoSpace.
var errReserved = fmt.Errorf("the disk is full except for the reserved space: %w", syscall.ENOSPC)

var errNoInodes = fmt.Errorf("the disk is out of inodes: %w", syscall.ENOSPC)

// reallocate allocates a released reserve again if there is space to spare. Otherwise the
// error satisfies IsNoSpace.
func (r *reserve) reallocate() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.gone.Load() {
		return nil
	} else if r.lent {
		return errReserved
	}
	// Require more space than was released, or every record would release it again. Check
	// first, because a partial allocation would use up the free space.
	if u, err := r.fs.Usage(filepath.Dir(r.path)); err != nil {
		return err
	} else if u.Free < 2*uint64(r.bytes) {
		return errReserved
	} else if u.FewInodes() {
		return errNoInodes
	}
	return r.take()
}

// take allocates the file's blocks. The caller holds mu or owns the reserve.
func (r *reserve) take() error {
	f, err := r.fs.OpenFile(r.path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if err = f.Allocate(r.bytes); err == nil {
		err = f.Truncate(r.bytes) // it may have had another size
	}
	if err != nil {
		return errors.Join(err, f.Truncate(0), f.Close())
	}
	r.file = f
	r.gone.Store(false)
	return nil
}

// lend makes the file larger by the bytes of the buffer, and tells whether it could.
func (r *reserve) lend(bytes int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil {
		return false
	}
	r.lent = r.file.Allocate(r.bytes+bytes) == nil
	if !r.lent {
		_ = r.file.Truncate(r.bytes) // a larger file does no harm
	}
	return r.lent
}

// endLoan shrinks the file to its own size again. The buffer must be empty.
func (r *reserve) endLoan() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lent = false
	if r.file != nil {
		_ = r.file.Truncate(r.bytes) // a larger file does no harm
	}
}

// release frees the reserved space and reports whether there was any.
func (r *reserve) release() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil { // disabled, already released, or closed
		return false
	}
	r.gone.Store(true)
	err := r.file.Truncate(0)
	_ = r.file.Close() // the file is empty
	r.file = nil
	return err == nil
}

// close closes the file and keeps its blocks for the next start.
func (r *reserve) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.file == nil {
		return nil
	}
	f := r.file
	r.file = nil
	return f.Close()
}

// takesRecords returns nil if the dir accepts records.
func (d *dir) takesRecords() error {
	if d.reserve == nil || !d.reserve.gone.Load() {
		return nil
	}
	if err := d.reserve.reallocate(); err != nil {
		if !vfs.IsNoSpace(err) {
			return d.fail(err)
		}
		return &StorageError{Dir: d.path, Err: err}
	}
	d.env.log.Info("log dir has space again, and accepts records", "dir", d.path)
	return nil
}

// takesRecordsOf is like takesRecords, but lets the internal topics that may use the reserve write to a
// full disk.
func (d *dir) takesRecordsOf(topic string) error {
	if err := d.takesRecords(); !vfs.IsNoSpace(err) || !config.Internal(topic).UsesReserve {
		return err
	}
	return nil
}

// releaseReserve releases the reserve and reports whether that freed space.
func (d *dir) releaseReserve() bool {
	if d.reserve == nil || !d.reserve.release() {
		return false
	}
	if d.buffer != nil {
		xsync.Signal(d.buffer.wake)
	}
	if d.outOfInodes() {
		d.env.log.Error("log dir is out of inodes, records are refused until files are deleted on its disk", "dir", d.path)
		return true
	}
	d.env.log.Error("log dir is full, records are refused until its reserve is free again", "dir", d.path, "bytes", d.reserve.bytes)
	return true
}

func (d *dir) outOfInodes() bool {
	if d.reserve == nil || !d.reserve.limitsInodes {
		return false
	}
	u, err := d.reserve.fs.Usage(d.path)
	return err == nil && u.OutOfInodes()
}

// keepLastInodes stops records and new folders before they have taken all inodes.
func (d *dir) keepLastInodes() {
	if d.outOfInodes() {
		d.releaseReserve()
	}
}

// FS returns the file system for writes that must continue when a log dir is full. A
// write that runs out of space uses the dir's reserve. The metadata log is written
// through it.
func (m *Manager) FS() vfs.FS { return m.env.fs }

// freeSpaceFor releases the reserve of the dir that contains a file, unless the file holds
// a topic's records.
func (m *Manager) freeSpaceFor(name string) bool {
	folder := filepath.Base(filepath.Dir(name))
	topic, _, isPartition := logfile.ParsePartitionDir(folder)
	if isPartition && topic != logfile.MetadataTopic && !config.Internal(topic).UsesReserve && strings.Contains(filepath.Base(name), logfile.LogSuffix) {
		return false
	}
	for _, d := range m.dirs {
		if strings.HasPrefix(name, d.path+string(filepath.Separator)) {
			return d.releaseReserve()
		}
	}
	return false
}

// reclaimSpace runs every second. It empties the trash and, if a disk is full, applies
// retention immediately.
func (m *Manager) reclaimSpace() {
	m.EmptyTrash()
	m.rollLarge()
	for _, d := range m.dirs {
		if d.failed() == nil {
			d.keepLastInodes()
		}
	}
	if m.anyFull() {
		_, _ = m.CheckRetention() // errors are logged there and retried
		m.anyFull()
	}
}

// Full lists the paths of the dirs that are online and refuse records because
// their disk is full. A dir without a reserve is full when nothing is free.
func (m *Manager) Full() []string {
	var full []string
	for _, d := range m.dirs {
		if d.failed() == nil && d.isFull() {
			full = append(full, d.path)
		}
	}
	return full
}

func (d *dir) isFull() bool {
	if d.reserve == nil || d.reserve.bytes > 0 {
		return d.reserve != nil && d.reserve.gone.Load()
	}
	u, err := d.reserve.fs.Usage(d.path)
	return err == nil && u.Free == 0 // an error is not reported as a full disk
}

// anyFull resumes writes to the dirs that have space again. It reports whether any dir
// is still full.
func (m *Manager) anyFull() (full bool) {
	for _, d := range m.dirs {
		if d.failed() == nil && d.takesRecords() != nil {
			full = true
		}
	}
	return full
}
