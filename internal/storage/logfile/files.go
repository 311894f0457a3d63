package logfile

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// FileCache limits the file descriptors of all logs together.
//
//  1. A file is open while it is used. After its last use it stays open until
//     another file needs its place. The least recently used file is closed first.
//  2. A file with unflushed bytes counts as used. Closing it would lose the error of
//     a failed write-back, and the next flush would succeed although bytes are lost.
//     If more than max files are used, an append requests a flush of all of them and
//     waits for it (flusher.flushDirty).
//  3. At the limit, appends and reads get ErrTooManyFiles, a retriable error,
//     because their number is not limited. Flushes, moves of recovery points, compaction and searches in indexes may
//     always open files. They need few at a time, so they do not reach the limit of
//     the process.
type FileCache struct {
	// Lent counts the descriptors that other parts of the node have borrowed, always fewer than limit
	// minus max. Idle files are closed to make room for them. The pointer may be replaced before the
	// first use.
	Lent *atomic.Int64

	fs    vfs.FS
	max   int // 0: no limit
	limit int // above max; 0: no limit
	// pages are the buffers for searches in indexes.
	pages sync.Pool

	open atomic.Int64 // changed under mu

	mu   sync.Mutex
	idle File // the ring of open unused files, the oldest at next
}

// NewFileCache returns a cache that closes idle files above maxOpen, and refuses clients
// at limit. 0 means no limit.
func NewFileCache(fsys vfs.FS, maxOpen, limit int) *FileCache {
	f := &FileCache{Lent: new(atomic.Int64), fs: fsys, max: maxOpen, limit: limit}
	f.idle.prev, f.idle.next = &f.idle, &f.idle
	f.pages.New = func() any { b := make([]byte, PageEntries*TxnEntryLen); return &b }
	return f
}

// File is one file of a segment, open or closed.
type File struct {
	files   *FileCache
	opening xsync.Mutex // held while the file is being opened

	// Guarded by FileCache.mu.
	path       string
	handle     vfs.File
	refs       int
	gone       bool  // closed permanently after its last use
	prev, next *File // in FileCache.idle; nil otherwise
}

// File returns the file at path without opening it.
func (c *FileCache) File(path string) *File { return &File{files: c, path: path} }

// Acquire returns the open file. Each Acquire needs a Release.
func (f *File) Acquire() (vfs.File, error) { return f.Open(os.O_RDWR) }

// ErrTooManyFiles reports the limit of files before the process reaches EMFILE.
var ErrTooManyFiles = fmt.Errorf("the maximum number of segment files is open: %w", syscall.EMFILE)

// AcquireWithinLimit is Acquire for requests of clients. At the limit it fails, unless the
// file is already open.
func (f *File) AcquireWithinLimit() (vfs.File, error) {
	if f.files.AtLimit() && !f.IsOpen() {
		return nil, ErrTooManyFiles
	}
	return f.Acquire()
}

// Create is Acquire for a file that may not exist.
func (f *File) Create() (vfs.File, error) { return f.Open(os.O_RDWR | os.O_CREATE) }

// Open is Acquire with the flags of os.OpenFile, which apply only if the file is closed.
func (f *File) Open(flag int) (vfs.File, error) {
	if h := f.TryAcquire(); h != nil {
		return h, nil
	}
	f.opening.Lock()
	defer f.opening.Unlock()
	if h := f.TryAcquire(); h != nil {
		return h, nil
	}
	path, gone := f.where()
	if gone {
		return nil, ErrClosed
	}
	c := f.files
	h, err := c.fs.OpenFile(path, flag, 0o644)
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		// The process has reached its own limit: close idle files.
		c.CloseIdle()
		h, err = c.fs.OpenFile(path, flag, 0o644)
	}
	if err != nil {
		if _, gone := f.where(); gone {
			return nil, ErrClosed
		}
		return nil, err
	}
	c.mu.Lock()
	if f.gone {
		// Another file may have the name now.
		c.mu.Unlock()
		_ = h.Close() // nothing was written through it
		return nil, ErrClosed
	}
	f.handle, f.refs = h, 1
	victims := c.evict(1) // before open grows, because OverMax reads it without the lock
	c.open.Add(1)
	c.mu.Unlock()
	closeAll(victims)
	return h, nil
}

// Path returns the current path of the file.
func (f *File) Path() string {
	path, _ := f.where()
	return path
}

func (f *File) where() (path string, gone bool) {
	f.files.mu.Lock()
	defer f.files.mu.Unlock()
	return f.path, f.gone
}

// IsOpen tells whether the file holds a descriptor.
func (f *File) IsOpen() bool {
	f.files.mu.Lock()
	defer f.files.mu.Unlock()
	return f.handle != nil
}

// Unlinked tells whether the file is open, and another program has removed its name.
func (f *File) Unlinked() bool {
	if !f.IsOpen() {
		return false
	}
	_, err := f.files.fs.Stat(f.Path())
	_, gone := f.where()
	return errors.Is(err, os.ErrNotExist) && !gone
}

// TryAcquire is Acquire without I/O. It returns nil if the file is not open.
func (f *File) TryAcquire() vfs.File {
	c := f.files
	c.mu.Lock()
	defer c.mu.Unlock()
	if f.handle == nil {
		return nil
	}
	f.refs++
	f.unlink()
	return f.handle
}

// Release ends one use.
func (f *File) Release() {
	c := f.files
	c.mu.Lock()
	f.refs--
	var victims []vfs.File
	if f.refs == 0 {
		if f.gone {
			victims = append(victims, f.drop())
		} else {
			f.link()
			victims = c.evict(0)
		}
	}
	c.mu.Unlock()
	closeAll(victims)
}

// Retire closes the file permanently, at once or after its last use.
func (f *File) Retire() {
	c := f.files
	c.mu.Lock()
	f.gone = true
	var victims []vfs.File
	if f.handle != nil && f.refs == 0 {
		victims = append(victims, f.drop())
	}
	c.mu.Unlock()
	closeAll(victims)
}

// RetireTo retires the file and renames it on disk. Current users are not affected. A
// file that does not exist is ignored.
func (f *File) RetireTo(path string) error {
	f.Retire()
	old := f.Path()
	return vfs.IgnoreNotExist(f.files.fs.Rename(old, path))
}

// Rename gives the file another name, also on disk. The file must not be opened
// meanwhile: it is open, or its segment is not in a log.
func (f *File) Rename(path string) error {
	old := f.Path()
	if err := f.files.fs.Rename(old, path); err != nil {
		return err
	}
	f.SetPath(path)
	return nil
}

// SetPath changes the path in memory only, for a file that does not exist on disk.
func (f *File) SetPath(path string) {
	f.files.mu.Lock()
	defer f.files.mu.Unlock()
	f.path = path
}

// Remove retires the file and removes it on disk.
func (f *File) Remove() error {
	f.Retire()
	path := f.Path()
	return vfs.IgnoreNotExist(f.files.fs.Remove(path))
}

// OverMax tells whether more than max files are used. Idle files would have been
// closed.
func (c *FileCache) OverMax() bool { return c.max > 0 && c.open.Load() > int64(c.max) }

// AtLimit tells whether requests of clients may open no more files.
func (c *FileCache) AtLimit() bool {
	return c.limit > 0 && c.open.Load()+c.Lent.Load() >= int64(c.limit)
}

// evict removes idle files from the ring until there is room below max for more files. The caller holds
// mu, and closes the returned files after it has released mu.
func (c *FileCache) evict(more int64) []vfs.File {
	if c.max == 0 {
		return nil
	}
	var victims []vfs.File
	for c.open.Load()+c.Lent.Load()+more > int64(c.max) && c.idle.next != &c.idle {
		victims = append(victims, c.idle.next.drop())
	}
	return victims
}

// OpenCount returns the number of open files.
func (c *FileCache) OpenCount() int64 { return c.open.Load() }

// CloseIdle closes the files that are not in use.
func (c *FileCache) CloseIdle() { closeAll(c.takeIdle()) }

// takeIdle removes all idle files from the ring. The caller closes them.
func (c *FileCache) takeIdle() []vfs.File {
	c.mu.Lock()
	defer c.mu.Unlock()
	var victims []vfs.File
	for c.idle.next != &c.idle {
		victims = append(victims, c.idle.next.drop())
	}
	return victims
}

// drop removes the handle from the file. The caller holds mu and closes the handle.
func (f *File) drop() vfs.File {
	h := f.handle
	f.handle = nil
	f.unlink()
	f.files.open.Add(-1)
	return h
}

func (f *File) link() {
	ring := &f.files.idle
	f.prev, f.next = ring.prev, ring
	f.prev.next, f.next.prev = f, f
}

func (f *File) unlink() {
	if f.next == nil {
		return
	}
	f.prev.next, f.next.prev = f.next, f.prev
	f.prev, f.next = nil, nil
}

// closeAll closes unused files. Errors are ignored: the written data is durable, can be
// rebuilt, or is being removed.
func closeAll(handles []vfs.File) {
	for _, h := range handles {
		_ = h.Close()
	}
}
