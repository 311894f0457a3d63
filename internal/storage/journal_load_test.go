package storage

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/config"
	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

// pace makes the dir's disk one on which acknowledgements wait.
func (r *journalRig) pace() *journalRig {
	r.m.dirs[0].disk.Flushed(time.Millisecond)
	return r
}

func (r *journalRig) journal() *journal { return r.m.dirs[0].journal }

// until repeats step until done.
func (r *journalRig) until(done func() bool, step func()) {
	r.t.Helper()
	for steps := 0; !done(); steps++ {
		step()
		if steps == 1000 {
			r.t.Fatal("no end after 1,000 steps")
		}
	}
}

func mayGrowTo(bytes int64) func(*Options) { return func(o *Options) { o.JournalMaxBytes = bytes } }

// cutPowerAlways checks before every I/O that a power loss leaves each log the flushed values.
func (r *journalRig) cutPowerAlways(logs int, flushed *[]string) {
	points := uint64(0)
	r.fs.Add(vfs.Rule{Op: vfs.OpChange, Hook: func(e vfs.Event) {
		points++
		after := openJournalRig(r.t, r.mem.CrashClone(vfs.CrashOptions{Seed: points, KeepProbability: survivals[points%3]}), func(o *Options) { o.scanBytes = 8 << 10 })
		for p := range logs {
			if got, want := after.values(p), *flushed; len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
				r.t.Fatalf("before %v of %s partition %d has %d records; %d were flushed", e.Op, e.Path, p, len(got), len(want))
			}
		}
	}})
}

func TestLargeRoundStaysInTheJournal(t *testing.T) {
	r, flushed := newJournalRig(t, 4), []string{"first"}
	r.cutPowerAlways(4, &flushed)
	value := strings.Repeat("x", r.journal().frameBytes/3)
	if n := r.syncs(func() { r.round(value) }); n != 2 || !r.log(3).needsJournal() {
		t.Errorf("a round of two frames took %d syncs", n)
	}
	r.powerLoss().want(3, "first", value)
}

// The ring grows at every place of its lap, with paced checkpoints between.
func TestJournalCrashesWhileItGrows(t *testing.T) {
	for _, lead := range []int{0, 9, 14}[:race.Less(3, 2)] {
		r, flushed := newJournalRig(t, 2).pace(), []string{"first"}
		j := r.journal()
		round := func(value string) {
			r.round(value)
			flushed = append(flushed, value)
		}
		for range lead {
			round("lead")
			j.maintain()
		}
		r.cutPowerAlways(2, &flushed)
		j.maxBytes = 3 * minJournalBytes / 2
		for i := range 20 {
			round(fmt.Sprint(i, strings.Repeat("x", 3000)))
			if i%2 == 0 {
				j.maintain()
			}
		}
		if j.size != j.maxBytes-logfile.JournalBlock || j.end-j.origin < j.size {
			t.Errorf("%d bytes passed a ring of %d", j.end-j.origin, j.size)
		}
		if n := r.fs.Count(vfs.OpSyncFS); n > 0 {
			t.Errorf("%d calls of syncfs", n)
		}
	}
}

func TestJournalGrowsAtThePaceOfTheRounds(t *testing.T) {
	r := newJournalRig(t, 1, withJournalOf(4*createBytes)).pace()
	j := r.journal()
	grownAfter := func(rounds int) int64 {
		before := max(j.zeroed, j.fileBytes.Load())
		for range rounds {
			r.round(strings.Repeat("x", maxEntryBytes/2))
			j.maintain()
		}
		for range 100 {
			j.maintain()
		}
		return j.zeroed - before
	}
	grownAfter(1)
	from := j.end
	if grown := grownAfter(100); grown < ringParts*(j.end-from)-iosched.MaxStep || grown > ringParts*(j.end-from)+iosched.MaxStep {
		t.Errorf("the file has grown by %d bytes while the rounds wrote %d", grown, j.end-from)
	}
	for range 20 {
		before := j.zeroed
		r.round(strings.Repeat("x", maxEntryBytes/2))
		j.maintain()
		if j.zeroed-before > iosched.MinStep {
			t.Fatalf("a step of %d bytes; frames queue behind a step, so it should be as small as other background work", j.zeroed-before)
		}
	}
}

func TestJournalFollowsTheLoad(t *testing.T) {
	sizeAfter := func(logs int, pause time.Duration, change ...func(*Options)) (*journalRig, int64) {
		c := &clock{startMs}
		r := newJournalRig(t, logs, append(change, func(o *Options) { o.Now = c.now })...)
		for range 60 {
			c.ms += pause.Milliseconds()
			r.round(strings.Repeat("x", 7000/logs))
			r.journal().maintain()
			r.journal().maintain()
		}
		return r, r.m.Disks()[0].JournalBytes
	}
	if _, size := sizeAfter(2, 0); size != minJournalBytes {
		t.Errorf("a journal of a set size has %d bytes", size)
	}
	if _, size := sizeAfter(2, time.Minute, mayGrowTo(8<<20)); size != minJournalBytes {
		t.Errorf("a small load has %d bytes", size)
	}
	if _, size := sizeAfter(1, 0, mayGrowTo(8<<20)); size != ringParts*bytesPerLog+logfile.JournalBlock {
		t.Errorf("one log has %d bytes", size)
	}
	r, size := sizeAfter(20, 0, mayGrowTo(256<<10))
	if size != 256<<10 {
		t.Errorf("many logs have %d bytes", size)
	}
	for range shrinkChecks + 1 {
		r.m.checkJournals()
	}
	if left := r.journals(); len(left) > 0 {
		t.Errorf("an idle dir keeps %v", left)
	}
	r.powerLoss().want(19, r.values(19)...)
}

func TestJournalThatCannotGrow(t *testing.T) {
	r := newJournalRig(t, 2, mayGrowTo(1<<20))
	r.round(strings.Repeat("x", 5000))
	r.round(strings.Repeat("y", 5000))
	r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: logfile.JournalFile, Count: 1, Err: syscall.ENOSPC})
	r.journal().maintain()
	r.round("a")
	if r.journal().mustGrow() || !r.m.AllOnline() || r.m.Disks()[0].JournalBytes != minJournalBytes {
		t.Errorf("online: %v, %+v", r.m.AllOnline(), r.m.Disks())
	}
	r.powerLoss().want(1, r.values(1)...)
}

func TestRoundWaitsForACheckpointThatIsNearlyDone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const logs = 4
		r, flushed := newJournalRig(t, logs).pace(), []string{"first"}
		j, release := r.journal(), make(chan struct{})
		round := func() {
			r.round("small")
			flushed = append(flushed, "small")
		}
		r.until(j.needsCheckpoint, round)
		r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: r.log(logs - 1).active().file.Path(), Count: 1, Hook: func(vfs.Event) { <-release }})
		last := slices.Index(j.logs, r.log(logs-1))
		j.logs[last], j.logs[logs-1] = j.logs[logs-1], j.logs[last]
		go j.maintain()
		synctest.Wait()
		r.until(func() bool { _, free := j.place(1); return !free }, round)
		done := make(chan struct{})
		go func() { round(); close(done) }()
		synctest.Wait()
		r.powerLoss().want(logs-1, flushed...)
		close(release)
		<-done
		if r.m.Disks()[0].JournalBypassed || !r.log(0).needsJournal() {
			t.Error("the round has left the journal")
		}
		r.powerLoss().want(logs-1, flushed...)
	})
}

func TestSyncfsOnlyWhereNobodyWaits(t *testing.T) {
	syncfs := func(r *journalRig, do func()) int {
		before := r.fs.Count(vfs.OpSyncFS)
		r.round("a")
		do()
		return r.fs.Count(vfs.OpSyncFS) - before
	}
	r := newJournalRig(t, 20, func(o *Options) { o.JournalBytes = 16 << 20 })
	if syncfs(r, func() { r.must(r.m.MoveRecoveryPoints()) }) == 0 {
		t.Error("an idle disk got a sync for each file")
	}
	if syncfs(r.pace(), func() { r.must(r.m.MoveRecoveryPoints()) }) > 0 {
		t.Error("a checkpoint was not paced")
	}
	rollAll := func(n int) func() {
		return func() {
			for p := range n {
				r.log(p).active().sealed = true
				r.append(p, "rolled")
			}
			r.m.dirs[0].flusher.round()
		}
	}
	for range 3 {
		r.round(strings.Repeat("x", 50<<10))
	}
	if syncfs(r, rollAll(syncfsLogs)) > 0 {
		t.Error("a round has waited for all that is in the journal")
	}
	r.must(r.m.MoveRecoveryPoints())
	if syncfs(r, rollAll(20)) != 1 {
		t.Error("a round of all dirty logs got a sync for each")
	}
	r.powerLoss().want(19, r.values(19)...)
}

func TestRoundWithSyncfsWritesNothingTwice(t *testing.T) {
	r := newJournalRig(t, syncfsLogs+1).pace()
	for p := range syncfsLogs {
		r.append(p, strings.Repeat("x", maxEntryBytes))
	}
	r.round("small")
	if r.m.Disks()[0].Kinds[iosched.Journal].Bytes > 0 {
		t.Error("the round has written a frame")
	}
	r.powerLoss().want(syncfsLogs, "first", "small")
}

func TestRollAfterAChangeToPageCache(t *testing.T) {
	cfg := must(config.Load(config.Sources{Set: []string{"node.id=1"}}))(t)
	pageCache := func(o *Options) { o.Durability = config.PageCache }
	r := newJournalRig(t, 1, pageCache)
	r.log(0).UpdateConfig(must(cfg.Topic(map[string]string{config.TopicDurability: "fsync"}))(t))
	r.round("durable")
	r.log(0).UpdateConfig(testConfig())
	r.log(0).active().sealed = true
	r.append(0, "cached")
	r.must(r.mem.SyncDir(r.log(0).Path()))
	r.powerLoss(pageCache).want(0, "first", "durable")
}
