package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLoadReadsNoMoreThanAsked(t *testing.T) {
	const size, from, n = 8 << 20, 1 << 20, 5 << 20
	f, err := OS{}.OpenFile(filepath.Join(t.TempDir(), "a"), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = f.WriteAt(make([]byte, size), 0)
	if err := errors.Join(err, f.WriteBack(0, size), f.Sync()); err != nil {
		t.Fatal(err)
	}
	if got := Cached(f, 1, size-2); got != size-2 {
		t.Errorf("%d written bytes are cached", got)
	}
	var stat unix.Statfs_t
	Uncache(f, 0, size)
	if unix.Statfs(f.Name(), &stat) != nil || !wellKnown(uint32(stat.Type)) {
		t.Skip("this file system may keep its pages")
	}
	Load(f, from, n, 0)
	if _, err := f.ReadAt(make([]byte, n), from); err != nil {
		t.Fatal(err)
	}
	if before, loaded := Cached(f, 5, size), Cached(f, from+5, size-from-5); before != 0 || loaded != n-5 {
		t.Errorf("%d bytes are cached before the %d loaded ones, and %d of them", before, n-5, loaded)
	}
}
