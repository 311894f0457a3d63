package objstore

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/config"
	"ottla/internal/vfs"
)

func openFolder(t *testing.T, fsys vfs.FS, root string) *Bucket {
	b, err := Open(config.Bucket{Folder: filepath.Clean(root)}, Options{FS: fsys, Random: rand.New(rand.NewPCG(1, 2))})
	must(t, err)
	return b
}

func createFolder(t *testing.T, fsys vfs.FS, root string) *Bucket {
	b := openFolder(t, fsys, root)
	must(t, b.Create(t.Context()))
	return b
}

func TestFolderPowerLoss(t *testing.T) {
	mem := vfs.NewMem()
	disk := vfs.NewFault(mem)
	s, content := createFolder(t, disk, "/mnt/bucket"), strings.Repeat("x", 10000)
	crash := func(mayExist, mayMiss bool) {
		for seed := range uint64(9) {
			clone := mem.CrashClone(vfs.CrashOptions{Seed: seed, KeepProbability: float64(seed) / 8})
			got, err := get(t.Context(), openFolder(t, clone, "/mnt/bucket"), "a/b/c", 0, -1)
			if ok := mayExist && got == content || mayMiss && errors.Is(err, ErrNotFound); !ok {
				t.Errorf("%d bytes, %v", len(got), err)
			}
		}
	}
	disk.Add(vfs.Rule{Op: vfs.OpChange, Hook: func(vfs.Event) { crash(true, true) }})
	must(t, put(t.Context(), s, "a/b/c", content))
	crash(true, false)
	must(t, s.Delete(t.Context(), "a/b/c"))
	crash(false, true)
}

func TestUnmountedFolder(t *testing.T) {
	for _, root := range []string{"/mnt", "/mnt/a/bucket"} {
		mem := vfs.NewMem()
		must(t, mem.MkdirAll("/mnt", dirMode))
		s := openFolder(t, mem, root)
		if steps, unused := s.Check(t.Context(), "check"); !unused || len(steps) != 4 || steps[0].Err != nil {
			t.Errorf("the check: %v, %v", steps, unused)
		}
		for _, err := range everyCall(t.Context(), s) {
			wantError(t, err, "Mount its file system")
		}
		if entries, _ := mem.ReadDir("/mnt"); len(entries) > 0 {
			t.Errorf("the mount point has %s", entries[0].Name())
		}

		// A copy of the objects alone is usable.
		must(t, mem.MkdirAll(root+"/a", dirMode))
		must(t, vfs.WriteFileAtomic(mem, root+"/a/1", nil, fileMode))
		must(t, errors.Join(everyCall(t.Context(), s)...))
	}
}

func TestHangingFolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, back := vfs.NewFault(vfs.NewMem()), make(chan struct{})
		defer close(back)
		s := createFolder(t, disk, "/bucket")
		must(t, put(t.Context(), s, "a/1", "x"))
		disk.Add(vfs.Rule{Op: vfs.OpAny &^ vfs.OpOpen, Hook: func(vfs.Event) { <-back }})
		for _, err := range everyCall(t.Context(), s) {
			wantError(t, err, "did not answer")
		}
		wantError(t, s.Put(t.Context(), "a/2", readerAt(func(p []byte, _ int64) (int, error) {
			t.Error("the body is read after Put has returned")
			return len(p), nil
		}), 1), "did not answer")
	})
}

func TestFolderLeftovers(t *testing.T) {
	root, disk := t.TempDir(), vfs.NewFault(vfs.OS{}, vfs.Rule{Op: vfs.OpWrite, Err: syscall.ENOSPC})
	s, uploads := createFolder(t, disk, root), filepath.Join(root, uploadsDir)
	for name, age := range map[string]time.Duration{"crashed": 2 * leftoverAge, "running": time.Minute} {
		must(t, os.WriteFile(filepath.Join(uploads, name), nil, fileMode))
		must(t, os.Chtimes(filepath.Join(uploads, name), time.Time{}, time.Now().Add(-age)))
	}
	wantError(t, put(t.Context(), s, "a", "x"), "enlarge the file system")
	if entries, _ := os.ReadDir(uploads); len(entries) != 1 || entries[0].Name() != "running" {
		t.Errorf("left: %v", entries)
	}
}

func TestKeysStayInTheFolder(t *testing.T) {
	s := createFolder(t, vfs.NewMem(), "/bucket")
	for _, key := range []string{"", ".", "../a", "a/../../b", "/a", "a//b", uploadsDir} {
		_, err := get(t.Context(), s, key, 0, -1)
		for _, err := range []error{err, put(t.Context(), s, key, "x"), s.Delete(t.Context(), key)} {
			wantError(t, err, "not a path of plain names")
		}
	}
}

func TestObjectsOfSeveralFlushes(t *testing.T) {
	b, err := Open(config.Bucket{Folder: filepath.Clean("/bucket")}, Options{FS: vfs.NewMem(), Random: rand.New(rand.NewPCG(1, 2))})
	must(t, err)
	must(t, b.Create(t.Context()))
	for _, size := range []int{flushBytes, flushBytes + 1} {
		content := strings.Repeat("abc", size/3+1)[:size]
		must(t, put(t.Context(), b, "a", content))
		if got, err := get(t.Context(), b, "a", 0, -1); got != content {
			t.Errorf("got %d of %d bytes, %v", len(got), size, err)
		}
	}
}

func TestFolderPublishesNoCopyThatDiffers(t *testing.T) {
	mem := vfs.NewMem()
	disk := vfs.NewFault(mem)
	s := createFolder(t, disk, "/mnt/bucket")
	disk.Add(vfs.DamageOnRead(mem, uploadsDir, 1))
	failed := put(t.Context(), s, "a", "content")
	if _, err := get(t.Context(), s, "a", 0, -1); !errors.Is(failed, vfs.ErrDiffers) || !errors.Is(err, ErrNotFound) {
		t.Errorf("put: %v; get: %v", failed, err)
	}
}
