package vfs

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// DiskWork returns the kernel's counter of the block device with a folder. It is nil if there is no such
// device, as with ZFS, Btrfs and NFS, or if its statistics are off.
func DiskWork(dir string) WorkCounter {
	info, err := os.Stat(dir)
	if err != nil {
		return nil
	}
	device, _ := Device(info)
	path := fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device))
	counter := func() (operations, bytes int64) {
		stat, _ := os.ReadFile(path) // without it, no work is seen
		return parseDiskStat(string(stat))
	}
	if operations, _ := counter(); operations == 0 {
		return nil
	}
	return counter
}

// parseDiskStat reads the format of Linux's Documentation/block/stat.rst.
func parseDiskStat(stat string) (operations, bytes int64) {
	const reads, sectorsRead, writes, sectorsWritten, discards, sectorBytes = 0, 2, 4, 6, 11, 512
	for i, field := range strings.Fields(stat) {
		switch n, _ := strconv.ParseInt(field, 10, 64); i {
		case reads, writes, discards:
			operations += n
		case sectorsRead, sectorsWritten:
			bytes += n * sectorBytes
		}
	}
	return operations, bytes
}
