//go:build unix

package vfs

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// host renames and removes open files without help.
var host osNames

// syncDir fsyncs the folder itself.
func syncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		_ = d.Close() // the folder was only read
		return err
	}
	return d.Close()
}

// diskUsage calls statfs. Free is the space that users other than root may use.
func diskUsage(name string) (Usage, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(name, &s); err != nil {
		return Usage{}, err
	}
	size := blockSize(&s)
	u := Usage{Total: uint64(s.Blocks) * size, Free: uint64(s.Bavail) * size} //nolint:unconvert // int64 on FreeBSD
	u.Inodes, u.FreeInodes = inodes(&s)
	u.CostlyCommits = costlyCommits(&s)
	return u, nil
}

// IsNoSpace tells whether err means that the disk, or the user's quota on it,
// is full. That is a temporary state, unlike a failed disk.
func IsNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}
