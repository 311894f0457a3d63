package main

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// dropCache asks the kernel to drop the cached pages of the first n bytes of a file; 0: of all.
func dropCache(f *os.File, n int64) error { return unix.Fadvise(int(f.Fd()), 0, n, unix.FADV_DONTNEED) }

// dataSync makes the data of a file durable, and the metadata that is needed to
// read it.
func dataSync(f *os.File) error {
	return os.NewSyscallError("fdatasync", syscall.Fdatasync(int(f.Fd())))
}

// diskStat returns the stat file of the disk that holds dir, or "" if there is none.
func diskStat(dir string) string {
	var info unix.Stat_t
	if unix.Stat(dir, &info) != nil {
		return ""
	}
	device := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(info.Dev), unix.Minor(info.Dev))
	if _, err := os.Stat(device + "/partition"); err == nil {
		device += "/.." // only the whole disk counts flushes
	}
	stat, _ := os.ReadFile(device + "/stat") // not every file system has a block device
	return string(stat)
}

// directWrites are durable when they return, and bypass the page cache.
const directWrites = unix.O_DIRECT | unix.O_DSYNC

func syncFileSystem(f *os.File) error { return unix.Syncfs(int(f.Fd())) }

// startWriteBack starts to write the dirty pages of a file, and does not wait for them.
func startWriteBack(f *os.File) error {
	return unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
}
