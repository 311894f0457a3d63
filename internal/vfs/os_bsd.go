//go:build unix && !linux

package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// lockFile takes a flock. It belongs to this open file, so a second one in the
// same process also fails.
func lockFile(f *os.File) error {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

func unlockFile(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_UN) }

// inodes returns the number of all and of free inodes.
func inodes(s *unix.Statfs_t) (all, free uint64) {
	return s.Files, uint64(max(s.Ffree, 0)) //nolint:unconvert // int64 on FreeBSD
}

// blockSize is the unit of the counts of statfs.
func blockSize(s *unix.Statfs_t) uint64 { return uint64(s.Bsize) }

func costlyCommits(*unix.Statfs_t) bool { return false }
