package vfs

import (
	"bytes"
	"errors"
	"os"
	"testing"
)

func TestDirectWritesBecomeDurableOneByOne(t *testing.T) {
	mem := NewMem()
	faults := NewFault(mem)
	f, err := faults.OpenFile("/f", os.O_RDWR|os.O_CREATE|Direct, 0o644)
	if err := errors.Join(err, mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	write := func(index int64, letter string) {
		_, err := f.WriteAt(bytes.Repeat([]byte(letter), BlockSize), index*BlockSize)
		if err := errors.Join(err, f.Sync()); err != nil {
			t.Error(err)
		}
	}
	wantAfterCrash := func(keep float64, want string) {
		t.Helper()
		content, err := ReadFile(mem.CrashClone(CrashOptions{KeepProbability: keep}), "/f")
		if err != nil || len(content) != 2*BlockSize {
			t.Fatal(len(content), err)
		}
		if got := string([]byte{content[0], content[BlockSize]}); got != want {
			t.Errorf("the blocks have %q, want %q", got, want)
		}
	}
	faults.Add(Rule{Op: OpSync, Count: 1, Hook: func(Event) { // the first write has begun
		write(1, "b")
		wantAfterCrash(0, "\x00b")
		wantAfterCrash(1, "ab")
	}})
	write(0, "a")
	wantAfterCrash(0, "ab")
}
