package logfile

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"testing"

	"ottla/internal/vfs"
)

// TestFilesLRU: the file that was used longest ago goes first; one in use
// never.
func TestFilesLRU(t *testing.T) {
	mem := vfs.NewMem()
	c := NewFileCache(mem, 2, 0)
	var list []*File
	for i := range 4 {
		f := c.File(fmt.Sprintf("/%d", i))
		must(f.Create())(t)
		f.Release()
		list = append(list, f)
	}
	open := func(want ...bool) {
		t.Helper()
		for i, f := range list {
			if (f.handle != nil) != want[i] {
				t.Fatalf("file %d is open: %t", i, !want[i])
			}
		}
	}
	open(false, false, true, true)
	must(list[2].Acquire())(t)
	list[2].Release() // now 3 is the oldest
	must(list[0].Acquire())(t)
	open(true, false, true, false)
	must(list[2].Acquire())(t)
	must(list[3].Acquire())(t) // beyond the limit: all are in use
	open(true, false, true, true)
	list[2].Release()
	open(true, false, false, true)
	list[0].Release()
	list[3].Release()
	open(true, false, false, true)
}

// TestFileRetire: who has the file open goes on with it, nobody else finds it.
func TestFileRetire(t *testing.T) {
	mem := vfs.NewMem()
	c := NewFileCache(mem, 0, 0)
	f := c.File("/x")
	h := must(f.Create())(t)
	if _, err := h.WriteAt([]byte("content"), 0); err != nil {
		t.Fatal(err)
	}
	if err := f.RetireTo("/y"); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Acquire(); err == nil && f.refs != 2 {
		t.Fatal(f.refs)
	} else if err == nil {
		f.Release()
	}
	b := make([]byte, 7)
	if _, err := h.ReadAt(b, 0); err != nil || string(b) != "content" {
		t.Fatal(err)
	}
	f.Release()
	if _, err := f.Acquire(); !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
	if c.open.Load() != 0 {
		t.Fatal(c.open.Load())
	}
	if err := f.Remove(); err != nil { // a missing file is no error
		t.Fatal(err)
	}
}

// sticky is a file system whose files report an error when they are closed.
type sticky struct{ vfs.FS }

type stickyFile struct{ vfs.File }

func (s sticky) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	return stickyFile{f}, err
}

func (f stickyFile) Close() error { return errors.Join(f.File.Close(), syscall.EIO) }

// TestFilesCloseFails: whoever opens a file gets it, and its use is counted,
// whatever the one says that had to go for it.
func TestFilesCloseFails(t *testing.T) {
	c := NewFileCache(sticky{vfs.NewMem()}, 1, 0)
	victim, wanted := c.File("/victim"), c.File("/wanted")
	must(victim.Create())(t)
	victim.Release()
	must(wanted.Create())(t)
	wanted.Release()
	if wanted.refs != 0 || c.open.Load() != 1 {
		t.Errorf("%d users, %d open files", wanted.refs, c.open.Load())
	}
}

// TestOpenOfReplacedFile: while a reader opens the file of a segment, compaction
// gives its name to another one. The reader plans anew.
func TestOpenOfReplacedFile(t *testing.T) {
	fs := vfs.NewFault(vfs.NewMem())
	files := NewFileCache(fs, 0, 0)
	old, fresh := files.File("/old"), files.File("/fresh")
	for _, f := range []*File{old, fresh} {
		if err := vfs.WriteFileAtomic(fs, f.path, []byte(f.path), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	fs.Add(vfs.Rule{Op: vfs.OpOpen, Path: "/old", Count: 1, Hook: func(vfs.Event) {
		if err := errors.Join(old.RetireTo("/old.deleted"), fresh.Rename("/old")); err != nil {
			t.Error(err)
		}
	}})
	if _, err := old.Acquire(); !errors.Is(err, ErrClosed) {
		t.Errorf("the file that has the name now was opened: %v", err)
	}
	if _, err := fresh.Acquire(); err != nil || files.open.Load() != 1 {
		t.Errorf("%d files are open, %v", files.open.Load(), err)
	}
}

func must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// An append that sees OverMax flushes all logs of its dir, so idle files must never cause it.
func TestIdleFilesNeverExceedTheMaximum(t *testing.T) {
	c := NewFileCache(vfs.NewMem(), 1, 0)
	files, done := []*File{c.File("/a"), c.File("/b")}, make(chan struct{})
	go func() {
		defer close(done)
		for i := range 20_000 {
			if _, err := files[i%2].Create(); err != nil {
				t.Error(err)
				return
			}
			files[i%2].Release()
		}
	}()
	for over := false; ; over = over || c.OverMax() {
		select {
		case <-done:
			if over {
				t.Error("one used file and one idle file count as too many")
			}
			return
		default:
		}
	}
}

func TestIdleFilesMakeRoomForLentDescriptors(t *testing.T) {
	c := NewFileCache(vfs.NewMem(), 6, 9)
	for _, lent := range []int64{0, 2, 0} {
		c.Lent.Store(lent)
		var used []*File
		for !c.AtLimit() {
			f := c.File(fmt.Sprintf("/%d", len(used)))
			must(f.Create())(t)
			used = append(used, f)
		}
		for _, f := range used {
			f.Release()
		}
		if int64(len(used)) != 9-lent || c.OpenCount() != 6-lent {
			t.Errorf("%d are lent: %d files can be used, and %d stay open", lent, len(used), c.OpenCount())
		}
	}
}
