package vfs

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
)

func openAsync(t *testing.T, path string, flag int) File {
	t.Helper()
	f, err := OS{}.OpenFile(path, flag|os.O_CREATE|Direct, 0o644)
	if err != nil {
		t.Skip("the file system has no direct I/O:", err)
	}
	t.Cleanup(func() { f.Close() })
	a := takeAIO()
	if a != nil {
		idleAIOs <- a
	}
	if a == nil || !f.(*osFile).durableWrites {
		t.Skip("this kernel or file system keeps the plain write")
	}
	return f
}

func TestMoreAsynchronousWritesThanContexts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	f, want := openAsync(t, path, os.O_RDWR), AlignedBuffer(2*maxAIOs*DirectAlignment)
	var all sync.WaitGroup
	for at := 0; at < len(want); at += DirectAlignment {
		all.Go(func() {
			block := want[at : at+DirectAlignment]
			for round := range 3 {
				block[round] = byte(1 + at/DirectAlignment)
				if n, err := f.WriteAt(block, int64(at)); n != len(block) || err != nil {
					t.Errorf("%d bytes at %d: %v", n, at, err)
				}
			}
		})
	}
	all.Wait()
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file has %d other bytes, %v", len(got), err)
	}
}

func TestAsynchronousWriteReportsItsError(t *testing.T) {
	path, block := filepath.Join(t.TempDir(), "f"), AlignedBuffer(DirectAlignment)
	if _, err := openAsync(t, path, os.O_RDONLY).WriteAt(block, 0); !errors.Is(err, syscall.EBADF) {
		t.Error("refused by io_submit:", err)
	}
	if _, err := openAsync(t, path, os.O_RDWR).WriteAt(block, 1); !errors.Is(err, syscall.EINVAL) {
		t.Error("failed after io_submit:", err)
	}
}
