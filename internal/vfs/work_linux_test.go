package vfs

import "testing"

func TestDiskStat(t *testing.T) {
	for stat, want := range map[string][2]int64{
		"  1 9 10 9  20 9 200 9  9 9 9  300 9 9 9  9 9\n": {321, 210 * 512},
		"  1 9 10 9  20 9 200 9  9 9 9\n":                 {21, 210 * 512},
		"":                                                {},
	} {
		if operations, bytes := parseDiskStat(stat); [2]int64{operations, bytes} != want {
			t.Errorf("%q: %d operations and %d bytes, want %v", stat, operations, bytes, want)
		}
	}
	if DiskWork("/proc") != nil {
		t.Error("a file system without a device has a counter")
	}
}
