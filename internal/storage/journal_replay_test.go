package storage

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

const (
	neededPath    = "/data/" + logfile.JournalNeededFile
	flushedPath   = "/data/" + logfile.FlushedFile
	journaledPath = "/data/t-0/00000000000000000000.log"
)

// withoutJournal lets a program use the disk that knows neither the journal nor its marker.
// It returns the disk with all changes durable.
func (r *journalRig) withoutJournal(disk *vfs.Mem, use func(*journalRig)) *vfs.Mem {
	r.must(errors.Join(disk.Rename(journalPath, "/journal"), disk.Rename(neededPath, "/needed")))
	use(openJournalRig(r.t, disk))
	r.must(errors.Join(disk.Rename("/journal", journalPath), disk.Rename("/needed", neededPath)))
	removeInventory(r.t, disk)
	return disk.CrashClone(vfs.CrashOptions{KeepProbability: 1})
}

// asEarlierRelease writes .ottla_flushed as the releases without the marker do.
func (r *journalRig) asEarlierRelease() {
	d := r.m.dirs[0]
	r.must(d.write(logfile.FlushedFile, &d.flushed, flushedOffset, d.pointsLine()))
}

// eachRecovery checks the recovery of a disk, and those after a power loss before each of its
// I/Os and after it.
func eachRecovery(t *testing.T, disk *vfs.Mem, check func(*journalRig)) {
	t.Helper()
	disk = disk.CrashClone(vfs.CrashOptions{KeepProbability: 1})
	var crashes []*vfs.Mem
	faults := vfs.NewFault(disk)
	faults.Add(vfs.Rule{Op: vfs.OpChange, Hook: func(vfs.Event) {
		for _, kept := range survivals {
			crashes = append(crashes, disk.CrashClone(vfs.CrashOptions{Seed: uint64(len(crashes)), KeepProbability: kept}))
		}
	}})
	first := openJournalRig(t, disk, func(o *Options) { o.FS = faults })
	for some := range slices.Chunk(append(crashes, first.lost()), race.Less(1, 7)) {
		check(openJournalRig(t, some[len(some)-1], func(o *Options) { o.scanBytes = 8 << 10 }))
	}
	check(first)
}

func (r *journalRig) problems(disk vfs.FS) string {
	problems, err := inspect.Verify("/data", inspect.VerifyOptions{FS: disk})
	r.must(err)
	return fmt.Sprint(problems)
}

func (r *journalRig) dump(name string) string {
	var out strings.Builder
	r.must(inspect.Dump(name, inspect.DumpOptions{FS: r.mem, Records: true, Data: true}, func(line inspect.DumpLine) error {
		_, err := fmt.Fprintf(&out, "%s\n", line.Fields)
		return err
	}))
	return out.String()
}

func (r *journalRig) wantKept(value string) {
	r.t.Helper()
	kept := r.m.KeptJournals()
	if len(kept) != 1 || !strings.Contains(r.dump(kept[0]), value) || !r.m.RecordsLost() {
		r.t.Fatalf("kept %v, want one journal with %q; a loss is noted: %v", kept, value, r.m.RecordsLost())
	}
}

func TestReplayAfterPowerLossAndAnotherProgram(t *testing.T) {
	all := []string{"first", "older", "newer"}
	ends := map[string]func(*journalRig){
		"stopped": func(r *journalRig) { r.must(r.m.Close(7)) },
		"killed":  func(r *journalRig) { r.must(r.m.MoveRecoveryPoints()); r.asEarlierRelease() },
	}
	for name, c := range map[string]struct {
		// skips is true for a release that reads .ottla_flushed, and goes on after "older".
		skips bool
		use   func(*journalRig)
		want  []string
	}{
		"led":                  {false, func(r *journalRig) { r.log(0).AssignEpoch(1, 1) }, all},
		"appended":             {false, func(r *journalRig) { r.append(0, "other") }, []string{"first", "other"}},
		"skipped":              {true, func(*journalRig) {}, all},
		"skipped and appended": {true, func(r *journalRig) { r.append(0, "other") }, []string{"first", "older", "other"}},
		"trimmed":              {false, func(r *journalRig) { r.trim(0, 1); r.must(r.log(0).SaveStartOffset()) }, all[1:]},
		"deleted":              {false, func(r *journalRig) { r.must(r.m.Delete("t", 0)) }, nil},
	} {
		for how, end := range ends {
			t.Run(name+" and "+how, func(t *testing.T) {
				r := newJournalRig(t, 2)
				r.round("older")
				if c.skips {
					r.must(r.m.dirs[0].writeFlushed())
				}
				r.round("newer")
				disk := r.withoutJournal(r.lost(), func(other *journalRig) { c.use(other); end(other) })
				if problems := r.problems(disk); !strings.Contains(problems, "2 partitions lack") {
					t.Errorf("verify found %s", problems)
				}
				eachRecovery(t, disk, func(back *journalRig) {
					if c.want != nil {
						back.want(0, c.want...)
					}
					back.want(1, all...)
					back.wantKept("newer")
					back.must(errors.Join(back.m.Close(-1), back.mem.Remove(back.m.KeptJournals()[0])))
					if problems := r.problems(back.mem); problems != "[]" {
						t.Fatalf("after the replay verify found %s", problems)
					}
				})
			})
		}
	}
}

func TestJournalIsKeptAfterAKilledKafka(t *testing.T) {
	r := newJournalRig(t, 1)
	r.round("newer")
	disk := r.lost()
	r.must(writeFile(disk, "/data/t-0/"+logfile.SegmentName(0, logfile.OffsetIndexSuffix), make([]byte, kafkaIndexBytes)))
	back := openJournalRig(t, disk)
	back.want(0, "first", "newer")
	back.wantKept("newer")
}

func TestCompleteReplayKeepsNothing(t *testing.T) {
	r := newJournalRig(t, 2)
	r.round("a", "b")
	complete := func(back *journalRig) {
		back.want(0, "first", "a", "b")
		if len(back.journals()) > 0 || back.m.RecordsLost() {
			t.Fatalf("left %v; a loss is noted: %v", back.journals(), back.m.RecordsLost())
		}
	}
	eachRecovery(t, r.lost(), complete)
	killed := r.mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
	eachRecovery(t, r.withoutJournal(killed, func(other *journalRig) { r.must(other.m.Close(-1)) }), complete)

	var log bytes.Buffer
	r.powerLoss(func(o *Options) { o.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "partitions=2 records=4") {
		t.Errorf("the replay logged\n%s", &log)
	}
}

func TestReplayBehindATornSector(t *testing.T) {
	for name, survival := range map[string]float64{"the rest is lost": 0, "the rest is there": 1} {
		t.Run(name, func(t *testing.T) {
			r := newJournalRig(t, 1)
			r.append(0, "torn")
			r.must(r.log(0).Flush())
			synced := r.log(0).Size()
			r.round("a", "b")
			disk := r.mem.CrashClone(vfs.CrashOptions{KeepProbability: survival})
			flipByte(t, disk, journaledPath, synced-2)
			eachRecovery(t, disk, func(back *journalRig) {
				if d := back.log(0).Damaged(); len(d) != 1 || d[0].From != 1 || d[0].To != 2 {
					t.Fatalf("damage %v, want only offset 1", d)
				}
				back.trim(0, 2)
				back.want(0, "a", "b")
			})
		})
	}
}

// A start that keeps the journal rewrites the flushed offsets, and must not lose that of any log.
func TestReplayFlushesALogThatLeavesThatToTheKernel(t *testing.T) {
	r := newJournalRig(t, 2)
	r.round("older")
	r.create(2)
	back := r.kill(func(o *Options) { o.Durability = config.PageCache })
	if l := back.log(2); l.FlushedOffset() != l.EndOffset() {
		t.Errorf("%d of %d offsets are flushed", l.FlushedOffset(), l.EndOffset())
	}
}

func TestKeptJournalsStayUntilTheyAreRemoved(t *testing.T) {
	r := newJournalRig(t, 1)
	for range 2 { // each start draws the same ids
		maintainJournal(r.m.dirs[0])
		r.round("a")
		disk := r.lost()
		flipByte(t, disk, journalPath, 10)
		r = openJournalRig(t, disk)
		r.m.LossReported()
	}
	r = r.powerLoss()
	kept := r.m.KeptJournals()
	if len(kept) != 2 || r.m.RecordsLost() || !strings.Contains(r.problems(r.mem), kept[1]) {
		t.Fatalf("kept %v; a loss is noted: %v; verify found %s", kept, r.m.RecordsLost(), r.problems(r.mem))
	}
	r.must(r.mem.Remove(kept[0]))
	r.m.checkJournals()
	if !slices.Equal(r.m.KeptJournals(), kept[1:]) {
		t.Errorf("after a removal the list is %v", r.m.KeptJournals())
	}
}

// visibleCopy is `cp -a /data/*` after a power loss. The journal is left in /journal.
func (r *journalRig) visibleCopy() *vfs.Mem {
	disk := r.lost()
	r.must(errors.Join(disk.Rename(journalPath, "/journal"), disk.Remove(flushedPath)))
	return disk
}

func (r *journalRig) wantRefused(disk vfs.FS) {
	r.t.Helper()
	o := testOptions(disk)
	o.Dirs = []string{"/other", "/data"}
	_, err := OpenManager(r.t.Context(), o)
	if !errors.Is(err, logfile.ErrJournalMissing) || !strings.Contains(r.problems(disk), "the journal is missing") {
		r.t.Fatalf("the start returned %v; verify found %s", err, r.problems(disk))
	}
}

func TestMissingJournal(t *testing.T) {
	r := newJournalRig(t, 1)
	r.round("a")
	disk := r.visibleCopy()
	r.wantRefused(disk)
	r.must(disk.Rename("/journal", journalPath))
	openJournalRig(t, disk).want(0, "first", "a")

	disk = r.lost()
	r.must(disk.Remove(journalPath))
	r.wantRefused(disk)
	r.must(disk.Rename(neededPath, "/data/"+logfile.RecordsLostFile))
	if !openJournalRig(t, disk).powerLoss().m.RecordsLost() {
		t.Error("the loss is forgotten before it was reported")
	}
}

// An earlier release replays and removes the journal, and leaves the marker.
func TestMarkerAfterARollback(t *testing.T) {
	for _, end := range []func(*journalRig){(*journalRig).asEarlierRelease, func(r *journalRig) { r.must(r.m.Close(-1)) }} {
		r := newJournalRig(t, 1)
		r.round("a")
		earlier := r.powerLoss()
		end(earlier)
		r.must(writeFile(earlier.mem, neededPath, nil))
		eachRecovery(t, earlier.mem, func(back *journalRig) { back.want(0, "first", "a") })
	}
}

func TestIdleDirNeedsNoJournal(t *testing.T) {
	r := newJournalRig(t, 1)
	for range 2 {
		r.round("a")
		if n := r.syncs(r.m.checkJournals); n > 0 {
			t.Errorf("%d syncs in a busy dir", n)
		}
	}
	r.m.checkJournals()
	openJournalRig(t, r.visibleCopy()).want(0, "first", "a", "a")
	if n := r.syncs(r.m.checkJournals); n > 0 {
		t.Errorf("%d syncs in a dir that stays idle", n)
	}
	r.round("b")
	openJournalRig(t, r.visibleCopy()).want(0, "first", "a", "a", "b")
	maintainJournal(r.m.dirs[0])
	r.round("c")
	r.wantRefused(r.visibleCopy())
}

func TestJournalThatWasCutShortIsKept(t *testing.T) {
	for _, size := range []int64{100, logfile.JournalBlock, 2*logfile.JournalBlock + 1, createBytes + logfile.JournalBlock} {
		r := newJournalRig(t, 2, withJournalOf(createBytes+growBytes))
		r.until(func() bool { return r.m.Disks()[0].JournalBytes > createBytes }, r.journal().maintain)
		r.round("a")
		r.round("b")
		disk := r.lost()
		f := must(disk.OpenFile(journalPath, os.O_RDWR, 0))(t)
		r.must(errors.Join(f.Truncate(size), f.Close()))
		if kept := openJournalRig(t, disk).journals(); len(kept) != 1 || kept[0] == journalPath {
			t.Errorf("of a journal that was cut to %d bytes, %v are kept", size, kept)
		}
	}
}
