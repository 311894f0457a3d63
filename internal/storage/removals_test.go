package storage

import (
	"errors"
	"math"
	"path/filepath"
	"syscall"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// withExpiredTombstone has one at offset 1, which the next pass removes.
func withExpiredTombstone(t *testing.T) *cleanTest {
	c := newCleanTest(t, func(o *Options) { o.Dirs = []string{"/data", "/other"} })
	c.put(record.BuilderOptions{}, kv("k", "secret"))
	c.put(record.BuilderOptions{}, kv("k", ""))
	c.settled()
	c.makeDue()
	c.clean(1)
	c.clock.ms += 1000
	c.makeDue()
	return c
}

func (c *cleanTest) makeDue() {
	c.roll()
	c.settled()
}

func hasTombstone(t *testing.T, l *Log) bool {
	for b, err := range l.Batches(0, l.EndOffset()) {
		if must(b, err)(t).BaseOffset() == 1 {
			return b.Count() > 0
		}
	}
	return false
}

func missedAt(l *Log, offset int64) bool { return l.MissedRemoval(CatchUp{Replica: 9, Offset: offset}) }

func (c *cleanTest) wantRemovedBelow(want int64) {
	c.t.Helper()
	if want > 0 && !missedAt(c.Log, want-1) || missedAt(c.Log, want) {
		c.t.Fatalf("removals below %d, want %d", c.removals.below, want)
	}
}

func TestRemovalsSurviveEveryCrash(t *testing.T) {
	c := withExpiredTombstone(t)
	c.wantRemovedBelow(0)
	c.everyCrash(func() error { _, err := c.m.Clean(); return err }, func(l *Log, what string) {
		if !hasTombstone(t, l) && !missedAt(l, 1) || missedAt(l, 2) {
			t.Fatalf("%s: removals below %d", what, l.removals.below)
		}
	})
	c.wantRemovedBelow(2)
}

func TestRemovalsWaitForTheirFile(t *testing.T) {
	c := withExpiredTombstone(t)
	c.fs.Add(vfs.Rule{Op: vfs.OpChange, Count: 1, Err: syscall.ENOSPC, Path: logfile.RemovalsFile})
	if _, err := c.m.Clean(); err == nil || !hasTombstone(t, c.Log) {
		t.Fatalf("%v, and the log is\n%s", err, c.content())
	}
}

func TestRemovalsWithoutAUsableFile(t *testing.T) {
	for text, want := range map[string]int64{"0 3\n": 4, "?": 5} { // after a rollback, and damaged
		c := withExpiredTombstone(t)
		c.clean(1)
		if err := vfs.WriteFileAtomic(c.fs, filepath.Join(c.Path(), logfile.RemovalsFile), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		c.down(true)
		c.check(c.up())
		c.wantRemovedBelow(want)
		c.reopen()
		c.wantRemovedBelow(want)
	}
}

func TestRemovalsAwaitAFollowerWhileItFetches(t *testing.T) {
	c, at := withExpiredTombstone(t), CatchUp{Replica: 2, Offset: 1}
	c.BeginCatchUp(at)
	c.clean(1)
	if !hasTombstone(t, c.Log) || c.MissedRemoval(at) {
		t.Fatalf("while it fetches:\n%s", c.content())
	}
	c.clock.ms += catchUpPatienceMs
	c.makeDue()
	c.clean(1)
	if hasTombstone(t, c.Log) || !c.MissedRemoval(at) {
		t.Fatalf("when it is gone:\n%s", c.content())
	}
}

func TestRemovalsAwaitAFollowerThatBeginsDuringThePass(t *testing.T) {
	c := withExpiredTombstone(t)
	c.fs.Add(vfs.Rule{Op: vfs.OpChange, Count: 1, Path: logfile.CleanedSuffix, Hook: func(vfs.Event) { c.BeginCatchUp(CatchUp{Replica: 2, Empty: true}) }})
	c.clean(0)
	if !hasTombstone(t, c.Log) {
		t.Fatal(c.content())
	}
	c.clean(1)
}

func TestRemovalsTrustACopyOnlyUnderOneLeader(t *testing.T) {
	c := withExpiredTombstone(t)
	c.clean(1)
	c.BeginCatchUp(CatchUp{Replica: 2, Empty: true})
	for ledSince, want := range []bool{false, true} {
		at := CatchUp{Replica: 2, LedSince: int32(ledSince), Offset: 1}
		c.BeginCatchUp(at)
		if c.MissedRemoval(at) != want {
			t.Errorf("%+v has missed one: %v", at, !want)
		}
	}
}

func TestRemovalsMoveWithTheLog(t *testing.T) {
	c := withExpiredTombstone(t)
	c.clean(1)
	if err := c.replace(1, nil); err != nil {
		t.Fatal(err)
	}
	c.reopen()
	c.wantRemovedBelow(2)
}

func TestFutureBeginsAgainWithItsLog(t *testing.T) {
	c := newCleanTest(t, nil)
	c.put(record.BuilderOptions{}, kv("k", "secret"))
	c.settled()
	last := must(c.readAll(1, 1<<20))(t)[0]
	f := must(c.m.NewFuture(c.Log, c.DirID()))(t)
	must(f.Copy(math.MaxInt64))(t)
	if err := errors.Join(c.TruncateFullyAndStartAt(0), c.AppendFetched(last, 0)); err != nil {
		t.Fatal(err)
	}
	want := c.content()
	c.Log = must(f.Promote())(t)
	if err := f.Close(); err != nil || c.content() != want {
		t.Fatalf("%v, and the log is\n%s", err, c.content())
	}
}
