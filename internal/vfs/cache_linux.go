package vfs

import (
	"io/fs"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Uncache asks the kernel to drop n bytes at off of a file from the page cache. Pages
// that are not written yet stay. It does nothing for a file without a descriptor.
func Uncache(f File, off, n int64) {
	if fd, ok := f.Fd(); ok {
		_ = unix.Fadvise(int(fd), off, n, unix.FADV_DONTNEED) // a hint
	}
	runtime.KeepAlive(f)
}

// Cached returns how many of n bytes at off are in the page cache, up to the first that is
// not. It starts no I/O. If it cannot tell, all are. It may miss a gap below sampleDistance.
//
// Rejected: a read with RWF_NOWAIT, which starts the read-ahead.
func Cached(f File, off, n int64) int64 {
	fd, ok := f.Fd()
	if !ok {
		return n
	}
	defer runtime.KeepAlive(f)
	if samplesCached(fd, off, n) {
		return n
	}
	var resident [1024]byte
	page, end := int64(os.Getpagesize()), off+n
	for at := off / page * page; at < end; at += int64(len(resident)) * page {
		pages := resident[:min(int64(len(resident)), (end-at+page-1)/page)]
		if mincore(fd, at, uintptr(int64(len(pages))*page), pages) != nil {
			return n
		}
		for i, state := range pages {
			if state&1 == 0 {
				return max(0, at+int64(i)*page-off)
			}
		}
	}
	return n
}

// sampleDistance keeps the check of a cached megabyte at a few microseconds.
const sampleDistance = 256 << 10

// samplesCached asks for both ends of a range and for some pages between. It is false before Linux 6.5.
func samplesCached(fd uintptr, off, n int64) bool {
	for at := off; at < off+n-1+sampleDistance; at += sampleDistance {
		var stat unix.Cachestat_t
		if unix.Cachestat(uint(fd), &unix.CachestatRange{Off: uint64(min(at, off+n-1)), Len: 1}, &stat, 0) != nil || stat.Cache == 0 {
			return false
		}
	}
	return true
}

func mincore(fd uintptr, off int64, length uintptr, pages []byte) error {
	address, err := unix.MmapPtr(int(fd), off, nil, length, unix.PROT_NONE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(address), length, uintptr(unsafe.Pointer(&pages[0]))) //nolint:gosec // x/sys has no Mincore for Linux
	if err := unix.MunmapPtr(address, length); errno == 0 {
		return err
	}
	return errno
}

// loadPiece is Linux's default read-ahead. One FADV_WILLNEED may read no more.
const loadPiece = 128 << 10

// Load reads n bytes at off into the page cache and waits for them. It starts to read ahead more
// bytes. It turns off the kernel's own read-ahead for the open file, which would queue megabytes
// before a flush. An error is left to the read that follows.
func Load(f File, off, n, ahead int64) {
	fd, ok := f.Fd()
	if !ok {
		return
	}
	defer runtime.KeepAlive(f)
	_ = unix.Fadvise(int(fd), 0, 0, unix.FADV_RANDOM)
	for at, end := off, off+n+ahead; at < end; at += loadPiece {
		_ = unix.Fadvise(int(fd), at, end-at, unix.FADV_WILLNEED)
	}
	var last [1]byte
	for at := off; at < off+n; at += loadPiece {
		if _, err := unix.Pread(int(fd), last[:], min(at+loadPiece, off+n)-1); err != nil {
			return
		}
	}
}

// WriteBack calls sync_file_range, where the system has it.
func (f *osFile) WriteBack(off, n int64) error {
	defer runtime.KeepAlive(f)
	err := retryInterrupted(func() error { return unix.SyncFileRange(int(f.fd), off, n, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT) })
	if err == unix.ENOSYS || err == unix.EPERM || err == unix.EOPNOTSUPP { //nolint:errorlint // a bare errno
		return nil
	}
	return f.pathError("sync_file_range", err)
}

// Device returns the number of the device that has a file; false if it is not known.
func Device(info fs.FileInfo) (uint64, bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, false
	}
	return uint64(stat.Dev), true //nolint:unconvert // uint32 on MIPS
}
