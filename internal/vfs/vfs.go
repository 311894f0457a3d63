// Package vfs provides the file system of a node.
//
// All disk access of Ottla goes through FS, so that a test can run the real
// code on a file system in memory, crash it at any I/O and check what survived.
// There are three implementations: OS is the machine's own file system. Mem is
// in memory and can be cloned to the state after a power loss. Fault wraps
// another FS and fails or delays chosen operations.
//
// Start reading here; then os.go, mem.go (names), mem_file.go (content),
// mem_crash.go (what a power loss leaves), fault.go. RetryOnNoSpace (retry.go)
// asks for more space when the disk is full. helpers.go has functions that use only FS.
// IsNoSpace distinguishes a full disk from a failed one.
package vfs

import (
	"errors"
	"io"
	"io/fs"
)

// ErrLocked is returned by FS.Lock when another process, or another node of
// this process, holds the lock.
var ErrLocked = errors.New("locked by another process")

// FS is the file system of a node. Names are paths in the form of package
// path/filepath. All methods may be called by several goroutines at once.
//
// An open file stays usable when it or its folder is renamed, replaced or removed.
//
// Durability follows POSIX: data written to a file survives power loss once
// File.Sync has returned. A name (created, renamed, removed) survives once
// SyncDir of its folder has returned; for a new folder that is SyncDir of its
// parent. A failed File.Sync must never be repeated: the kernel may have
// dropped the data that it could not write, and the next Sync would succeed
// without it.
type FS interface {
	// OpenFile opens name with the flags of package os (O_RDONLY, O_RDWR,
	// O_CREATE, O_EXCL, O_TRUNC) and Direct. O_APPEND is refused: every write has an
	// explicit position.
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	// Remove removes a file or an empty folder.
	Remove(name string) error
	// RemoveAll removes name and everything below it; a missing name is not an
	// error.
	RemoveAll(name string) error
	// Rename replaces newname by oldname atomically.
	Rename(oldname, newname string) error
	// MkdirAll makes a folder and its missing parents.
	MkdirAll(name string, perm fs.FileMode) error
	// ReadDir lists a folder, sorted by name.
	ReadDir(name string) ([]fs.DirEntry, error)
	// Stat describes name; a missing name is fs.ErrNotExist.
	Stat(name string) (fs.FileInfo, error)
	// SyncDir makes the names inside a folder durable.
	SyncDir(name string) error
	// Lock takes an exclusive lock on the file name, creating the file if it is
	// missing. It is held until the Closer is closed or the process ends.
	Lock(name string) (io.Closer, error)
	// Usage returns the space of the file system that contains name, in bytes.
	Usage(name string) (Usage, error)
	// OpenSyncer returns a Syncer that makes every file of the file system of
	// dir durable at once (Linux syncfs), or errors.ErrUnsupported. It must be
	// opened before the writes whose errors it should report.
	OpenSyncer(dir string) (Syncer, error)
}

// File is an open file. ReadAt, WriteAt, Writev and Sync may run concurrently;
// Truncate, Allocate and Close must not run concurrently with them or each other.
// WriteBack may run beside all but Close.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Writev writes bufs consecutively at off, with one system call if the
	// platform has it (pwritev). It returns the number of bytes written; if
	// that is less than given, the error is not nil. bufs is not changed.
	Writev(bufs [][]byte, off int64) (int, error)
	// Truncate cuts or extends the file to size bytes.
	Truncate(size int64) error
	// Allocate reserves disk space for the first size bytes of the file. A
	// shorter file is extended to that length; the content does not change. If
	// it fails, some of the space may have been taken, and the file may be
	// longer.
	Allocate(size int64) error
	// Sync makes the content and the size of the file durable (fdatasync).
	Sync() error
	// WriteBack sends n bytes at off to the disk and waits for them, so that a later Sync
	// has less to do. It makes nothing durable. It may get the error of any earlier write
	// in place of Sync, so its failure counts as one of Sync.
	WriteBack(off, n int64) error
	// Size is the length of the file in bytes.
	Size() (int64, error)
	// Fd returns the file's descriptor for sendfile; false if there is none.
	Fd() (uintptr, bool)
	// Name is the path that the file was opened with.
	Name() string
}

// Syncer makes a whole file system durable.
type Syncer interface {
	// Sync returns when everything written before the call is durable. Only one call
	// reports a failure, so callers that run at once need a Syncer each.
	Sync() error
	io.Closer
}

// WorkCounter returns the operations and bytes that a disk has completed since some time, whoever
// asked for them. It does not wait for the disk.
type WorkCounter func() (operations, bytes int64)

// Usage is the space of a file system in bytes. Free is what an unprivileged
// process may still write.
type Usage struct {
	Total, Free uint64
	// Inodes is 0 if the file system does not limit the number of files.
	Inodes, FreeInodes uint64
	// CostlyCommits is true if a sync of a file that has grown writes a block for each changed file.
	CostlyCommits bool
}

// lowInodes is the number of inodes that checkpoints and the metadata log can live on.
func (u Usage) lowInodes() uint64 { return min(u.Inodes/32, 256) }

// OutOfInodes tells whether the last inodes are being used.
func (u Usage) OutOfInodes() bool { return u.FreeInodes < u.lowInodes() }

// FewInodes tells whether a disk that was OutOfInodes would soon be so again.
func (u Usage) FewInodes() bool { return u.FreeInodes < 4*u.lowInodes() }
