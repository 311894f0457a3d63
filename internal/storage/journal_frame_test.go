package storage

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// withSpareDisk runs a test with the flusher's goroutines, on a disk that has been idle.
func withSpareDisk(t *testing.T, test func(r *journalRig)) {
	if vfs.Direct == 0 {
		t.Skip("frames overlap only with direct I/O")
	}
	synctest.Test(t, func(t *testing.T) {
		r := newJournalRig(t, 2, withJournalOf(8<<20), func(o *Options) { o.manual, o.Now = false, time.Now })
		<-time.After(time.Second) // virtual time, in which the budget recovers
		test(r)
		_ = r.m.Close(-1) // a test may have taken the dir offline
	})
}

// overtake stops the write of a frame with "a", and lets a frame with "b" for the same log become durable.
// The first write ends with err when the gate opens.
func (r *journalRig) overtake(err error) *gate {
	g := newGate()
	r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: logfile.JournalFile, Count: 1, Hook: g.hook, Err: err})
	r.append(0, "a")
	<-g.reached
	r.append(0, "b")
	synctest.Wait()
	if entries := must(logfile.SalvageJournal(r.lost(), journalPath))(r.t); len(entries) != 1 {
		r.t.Errorf("%d entries have overtaken the first", len(entries))
	}
	return g
}

func TestFrameCountsOnlyAfterTheEarlierOnes(t *testing.T) {
	withSpareDisk(t, func(r *journalRig) {
		g := r.overtake(nil)
		r.wantFlushed(1)
		after := r.powerLoss()
		if len(after.log(0).damage) > 0 || len(after.journals()) > 0 {
			r.t.Errorf("a power loss has left the damage %v and the journals %v", after.log(0).damage, after.journals())
		}
		after.want(0, "first")
		close(g.open)
		r.wantFlushed(3)
		r.powerLoss().want(0, "first", "a", "b")
	})
}

// A power loss may take the frame that moves the start, or keep it. Its space must not be used before it is durable.
func TestRoundsGoOnWhileTheStartMoves(t *testing.T) {
	withSpareDisk(t, func(r *journalRig) {
		j, g, done := r.journal(), newGate(), make(chan error)
		close(r.overtake(nil).open)
		r.wantFlushed(3)
		<-time.After(time.Second)
		r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: logfile.JournalFile, Count: 1, Hook: g.hook})
		before := j.start.Load()
		go func() { done <- j.checkpoint() }()
		<-g.reached
		r.append(0, "c")
		synctest.Wait()
		entries := must(logfile.SalvageJournal(r.lost(), journalPath))(r.t)
		if len(entries) != 3 || j.start.Load() != before {
			r.t.Errorf("during the write the journal has %d entries, and its start has moved by %d", len(entries), j.start.Load()-before)
		}
		r.powerLoss().want(0, "first", "a", "b")
		close(g.open)
		r.must(<-done)
		r.wantFlushed(4)
		if j.start.Load() == before {
			r.t.Error("the start has not moved")
		}
		r.powerLoss().want(0, "first", "a", "b", "c")
	})
}

func TestFrameFailsWithAnEarlierOne(t *testing.T) {
	withSpareDisk(t, func(r *journalRig) {
		close(r.overtake(syscall.EIO).open)
		r.wantFlushed(1)
	})
	withSpareDisk(t, func(r *journalRig) {
		close(r.overtake(syscall.ENOSPC).open)
		r.wantFlushed(3)
		r.powerLoss().want(0, "first", "a", "b")
	})
}

func TestFetcherWaitsForRecordsThatAreInFlight(t *testing.T) {
	withSpareDisk(t, func(r *journalRig) {
		g, flushed := r.overtake(nil), make(chan int64, 1)
		go func() {
			FlushFetched([]*Log{r.log(0)})
			flushed <- r.log(0).FlushedOffset()
		}()
		r.wantFlushed(1)
		close(g.open)
		if got := <-flushed; got != 3 {
			r.t.Errorf("the wait has ended at offset %d", got)
		}
		r.powerLoss().want(0, "first", "a", "b")
	})
}

func TestLogWithAllRecordsInFlightKeepsItsEntries(t *testing.T) {
	r := newJournalRig(t, 2)
	r.append(0, "a")
	first := r.seal(0)
	r.append(1, "b")
	job, _ := r.log(0).beginJournalJob()
	other, _ := r.log(1).beginJournalJob()
	r.journal().finish(first)
	r.journal().writeFrames(new(runningRound), []journalJob{job, other}, false)
	r.powerLoss().want(0, "first", "a")
}

// seal returns a frame with the new records of a partition, which is not written yet.
func (r *journalRig) seal(p int) sealedJobs {
	job, _ := r.log(p).beginJournalJob()
	defer job.release()
	return r.journal().sealJobs([]journalJob{job}, r.m.env.now())
}

func TestWorkBesideAFrameInFlight(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(r *journalRig) error
		want []string
	}{
		"truncation": {func(r *journalRig) error { return r.log(0).TruncateTo(1) }, []string{"first"}},
		"checkpoint": {func(r *journalRig) error { return r.journal().checkpoint() }, []string{"first", "a"}},
		"removal":    {func(r *journalRig) error { return r.journal().close() }, []string{"first", "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, done := newJournalRig(t, 1).pace(), make(chan error)
				r.append(0, "a")
				frame := r.seal(0)
				go func() { done <- c.do(r) }()
				synctest.Wait()
				r.journal().finish(frame)
				r.must(<-done)
				r.must(r.m.dirs[0].failed())
				r.wantFlushed(int64(len(c.want)))
				r.powerLoss().want(0, c.want...)
			})
		})
	}
}

func TestBudgetLimitsTheFramesInFlight(t *testing.T) {
	for otherWork, want := range map[int64]int{0: iosched.MaxOverlap, 1 << 30: 1} {
		withSpareDisk(t, func(r *journalRig) {
			close(r.overtake(nil).open)
			<-time.After(time.Millisecond)
			r.m.dirs[0].disk.Count(iosched.Roll, 0, otherWork)
			g := newGate()
			r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: logfile.JournalFile, Hook: g.hook})
			for range 10 {
				r.append(1, "x")
				<-time.After(time.Millisecond)
			}
			if len(g.reached) != want {
				r.t.Errorf("%d frames are in flight beside %d bytes of other work", len(g.reached), otherWork)
			}
			close(g.open)
			r.wantFlushed(3, 11)
		})
	}
}

func TestLargeAppendUsesTheJournalOfASpareDisk(t *testing.T) {
	for _, c := range []struct {
		bytes     int
		otherWork int64
		journal   bool
	}{{200 << 10, 0, true}, {200 << 10, 1 << 30, false}, {maxSpareBytes, 0, false}} {
		withSpareDisk(t, func(r *journalRig) {
			r.m.dirs[0].disk.Count(iosched.Roll, 0, c.otherWork)
			value := strings.Repeat("x", c.bytes)
			r.append(0, value)
			r.wantFlushed(2)
			if r.log(0).needsJournal() != c.journal {
				r.t.Errorf("%+v: in the journal: %v", c, !c.journal)
			}
			r.powerLoss().want(0, "first", value)
		})
	}
}
