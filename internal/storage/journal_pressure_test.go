package storage

import (
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

const crowd = 2 * manyLogs

func withJournalOf(bytes int64) func(*Options) { return func(o *Options) { o.JournalBytes = bytes } }

func withTasks(o *Options) { o.manual = false }

// segmentSyncs counts the syncs of segments during do. A syncfs counts for each log.
func (r *journalRig) segmentSyncs(do func()) int {
	var n atomic.Int64
	r.fs.Add(vfs.Rule{Op: vfs.OpSync | vfs.OpSyncFS, Hook: func(e vfs.Event) {
		if e.Op == vfs.OpSyncFS {
			n.Add(int64(len(r.m.all())))
		} else if strings.HasSuffix(e.Path, logfile.LogSuffix) {
			n.Add(1)
		}
	}})
	do()
	return int(n.Load())
}

func TestRoundOfManyLogsWaitsForTheJournal(t *testing.T) {
	for name, prepare := range map[string]func(*journalRig){
		"after a start":   func(*journalRig) {},
		"after a pause":   func(r *journalRig) { r.journal().maintain(); r.m.checkJournals(); r.m.checkJournals() },
		"during a bypass": func(r *journalRig) { r.journal().maintain(); r.journal().bypassed.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			r := openJournalRig(t, vfs.NewMem(), withJournalOf(1<<20))
			for p := range crowd {
				r.create(p)
			}
			r.m.dirs[0].flusher.round()
			prepare(r)
			if n := r.segmentSyncs(func() { r.round("a") }); n > 0 {
				t.Errorf("the round has synced %d segments", n)
			}
			r.powerLoss().want(crowd-1, "first", "a")
		})
	}
}

func TestFullJournalSlowsRoundsOfManyLogs(t *testing.T) {
	const rounds = 60
	r := newJournalRig(t, crowd, withJournalOf(256<<10)).pace()
	n := r.segmentSyncs(func() {
		for range rounds {
			r.round("a")
		}
	})
	if checkpoints := int(r.journal().end / r.journal().size); checkpoints == 0 || n > checkpoints*crowd {
		t.Errorf("%d syncs of segments for %d laps of the ring", n, checkpoints)
	}
	r.powerLoss().want(0, r.values(0)...)
}

func TestNewJournalIsUsedWhileItGrows(t *testing.T) {
	r := openJournalRig(t, vfs.NewMem(), withJournalOf(createBytes+growBytes))
	for p := range crowd {
		r.create(p)
	}
	r.round("a")
	if r.m.Disks()[0].JournalBytes != createBytes {
		t.Errorf("the round has waited for %d bytes", r.m.Disks()[0].JournalBytes)
	}
	r.until(func() bool { return r.m.Disks()[0].JournalBytes == createBytes+growBytes }, r.journal().maintain)
}

func TestDirWithWaitingWritesIsNotIdle(t *testing.T) {
	r := newJournalRig(t, 2)
	r.round("a")
	r.append(0, "waits")
	n := r.segmentSyncs(func() {
		for range shrinkChecks + 1 {
			r.m.checkJournals()
		}
		r.round()
	})
	if n > 0 {
		t.Error("the journal was switched off")
	}
}

func TestCheckpointLeavesNewEntriesToTheNext(t *testing.T) {
	const logs = 2 * syncfsLogs
	r := newJournalRig(t, logs+1, withJournalOf(4<<20)).pace()
	r.round("a")
	for p := range logs { // as the rounds of a bypass do
		r.must(r.log(p).Flush())
	}
	r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: r.log(logs).active().file.Path(), Count: 1, Hook: func(vfs.Event) {
		for p := range logs {
			r.append(p, "b")
		}
		r.m.dirs[0].flusher.round()
	}})
	before := r.fs.Count(vfs.OpSyncFS)
	r.must(r.journal().checkpoint())
	if r.fs.Count(vfs.OpSyncFS) > before || !r.log(0).needsJournal() {
		t.Error("acknowledgements have waited for a syncfs")
	}
	r.powerLoss().want(0, "first", "a", "b")
}

func TestCheckpointSharesCostlyCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const logs, group = 512, 32
		r := newJournalRig(t, logs, withJournalOf(4<<20), func(o *Options) { o.OpenFilesMax = 4 * logs }).pace()
		r.round("a")
		r.journal().costlyCommits.Store(true)
		r.m.dirs[0].flusher.serial = false
		r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: "*.log", Hook: func(vfs.Event) { time.Sleep(time.Millisecond) }})
		began := time.Now()
		r.must(r.journal().checkpoint())
		if commits := time.Since(began).Milliseconds(); commits < logs/group || commits > logs/flushWidth*7/8 { // groups shrink with the logs that are left
			t.Errorf("%d commits for %d logs", commits, logs)
		}
		after := r.powerLoss()
		for p := range logs {
			after.want(p, "first", "a")
		}
	})
}

func TestLeadersLeaveASlowDiskToFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newJournalRig(t, 1, withTasks, withJournalOf(0), func(o *Options) { o.Now = time.Now })
		f := r.m.dirs[0].flusher
		limitAfter := func(took time.Duration, fetched bool) int64 {
			r.fs.Add(vfs.Rule{Op: vfs.OpSync, Count: 1, Hook: func(vfs.Event) { time.Sleep(took) }})
			r.append(0, "a")
			if fetched {
				synctest.Wait()
				FlushFetched([]*Log{r.log(0)})
			}
			time.Sleep(took)
			synctest.Wait()
			f.mu.Lock()
			defer f.mu.Unlock()
			return f.limit
		}
		got := []int64{limitAfter(time.Second, false), limitAfter(time.Millisecond, true), limitAfter(time.Second, true), limitAfter(sharedTime, false)}
		if want := []int64{unflushedMax, unflushedMax, unflushedShared, unflushedMax}; !slices.Equal(got, want) {
			t.Errorf("the limits are %v, want %v", got, want)
		}
		r.must(r.m.Close(-1))
	})
}

func TestRoundsUseTheJournalWhileAnIdleDirIsSynced(t *testing.T) {
	r := newJournalRig(t, 2).pace()
	r.round("a")
	r.m.checkJournals()
	r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: r.log(1).active().file.Path(), Count: 1, Hook: func(vfs.Event) {
		r.append(0, "burst")
		r.m.dirs[0].flusher.round()
	}})
	r.m.checkJournals()
	if !r.log(0).needsJournal() {
		t.Error("the round has synced its segment")
	}
	disk := r.lost()
	r.must(disk.Remove(journalPath))
	if state := must(logfile.ReadJournalState(disk, "/data"))(t); !state.Missing() {
		t.Error("the journal has an entry, and no marker")
	}
}

func TestSyncfsCountsTheLogsInTheJournal(t *testing.T) {
	r := newJournalRig(t, 4*crowd, withJournalOf(1<<20)).pace()
	r.round("a")
	for p := range syncfsLogs {
		r.append(p, strings.Repeat("x", maxEntryBytes))
	}
	if n := r.segmentSyncs(func() { r.round() }); n > 2*syncfsLogs { // they have rolled
		t.Errorf("a round of %d logs has synced %d", syncfsLogs, n)
	}
}

func TestSlowDiskGetsALargerJournal(t *testing.T) {
	sizeAt := func(latency time.Duration) int64 {
		c := &clock{startMs}
		r := newJournalRig(t, crowd, mayGrowTo(64<<20), func(o *Options) { o.Now = c.now })
		for range 20 {
			for range 50 { // they outweigh the frame, which takes no time
				r.m.dirs[0].disk.Flushed(latency)
			}
			c.ms += 1000
			r.m.dirs[0].disk.Flushed(latency)
			r.round("a")
			r.journal().maintain()
		}
		return r.m.Disks()[0].JournalBytes
	}
	if fast, slow := sizeAt(time.Millisecond), sizeAt(200*time.Millisecond); slow < 4*fast {
		t.Errorf("the journal has %d bytes on a fast disk, %d on a slow one", fast, slow)
	}
}

func TestCheckpointsTakeAPartOfTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each, checkpoints = 40 * time.Second, 5
		r := newJournalRig(t, 1, withTasks, func(o *Options) { o.Now, o.Logs.RecoveryCheckpointInterval = time.Now, time.Minute })
		begun := make(chan time.Time, checkpoints)
		r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: "*" + logfile.LeaderEpochsFile + "*", Count: checkpoints, Hook: func(vfs.Event) {
			begun <- time.Now()
			r.epoch++
			r.append(0, "a")
			time.Sleep(each)
		}})
		first, last := <-begun, time.Time{}
		for range checkpoints - 1 {
			last = <-begun
		}
		if interval := last.Sub(first) / (checkpoints - 1); interval != idleParts*each {
			t.Errorf("checkpoints of %v begin every %v", each, interval)
		}
		r.must(r.m.Close(-1))
	})
}

func TestRecoveryPointsMoveWithPausesBetweenLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each = time.Second
		r := newJournalRig(t, 2, func(o *Options) { o.Now = time.Now }).pace()
		var begun []time.Time
		r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: "*" + logfile.LeaderEpochsFile + "*", Count: 2, Hook: func(vfs.Event) {
			begun = append(begun, time.Now())
			time.Sleep(each)
		}})
		r.must(r.m.dirs[0].moveDueRecoveryPoints(r.m.pauser()))
		if len(begun) != 2 || begun[1].Sub(begun[0]) != idleParts*each {
			t.Errorf("visits of %v began at %v", each, begun)
		}
	})
}

func TestLogLeavesTheJournalAlone(t *testing.T) {
	r := newJournalRig(t, crowd, withJournalOf(1<<20))
	r.round("a")
	if n := r.segmentSyncs(func() { r.must(r.log(0).TruncateTo(1)); r.must(r.m.Delete("t", 1)) }); n > 3 {
		t.Errorf("a truncation and a deletion have synced %d segments", n)
	}
	after := r.powerLoss()
	after.want(0, "first")
	after.want(2, "first", "a")
	if kept := after.journals(); len(kept) > 0 || after.log(1) != nil {
		t.Errorf("kept %v; the deleted log is %v", kept, after.log(1))
	}
}

func TestTruncationsShareTheWritesOfTheirDir(t *testing.T) {
	r := newJournalRig(t, crowd, withJournalOf(1<<20))
	r.round("a")
	d := r.m.dirs[0]
	r.must(d.writeFlushed())
	var frames, checkpoints atomic.Int64
	r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: logfile.JournalFile, Hook: func(vfs.Event) { frames.Add(1) }})
	r.fs.Add(vfs.Rule{Op: vfs.OpRename, Hook: func(vfs.Event) { checkpoints.Add(1) }})
	waiting := func() (n int) {
		for l := d.journal.leaving.Load(); l != nil; l = l.next {
			n++
		}
		return n
	}
	d.journal.mu.Lock()
	d.writing.Lock()
	var truncations sync.WaitGroup
	for p := range crowd {
		truncations.Go(func() { r.must(r.log(p).TruncateTo(1)) })
	}
	spinUntil(func() bool { return waiting() == crowd })
	d.journal.mu.Unlock()
	spinUntil(func() bool {
		return !slices.ContainsFunc(r.m.all(), func(l *Log) bool { return l.FlushedOffset() > 1 })
	})
	d.writing.Unlock()
	truncations.Wait()
	if frames.Load() != 1 || checkpoints.Load() != 1 {
		t.Errorf("%d writes of the journal, %d of checkpoints", frames.Load(), checkpoints.Load())
	}
	r.powerLoss().want(crowd-1, "first")
}

// spinUntil waits for goroutines that are about to block on a mutex, which synctest cannot.
func spinUntil(done func() bool) {
	for !done() {
		runtime.Gosched()
	}
}

func (r *journalRig) createEmpty(from, to int) {
	for p := from; p < to; p++ {
		_, err := r.m.Create(TopicPartition{Topic: "t", TopicID: [16]byte{1}, Partition: int32(p)}, testConfig(), [16]byte{})
		r.must(err)
	}
}

func TestNewLogsBeginInTheJournal(t *testing.T) {
	r := newJournalRig(t, 0, withJournalOf(1<<20)).pace()
	r.createEmpty(0, 3)
	if n := r.syncs(func() { r.round("a"); r.round("b") }); n != 2 {
		t.Errorf("two rounds of new logs took %d syncs", n)
	}
	check := func(disk *vfs.Mem) {
		after := openJournalRig(t, disk)
		for _, after := range []*journalRig{after, after.powerLoss()} {
			for p := range 3 {
				if l := after.log(p); l == nil || l.TP().TopicID != [16]byte{1} || after.m.Verdict(l.TP()).Incomplete() {
					t.Fatalf("partition %d is missing, or lacks its topic id", p)
				}
				after.want(p, "a", "b")
			}
			if kept := after.journals(); len(kept) > 0 || after.m.RecordsLost() {
				t.Fatalf("the replay has kept %v", kept)
			}
		}
	}
	seed := uint64(0)
	crash := func(vfs.Event) {
		for _, keep := range survivals {
			seed++
			check(r.mem.CrashClone(vfs.CrashOptions{Seed: seed, KeepProbability: keep}))
		}
	}
	r.fs.Add(vfs.Rule{Op: vfs.OpChange, Hook: crash})
	r.must(r.m.dirs[0].writeFlushed())
	r.must(r.m.MoveRecoveryPoints())
	crash(vfs.Event{})
}

func TestFollowersWithLittleToFlushUseTheJournal(t *testing.T) {
	r := newJournalRig(t, crowd, withTasks, withJournalOf(1<<20))
	logs := r.m.all()
	FlushFetched(logs)
	for _, l := range logs {
		r.must(l.AppendFetched(batch(t, 1, record.BuilderOptions{BaseOffset: 1}, "old"), 0))
	}
	if n := r.segmentSyncs(func() { FlushBehind(logs, 1000, WaitForFlush) }); n > 0 || logs[0].FlushedOffset() != 2 {
		t.Errorf("%d syncs of segments; flushed up to %d", n, logs[0].FlushedOffset())
	}
	r.powerLoss().want(crowd-1, "first", "old")
	r.must(r.m.Close(-1))
}

func TestPacedCheckpointLeavesFewFilesUnsynced(t *testing.T) {
	r := newJournalRig(t, crowd, withJournalOf(1<<20)).pace()
	r.round("a")
	r.must(r.journal().checkpoint())
	unsynced, most := 0, 0
	epochs := "*" + logfile.LeaderEpochsFile + "*"
	r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: epochs, Hook: func(vfs.Event) { unsynced++; most = max(most, unsynced) }})
	r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: epochs, Hook: func(vfs.Event) { unsynced-- }})
	r.must(r.m.MoveRecoveryPoints())
	if most != 1 || r.m.dirs[0].pointOnDisk(r.log(crowd-1)) != 2 {
		t.Errorf("the files of %d logs were unsynced at once", most)
	}
}

func TestCompactionNeedsOnlyItsOwnRecoveryPoint(t *testing.T) {
	r := newJournalRig(t, crowd, withJournalOf(1<<20))
	l := r.log(0)
	l.active().sealed = true
	r.round("a")
	r.round("b")
	var pass cleanable
	n := r.segmentSyncs(func() {
		pass = must(r.m.cleaner.bounded(cleanable{log: l, segments: l.segments[:1], end: 1}))(t)
	})
	if n > 1 || pass.end != 1 {
		t.Errorf("%d segments were synced for a pass up to offset %d", n, pass.end)
	}
}

func TestBypassedJournalDoesNotGrow(t *testing.T) {
	r := newJournalRig(t, 2, mayGrowTo(1<<20))
	r.until(r.journal().mustGrow, func() { r.round(strings.Repeat("x", 5000)) })
	r.journal().bypassed.Store(true)
	r.journal().maintain()
	if r.m.Disks()[0].JournalBytes != minJournalBytes {
		t.Errorf("it has %d bytes", r.m.Disks()[0].JournalBytes)
	}
}
