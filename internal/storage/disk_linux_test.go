package storage

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/record"
	"ottla/internal/vfs"
)

func TestOnlyUncachedReadsAreScheduled(t *testing.T) {
	root := t.TempDir()
	o := newLogTest(t, func(o *Options) {
		o.FS, o.Dirs = vfs.OS{}, []string{filepath.Join(root, "a"), filepath.Join(root, "b")}
	})
	defer func() { must(0, o.m.Close(-1))(t) }()
	if disks := o.m.Disks(); len(disks) != 1 || len(disks[0].Dirs) != 2 {
		t.Fatalf("two dirs on one device: %+v", disks)
	}
	c := o.Config()
	c.SegmentBytes = 8 << 20
	o.UpdateConfig(c)
	for range 60 {
		must(o.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, strings.Repeat("x", 100<<10)), AppendOptions{}))(t)
	}
	must(0, o.Flush())(t)
	o.dir.disk.Flushed(time.Millisecond)
	const maxBytes = 1 << 20
	read := func(kind iosched.Kind, from int64) (loaded, counted int64) {
		before := o.m.Disks()[0].Kinds[kind].Bytes
		slice := must(o.ReadFor(kind, from, 60, maxBytes, true))(t)
		defer slice.Release()
		if file, pos := slice.File(); vfs.Cached(file, pos, maxBytes) != maxBytes {
			t.Errorf("the region at offset %d is not cached", from)
		}
		return slice.Loaded(), o.m.Disks()[0].Kinds[kind].Bytes - before
	}
	if loaded, counted := read(iosched.Read, 0); loaded != 0 || counted != 0 {
		t.Errorf("a cached read loaded %d bytes, and the scheduler saw %d", loaded, counted)
	}
	file := must(o.active().file.Acquire())(t)
	defer o.active().file.Release()
	vfs.Uncache(file, 0, 0)
	if vfs.Cached(file, 0, 1) == 1 {
		t.Skip("this file system keeps its pages")
	}
	for kind, from := range map[iosched.Kind]int64{iosched.Read: 0, iosched.Upload: 30} {
		if loaded, counted := read(kind, from); loaded < maxBytes || loaded > maxBytes+2*iosched.MinStep || counted != loaded {
			t.Errorf("an uncached %v loaded %d bytes, and the scheduler saw %d", kind, loaded, counted)
		}
	}
	if vfs.Cached(file, 2*maxBytes, 1) == 1 {
		t.Error("the kernel has read ahead")
	}
}
