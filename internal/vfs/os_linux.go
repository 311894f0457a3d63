package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Direct is a flag of OpenFile for a file that is synced after each write and not read.
// Writes bypass the page cache, and must be aligned to DirectAlignment. A file system that
// cannot do this fails with EINVAL, at the latest in the first write.
const Direct = unix.O_DIRECT | unix.O_DSYNC

// iovMax is the kernel's limit for the number of buffers in one call
// (UIO_MAXIOV).
const iovMax = 1024

// Writev calls pwritev. The kernel may write less than it was given (at most 2
// GiB - 4 KiB in one call, less when the disk fills up), so Writev repeats the
// call until everything is written or an error occurs.
func (f *osFile) Writev(bufs [][]byte, off int64) (int, error) {
	defer runtime.KeepAlive(f)
	if off < 0 {
		return 0, f.pathError("pwritev", fs.ErrInvalid)
	}
	total := 0
	for bufs = skip(bufs, 0); len(bufs) > 0; {
		n, err := unix.Pwritev(int(f.fd), bufs[:min(len(bufs), iovMax)], off+int64(total))
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err == nil && n == 0 {
			err = unix.ENOSPC
		}
		if err != nil {
			return total, f.pathError("pwritev", err)
		}
		total += n
		bufs = skip(bufs, n)
	}
	return total, nil
}

// skip returns the rest of bufs after n bytes, without leading empty buffers.
// It copies the list only when n ends inside a buffer.
func skip(bufs [][]byte, n int) [][]byte {
	for len(bufs) > 0 && n >= len(bufs[0]) {
		n -= len(bufs[0])
		bufs = bufs[1:]
	}
	if n > 0 && len(bufs) > 0 {
		bufs = append([][]byte{bufs[0][n:]}, bufs[1:]...)
	}
	return bufs
}

// Allocate calls fallocate if the file system supports it.
func (f *osFile) Allocate(size int64) error {
	defer runtime.KeepAlive(f)
	err := retryInterrupted(func() error { return unix.Fallocate(int(f.fd), 0, 0, size) })
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		return fill(f, size)
	}
	return f.pathError("fallocate", err)
}

// Sync calls fdatasync, which syncs content and length, but not the
// modification time, which would cost a second write of the journal.
func (f *osFile) Sync() error {
	if f.durableWrites {
		return nil
	}
	defer runtime.KeepAlive(f)
	return f.pathError("fdatasync", retryInterrupted(func() error { return unix.Fdatasync(int(f.fd)) }))
}

// openSyncer opens dir for syncfs.
func openSyncer(dir string) (Syncer, error) {
	var name unix.Utsname
	var stat unix.Statfs_t
	if err := errors.Join(unix.Uname(&name), unix.Statfs(dir, &stat)); err != nil {
		return nil, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	if err := checkSyncfs(unix.ByteSliceToString(name.Release[:]), uint32(stat.Type)); err != nil {
		return nil, err
	}
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	return &osSyncer{dir: d, fd: int(d.Fd())}, nil
}

// checkSyncfs returns errors.ErrUnsupported unless syncfs is known to reach the disk and
// to report errors. Before Linux 5.17 it drops the error of the journal's commit. On FUSE
// it succeeds without asking the server. On overlayfs it misses failed write-backs.
func checkSyncfs(release string, fsType uint32) error {
	if !atLeast(release, 5, 17) {
		return fmt.Errorf("%w: syncfs reports all errors only from Linux 5.17 on, this is %s", errors.ErrUnsupported, release)
	}
	if wellKnown(fsType) {
		return nil
	}
	return fmt.Errorf("%w: syncfs is known to be durable only on ext4, XFS and Btrfs, this file system has the type %#x", errors.ErrUnsupported, fsType)
}

func wellKnown(fsType uint32) bool {
	return fsType == unix.EXT4_SUPER_MAGIC || fsType == unix.XFS_SUPER_MAGIC || fsType == unix.BTRFS_SUPER_MAGIC
}

// hasDurableWrites trusts O_DSYNC only on some file systems. FUSE leaves it to its server.
func hasDurableWrites(f *os.File, flag int) bool {
	var stat unix.Statfs_t
	return flag&unix.O_DSYNC != 0 && unix.Fstatfs(int(f.Fd()), &stat) == nil && wellKnown(uint32(stat.Type))
}

// inodes returns the number of all and of free inodes. Those of FUSE and Ceph need not be limits.
func inodes(s *unix.Statfs_t) (all, free uint64) {
	if s.Type == unix.FUSE_SUPER_MAGIC || s.Type == unix.CEPH_SUPER_MAGIC {
		return 0, 0
	}
	return s.Files, s.Ffree
}

// blockSize is the unit of the counts of statfs. Bsize is only the best size of an I/O.
func blockSize(s *unix.Statfs_t) uint64 { return uint64(cmp.Or(s.Frsize, s.Bsize)) }

// atLeast compares a kernel release such as "6.1.0-13-amd64" with a version.
func atLeast(release string, major, minor int) bool {
	parts := strings.FieldsFunc(release, func(r rune) bool { return r < '0' || r > '9' })
	if len(parts) < 2 {
		return false
	}
	haveMajor, err1 := strconv.Atoi(parts[0])
	haveMinor, err2 := strconv.Atoi(parts[1])
	if err1 != nil || err2 != nil {
		return false
	}
	return haveMajor > major || haveMajor == major && haveMinor >= minor
}

// osSyncer holds the descriptor through which syncfs reports errors. Each
// descriptor reports, once, an error that happened after it was opened.
type osSyncer struct {
	dir *os.File
	fd  int
}

// Sync calls syncfs, and then fdatasync of the folder: syncfs succeeds without doing
// anything on a file system that an error has shut down or made read-only.
func (s *osSyncer) Sync() error {
	defer runtime.KeepAlive(s)
	if err := retryInterrupted(func() error { return unix.Syncfs(s.fd) }); err != nil {
		return &fs.PathError{Op: "syncfs", Path: s.dir.Name(), Err: err}
	}
	if err := retryInterrupted(func() error { return unix.Fdatasync(s.fd) }); err != nil {
		return &fs.PathError{Op: "fdatasync", Path: s.dir.Name(), Err: err}
	}
	return nil
}

// Close closes the descriptor.
func (s *osSyncer) Close() error { return s.dir.Close() }

// lockFile takes an open file description lock over the whole file. Unlike
// flock it conflicts with the fcntl lock that a Java broker takes on the same
// file. Unlike that lock it belongs to this open file, so a second one in the
// same process also fails.
func lockFile(f *os.File) error {
	whole := unix.Flock_t{Type: unix.F_WRLCK}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &whole)
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return ErrLocked
	}
	return err
}

func unlockFile(f *os.File) error {
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK})
}

// retryInterrupted repeats a call that a signal interrupted before it did
// anything.
func retryInterrupted(call func() error) error {
	for {
		if err := call(); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

// costlyCommits is true for ext4, whose journal has whole blocks. The files of a partition are far from those of the next.
func costlyCommits(s *unix.Statfs_t) bool { return s.Type == unix.EXT4_SUPER_MAGIC }
