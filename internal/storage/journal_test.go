package storage

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

const journalPath = "/data/" + logfile.JournalFile

// journalRig is a dir with a journal. Each of its logs has the synced record "first".
type journalRig struct {
	t     *testing.T
	mem   *vfs.Mem
	fs    *vfs.Fault
	m     *Manager
	epoch int32

	segmentWrites atomic.Int64
}

func openJournalRig(t *testing.T, mem *vfs.Mem, change ...func(*Options)) *journalRig {
	t.Helper()
	r := &journalRig{t: t, mem: mem, fs: vfs.NewFault(mem)}
	r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: "*.log", Hook: func(vfs.Event) { r.segmentWrites.Add(1) }})
	o := testOptions(r.fs)
	o.JournalBytes = minJournalBytes
	for _, c := range change {
		c(&o)
	}
	r.m = openManager(t, o)
	return r
}

func newJournalRig(t *testing.T, logs int, change ...func(*Options)) *journalRig {
	r := openJournalRig(t, vfs.NewMem(), change...)
	for p := range logs {
		r.create(p)
	}
	maintainJournal(r.m.dirs[0])
	return r
}

func (r *journalRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *journalRig) log(p int) *Log { return r.m.Log("t", int32(p)) }

func (r *journalRig) create(p int) {
	l, err := r.m.Create(TopicPartition{Topic: "t", TopicID: [16]byte{1}, Partition: int32(p)}, testConfig(), [16]byte{})
	r.must(err)
	r.append(p, "first")
	r.must(l.Flush())
}

func (r *journalRig) append(p int, value string) {
	_, err := r.log(p).AppendAsLeader(batch(r.t, 1, record.BuilderOptions{}, value), AppendOptions{LeaderEpoch: r.epoch})
	r.must(err)
}

// round appends to every log, and flushes.
func (r *journalRig) round(values ...string) {
	r.t.Helper()
	for l := range r.m.All() {
		for _, v := range values {
			r.append(int(l.tp.Partition), v)
		}
	}
	r.m.dirs[0].flusher.round()
	for l := range r.m.All() {
		if l.FlushedOffset() != l.EndOffset() {
			r.t.Fatalf("%s has flushed %d of %d", l.name(), l.FlushedOffset(), l.EndOffset())
		}
	}
}

func (r *journalRig) values(p int) (values []string) {
	l := r.log(p)
	for b, err := range l.Batches(l.StartOffset(), l.EndOffset()) {
		r.must(err)
		for rec, err := range b.Records(nil) {
			r.must(err)
			values = append(values, string(rec.Value))
		}
	}
	return values
}

func (r *journalRig) want(p int, values ...string) {
	r.t.Helper()
	if got := r.values(p); !slices.Equal(got, values) {
		r.t.Fatalf("partition %d has %.20q, want %.20q", p, got, values)
	}
}

func (r *journalRig) lost() *vfs.Mem { return r.mem.CrashClone(vfs.CrashOptions{}) }

func (r *journalRig) powerLoss(change ...func(*Options)) *journalRig {
	return openJournalRig(r.t, r.lost(), change...)
}

func (r *journalRig) journals() (names []string) {
	entries, err := r.mem.ReadDir("/data")
	r.must(err)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), logfile.JournalFile) {
			names = append(names, "/data/"+e.Name())
		}
	}
	return names
}

func (r *journalRig) syncs(do func()) int {
	const all = vfs.OpSync | vfs.OpSyncFS | vfs.OpSyncDir
	before := r.fs.Count(all)
	do()
	return r.fs.Count(all) - before
}

// cutToFirst truncates the first segment of partition 0 in place, as Kafka does.
func (r *journalRig) cutToFirst(disk vfs.FS) {
	f, err := disk.OpenFile(r.log(0).segments[0].file.Path(), os.O_RDWR, 0)
	r.must(err)
	r.must(errors.Join(f.Truncate(int64(len(batch(r.t, 1, record.BuilderOptions{}, "first")))), f.Close()))
}

func withoutSyncfs(o *Options) { o.FlushMethod = config.FlushFdatasync }

func TestJournalFlushesManyLogsAtOnce(t *testing.T) {
	r := newJournalRig(t, 20, withoutSyncfs)
	if n := r.syncs(func() { r.round("a", "b") }); n != 1 {
		t.Errorf("a round of 20 logs took %d syncs", n)
	}
	r.m.dirs[0].flushSoon(r.log(0))
	if n := r.syncs(func() { r.round() }); n != 0 {
		t.Errorf("a round without new records took %d syncs", n)
	}
	// The records must reach the segments, whatever the next start has configured.
	after := r.powerLoss(func(o *Options) { o.Durability, o.JournalBytes = config.PageCache, 0 }).powerLoss()
	for p := range 20 {
		after.want(p, "first", "a", "b")
	}
	r.must(r.m.Close(-1))
	if left := append(r.journals(), after.journals()...); len(left) > 0 {
		t.Errorf("a stop or a recovery left %v", left)
	}
}

func TestJournalIsMadeForLoadOnly(t *testing.T) {
	r := openJournalRig(t, vfs.NewMem(), func(o *Options) { o.JournalBytes = 4 * journalBytesPerRound })
	r.create(0)
	j := r.m.dirs[0].journal
	for i := 1; i <= 4; i++ {
		r.round("a")
		if (len(j.wake) == 1) != (i == 4) {
			t.Fatalf("after %d rounds %d requests for the file", i, len(j.wake))
		}
	}
	r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: logfile.JournalFile, Count: 1, Err: syscall.EINVAL}) // no direct I/O
	r.mem.SetCapacity(4 << 20)
	j.maintain()
	if info, err := r.mem.Stat(journalPath); err != nil || info.Size() > 4<<20/20 {
		t.Fatalf("the journal of a small disk: %v, %v", info, err)
	}
}

// Frames of all sizes go around the ring, with checkpoints in time and too late. The power
// fails before every I/O.
func TestJournalCrashesAroundTheRing(t *testing.T) {
	r := newJournalRig(t, 2)
	flushed := []string{"first"}
	r.cutPowerAlways(2, &flushed)
	j := r.journal()
	for i := range race.Less(90, 36) {
		value := fmt.Sprint(i, strings.Repeat("x", i*2311%race.Less(9000, 5000)))
		r.round(value)
		flushed = append(flushed, value)
		if i%30 < 15 {
			j.maintain()
		}
	}
	if j.end < 2*j.size {
		t.Errorf("only %d bytes passed a ring of %d", j.end, j.size)
	}
}

func TestJournalDoesNotUndoRemovals(t *testing.T) {
	for name, remove := range map[string]func(*journalRig){
		"truncation": func(r *journalRig) { r.must(r.log(0).TruncateTo(1)) },
		"full truncation": func(r *journalRig) {
			r.must(r.log(0).TruncateFullyAndStartAt(0))
			r.append(0, "first")
			r.must(r.log(0).Flush())
		},
		"a replica that returns": func(r *journalRig) { r.must(r.m.Delete("t", 0)); r.create(0) },
	} {
		for _, copiesOnWrite := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", copiesOnWrite), func(t *testing.T) {
				r := newJournalRig(t, 2)
				r.round("removed")
				if copiesOnWrite {
					r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: logfile.JournalFile, Err: syscall.ENOSPC})
				}
				remove(r)
				r.powerLoss().want(0, "first")
				r.round("another", "b")
				after := r.powerLoss()
				after.want(0, "first", "another", "b")
				after.want(1, "first", "removed", "another", "b")
			})
		}
	}
}

// Another program ignores the journal. It opens the dir after kill -9, and changes the log.
func TestJournalAfterAnotherProgram(t *testing.T) {
	for name, change := range map[string]func(*journalRig){
		"the same positions in a later epoch": func(r *journalRig) { r.epoch = 1; r.round("c") },
		"the same positions with later offsets": func(r *journalRig) {
			r.must(r.log(0).AppendAsFollower(batch(r.t, 1, record.BuilderOptions{BaseOffset: 9}, "c")))
		},
		"other positions": func(r *journalRig) { r.round("longer") },
		"another topic": func(r *journalRig) {
			r.must(vfs.WriteFileAtomic(r.mem, "/data/t-0/"+logfile.PartitionMetadataFile, logfile.EncodePartitionMetadata([16]byte{2}), 0o644))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newJournalRig(t, 1)
			r.round("a", "b", "b")
			r.m.abandon()
			r.cutToFirst(r.mem)
			var want []string
			back := openJournalRig(t, r.withoutJournal(r.mem, func(other *journalRig) {
				change(other)
				want = other.values(0)
			}))
			back.wantKept(" b}")
			back.want(0, want...)
			if writes := back.segmentWrites.Load(); writes > 1 { // recovery rewrites what may not be synced
				t.Errorf("%d writes to the segment", writes)
			}
		})
	}
}

// Kafka trusts the segments below the recovery point.
func TestRecoveryPointNeedsNoJournal(t *testing.T) {
	r := newJournalRig(t, 1)
	r.round("a")
	r.must(r.m.MoveRecoveryPoints())
	r.round("b")
	if point, err := r.log(0).MoveRecoveryPoint(); err != nil || point != 2 {
		t.Errorf("the recovery point is %d, want 2: %v", point, err)
	}
	r.withoutJournal(r.lost(), func(other *journalRig) { other.want(0, "first", "a") })
}

func TestJournalAndFailedSyncs(t *testing.T) {
	t.Run("of the journal", func(t *testing.T) {
		r := newJournalRig(t, 1)
		r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: logfile.JournalFile, Count: 1, Err: syscall.EIO})
		r.append(0, "a")
		r.m.dirs[0].flusher.round()
		if r.log(0).FlushedOffset() != 1 || r.m.AllOnline() {
			t.Errorf("flushed up to %d, online: %v", r.log(0).FlushedOffset(), r.m.AllOnline())
		}
	})
	t.Run("of a segment", func(t *testing.T) {
		r, value := newJournalRig(t, 1), strings.Repeat("x", 3*vfs.BlockSize)
		r.round(value)
		r.must(r.m.dirs[0].writeFlushed())
		r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: "*.log", Count: 1, Err: syscall.EIO})
		if r.m.MoveRecoveryPoints() == nil || r.m.Close(-1) == nil {
			t.Fatal("the failure was not reported")
		}
		r.powerLoss().want(0, "first", value)
		openJournalRig(t, r.mem).powerLoss().want(0, "first", value) // the lost pages were still cached
	})
}

func flipByte(t *testing.T, disk vfs.FS, name string, pos int64) {
	f, err := disk.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 1)
	_, err1 := f.ReadAt(b, pos)
	_, err2 := f.WriteAt([]byte{^b[0]}, pos)
	if err := errors.Join(err1, err2, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestJournalTakesNoChangedPages(t *testing.T) {
	r := newJournalRig(t, 1)
	r.append(0, "a")
	flipByte(t, r.mem, r.log(0).active().file.Path(), r.log(0).Size()-2)
	r.fs.Add(vfs.Rule{Op: vfs.OpSync, Path: "*.log", Err: syscall.EIO})
	r.m.dirs[0].flusher.round()
	if r.log(0).FlushedOffset() != 1 {
		t.Error("a batch counts as flushed whose page the kernel has lost")
	}
}

func TestDamagedJournal(t *testing.T) {
	r := newJournalRig(t, 2)
	r.round("a")
	r.round("b")
	r.must(r.m.dirs[0].writeFlushed())
	for name, c := range map[string]struct {
		damage    func(*vfs.Mem)
		kept      int
		damagedTo int64
	}{
		"its header":       {func(m *vfs.Mem) { flipByte(t, m, journalPath, 10) }, 1, 0},
		"its first frame":  {func(m *vfs.Mem) { flipByte(t, m, journalPath, logfile.JournalBlock+33) }, 1, 2},
		"its last frame":   {func(m *vfs.Mem) { flipByte(t, m, journalPath, 2*logfile.JournalBlock+33) }, 1, 3},
		"a folder is gone": {func(m *vfs.Mem) { r.must(m.RemoveAll("/data/t-1")) }, 1, 0},
	} {
		disk := r.lost()
		c.damage(disk)
		after, damagedTo := openJournalRig(t, disk), int64(0)
		for _, d := range after.log(0).Damaged() {
			damagedTo = d.To
		}
		if kept := after.journals(); len(kept) != c.kept || slices.Contains(kept, journalPath) || damagedTo != c.damagedTo {
			t.Errorf("%s: kept %v, damage up to offset %d", name, kept, damagedTo)
		}
	}
}

func TestInspectJournal(t *testing.T) {
	r := newJournalRig(t, 2)
	r.round("only here")
	if problems, err := inspect.Verify("/data", inspect.VerifyOptions{FS: r.mem}); err != nil || strings.Contains(fmt.Sprint(problems), journalPath) {
		t.Errorf("after kill -9: %v, %v", problems, err)
	}
	if problems, err := inspect.Verify("/data", inspect.VerifyOptions{FS: r.lost()}); err != nil || !strings.Contains(fmt.Sprint(problems), "2 partitions lack; start and stop Ottla") {
		t.Errorf("after a power loss: %v, %v", problems, err)
	}
	if out := r.dump(journalPath); strings.Count(out, "only here") != 2 {
		t.Errorf("the dump is\n%s", out)
	}
}

// Appends, truncations and checkpoints run beside the flusher, with too few open files.
func TestJournalBesideEverything(t *testing.T) {
	const logs = 10
	for _, files := range []int{0, 4} {
		r := newJournalRig(t, logs, func(o *Options) { o.manual, o.OpenFilesMax = false, files })
		var writers sync.WaitGroup
		for p := range logs {
			writers.Go(func() {
				l := r.log(p)
				for i := range 60 {
					r.append(p, fmt.Sprint(i))
					FlushFetched([]*Log{l})
					if l.FlushedOffset() != l.EndOffset() {
						t.Errorf("flushed %d of %d", l.FlushedOffset(), l.EndOffset())
					}
					if i%25 == p {
						r.must(errors.Join(l.TruncateTo(l.EndOffset()-1), r.m.MoveRecoveryPoints()))
					}
				}
			})
		}
		writers.Wait()
		after := r.powerLoss()
		for p := range logs {
			after.want(p, r.values(p)...)
		}
		r.must(r.m.Close(-1))
	}
}

// The journal has no names, so it cannot replace the sync of a new folder or segment.
func TestJournalLeavesNewFiles(t *testing.T) {
	r := newJournalRig(t, 1)
	r.round("a")
	_, err := r.m.Create(TopicPartition{Topic: "t", TopicID: [16]byte{1}, Partition: 1}, testConfig(), [16]byte{})
	r.must(err)
	r.log(0).active().sealed = true
	r.round("b")
	after := r.powerLoss()
	after.want(0, "first", "a", "b")
	after.want(1, "b")

	// As after Kafka's compaction: the first segment is shorter than its entry.
	disk := r.lost()
	r.cutToFirst(disk)
	removeInventory(t, disk)
	openJournalRig(t, disk, func(o *Options) { o.Default.Compact = true }).want(0, "first", "b")
}

func TestJournaledFilesCanBeClosed(t *testing.T) {
	r := newJournalRig(t, 3)
	r.round("a")
	r.m.dirs[0].flusher.all = true // as at the limit of open files
	r.round()
	r.m.env.files.CloseIdle()
	if r.m.env.files.OpenCount() > 0 {
		t.Errorf("%d files stay open", r.m.env.files.OpenCount())
	}
}

// Logs with entries keep their files open. At the limit a truncation must still search its indexes.
func TestTruncationAtTheLimitOfFiles(t *testing.T) {
	r := newJournalRig(t, 1, func(o *Options) { o.OpenFilesMax, o.OpenFilesLimit = 1, 2 })
	r.round(slices.Repeat([]string{"a"}, 30)...)
	r.must(errors.Join(r.m.MoveRecoveryPoints(), r.m.MoveRecoveryPoints())) // the index is now only in its file
	for _, name := range []string{"/a", "/b"} {
		_, err := r.m.env.files.File(name).Create()
		r.must(err)
	}
	if err := r.log(0).TruncateTo(20); err != nil || !r.m.AllOnline() {
		t.Errorf("%v; online: %v", err, r.m.AllOnline())
	}
}
