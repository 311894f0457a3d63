package storage

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/config"
	"ottla/internal/iosched"
	"ottla/internal/record"
	"ottla/internal/vfs"
)

// gather appends a little more than writeBackBytes to partition 0, in rounds that suit the journal.
func (r *journalRig) gather() {
	for range writeBackBytes/(50<<10) + 1 {
		r.append(0, strings.Repeat("x", 50<<10))
		r.m.dirs[0].flusher.round()
	}
}

func largeSegments(o *Options) { o.JournalBytes, o.Default.SegmentBytes = 16<<20, 8<<20 }

func newGatheringRig(t *testing.T, mode config.Durability) *journalRig {
	r := newJournalRig(t, 1, largeSegments, func(o *Options) { o.Durability = mode }).pace()
	r.log(0).UpdateConfig(r.m.options.Default)
	return r
}

func TestGatheredBytesAreWrittenBackInSteps(t *testing.T) {
	for _, mode := range []config.Durability{config.Fsync, config.PageCache} {
		r := newGatheringRig(t, mode)
		r.gather()
		l, synced := r.log(0), r.log(0).syncedOffset()
		r.m.dirs[0].background.round()
		if steps := r.fs.Count(vfs.OpWriteBack); steps != writeBackBytes/iosched.MinStep || l.unwrittenBytes() >= iosched.MinStep {
			t.Errorf("mode %d: %d steps have left %d bytes", mode, steps, l.unwrittenBytes())
		}
		if l.syncedOffset() != synced {
			t.Errorf("mode %d: a write-back counts as a sync", mode)
		}
		r.must(r.m.MoveRecoveryPoints())
		if mode == config.Fsync {
			r.powerLoss().want(0, r.values(0)...)
		}
	}
}

// The kernel reports a lost page once, so a later sync would succeed.
func TestFailedWriteBackKeepsTheJournal(t *testing.T) {
	r := newGatheringRig(t, config.Fsync)
	r.gather()
	want := r.values(0)
	r.fs.Add(vfs.Rule{Op: vfs.OpWriteBack, Count: 1, Err: syscall.EIO})
	r.m.dirs[0].background.round()
	if r.m.AllOnline() || r.journal().checkpoint() == nil {
		t.Error("the dir is online")
	}
	r.powerLoss().want(0, want...)
}

func TestCatchingUpDelaysNoRound(t *testing.T) {
	for _, paced := range []bool{false, true} {
		const behind = syncfsLogs
		r := newJournalRig(t, behind+1, func(o *Options) { o.manual, o.JournalBytes = false, 0 })
		if paced {
			r.pace()
		}
		FlushFetched([]*Log{r.log(0)}) // or a late round would sync the followers' logs
		var logs []*Log
		for p := range behind {
			logs = append(logs, r.log(p))
			r.must(r.log(p).AppendFetched(batch(t, 1, record.BuilderOptions{BaseOffset: 1}, "old"), 0))
		}
		syncing, release, flushed := make(chan struct{}), make(chan struct{}), make(chan struct{})
		r.fs.Add(vfs.Rule{Op: vfs.OpSync | vfs.OpSyncFS, Count: 1, Hook: func(vfs.Event) { close(syncing); <-release }})
		go func() { FlushBehind(logs, 1000, WaitForFlush); close(flushed) }()
		<-syncing
		r.append(behind, "new")
		FlushFetched([]*Log{r.log(behind)})
		if r.log(behind).FlushedOffset() != 2 || isDone(flushed) {
			t.Errorf("paced %v: flushed up to %d; the follower has gone on: %v", paced, r.log(behind).FlushedOffset(), isDone(flushed))
		}
		close(release)
		<-flushed
		after := r.powerLoss()
		for p := range behind {
			after.want(p, "first", "old")
		}
		r.must(r.m.Close(-1))
	}
}

func TestFlushMsNeedsNoOtherSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newJournalRig(t, 1, func(o *Options) { o.manual, o.Durability = false, config.PageCache })
		c := testConfig()
		c.FlushMs = 100
		r.log(0).UpdateConfig(c)
		for _, value := range []string{"a", "b"} {
			r.append(0, value)
			time.Sleep(100 * time.Millisecond)
		}
		synctest.Wait()
		r.powerLoss().want(0, "first", "a", "b")
		r.must(r.m.Close(-1))
	})
}
