package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/budgettest"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

const bufferReserve = 4 * vfs.BlockSize

// bufferRig is a journalRig whose buffer is on.
type bufferRig struct {
	*journalRig
	buffer *buffer
}

func withBuffer(pages int64) func(*Options) {
	return func(o *Options) {
		o.JournalBytes, o.ReserveBytes, o.BufferBytes = 1<<20, bufferReserve, pages*pageBytes
	}
}

func newBufferRig(t *testing.T, logs int, pages int64, change ...func(*Options)) bufferRig {
	j := newJournalRig(t, logs, append(change, withBuffer(pages))...)
	r := bufferRig{j, j.m.dirs[0].buffer}
	r.buffer.maintain()
	if !r.buffer.on.Load() {
		t.Fatal("the buffer is off")
	}
	r.segmentWrites.Store(0)
	return r
}

func (r bufferRig) tryAcksAll(p int, value string) error {
	_, err := r.log(p).AppendAsLeader(batch(r.t, 1, record.BuilderOptions{}, value), AppendOptions{AwaitsFlush: true})
	return err
}

// acksAll appends to a log and flushes, as a producer with acks=all does.
func (r bufferRig) acksAll(p int, value string) {
	r.t.Helper()
	r.must(r.tryAcksAll(p, value))
	r.round()
}

func (r bufferRig) wantPages(want int64) {
	r.t.Helper()
	if used, _ := r.m.Buffered(); used != want*pageBytes {
		r.t.Fatalf("the buffer has %d pages, want %d", used/pageBytes, want)
	}
}

// afterCrash starts on what a crash leaves. A kill keeps all unsynced blocks.
func (r bufferRig) afterCrash(keep float64) *journalRig {
	return openJournalRig(r.t, r.mem.CrashClone(vfs.CrashOptions{KeepProbability: keep}), withBuffer(r.buffer.maxPages))
}

func isMarked(t testing.TB, fsys vfs.FS) bool {
	meta, err := logfile.ReadMetaProperties(fsys, "/data")
	if err != nil {
		t.Fatal(err)
	}
	return meta.Incomplete
}

func TestBufferedFileReadsLikeAFile(t *testing.T) {
	rng, b := rand.New(rand.NewPCG(1, 1)), &buffer{maxPages: 12}
	h := must(bufferedFS{vfs.NewMem()}.OpenFile("/0.log", os.O_RDWR|os.O_CREATE, 0o644))(t)
	var want []byte
	for range 2000 {
		next := make([]byte, 1+rng.IntN(2*pageBytes)>>rng.IntN(8))
		if rng.IntN(4) == 0 {
			next = make([]byte, pageBytes-len(want)%pageBytes)
		}
		for i := range next {
			next[i] = byte(rng.Uint32())
		}
		switch n := rng.IntN(20); {
		case n == 0:
			want = want[:rng.IntN(len(want)+1)]
			if err := h.Truncate(int64(len(want))); err != nil {
				t.Fatal(err)
			}
		case n == 1 && len(want) > 0:
			at := max(len(want)-len(next), 0)
			must(h.WriteAt(next[:copy(want[at:], next)], int64(at)))(t)
		case n < 8 || !h.(*bufferedFile).hold(b, []record.Batch{next[:1], next[1:]}, int64(len(want)), int64(len(next))):
			must(h.WriteAt(next, int64(len(want))))(t)
			if n != 2 {
				b.keep(h, int64(len(want)), []record.Batch{next})
			}
			fallthrough
		default:
			want = append(want, next...)
		}
		off, got := max(len(want)-rng.IntN(6*pageBytes), 0), make([]byte, 1+rng.IntN(3*pageBytes))
		n, err := h.ReadAt(got, int64(off))
		if !bytes.Equal(got[:n], want[off:min(off+len(got), len(want))]) || errors.Is(err, io.EOF) != (n < len(got)) {
			t.Fatalf("%d bytes at %d of %d: got %d, %v", len(got), off, len(want), n, err)
		}
		if size := must(h.Size())(t); size != int64(len(want)) || b.pages.Load() != int64(len(h.(*bufferedFile).pages)) {
			t.Fatalf("the size is %d of %d, with %d pages", size, len(want), b.pages.Load())
		}
		if from, to := waitingIn(h); from < to != (b.files.Load() == 1) || b.files.Load() < 0 {
			t.Fatalf("the bytes from %d to %d wait, and %d files are counted", from, to, b.files.Load())
		}
	}
	if err := h.Close(); err != nil || b.pages.Load() != 0 {
		t.Errorf("%d pages after the close: %v", b.pages.Load(), err)
	}
}

func TestSmallAppendsReachTheirSegmentsAtTheCheckpoint(t *testing.T) {
	for _, method := range []config.FlushMethod{config.FlushFdatasync, config.FlushSyncfs} {
		r := newBufferRig(t, 3, 16, func(o *Options) { o.FlushMethod = method })
		reads := r.fs.Count(vfs.OpRead)
		for _, value := range []string{"a", "b"} {
			for p := range 3 {
				r.must(r.tryAcksAll(p, value))
			}
			r.round()
		}
		slice := must(r.log(0).Read(2, 3, 1000, true))(t)
		file, _ := slice.File()
		must(slice.ReadAt(make([]byte, slice.Len()), 0))(t)
		slice.Release()
		if writes, reads := r.segmentWrites.Load(), r.fs.Count(vfs.OpRead)-reads; writes+int64(reads) > 0 || file != nil {
			t.Fatalf("%d writes and %d reads of segments; sendfile gets %v", writes, reads, file)
		}
		r.want(0, "first", "a", "b")
		r.afterCrash(0).want(1, "first", "a", "b")

		r.must(r.m.dirs[0].journal.checkpoint())
		r.wantPages(0)
		if r.segmentWrites.Load() != 3 {
			t.Errorf("%d writes for three logs", r.segmentWrites.Load())
		}
		r.afterCrash(0).want(2, "first", "a", "b")
	}
}

func TestCopiesOfWrittenAppendsAreLimited(t *testing.T) {
	const pages, logs = 200, 4
	r, value := newBufferRig(t, logs, pages), strings.Repeat("x", 1000)
	fill := func(p int) int64 {
		for range 2 * keptBytes / len(value) {
			r.append(p, value)
		}
		used, _ := r.m.Buffered()
		return used
	}
	if used := fill(0); used < keptBytes || used > keptBytes+pageBytes {
		t.Errorf("one log keeps %d bytes", used)
	}
	if used := max(fill(1), fill(2), fill(3)); used > pages*pageBytes*copyEighths/8+pageBytes {
		t.Errorf("all logs keep %d bytes", used)
	}
	for p := range logs {
		r.must(r.log(p).Flush())
	}
	r.wantPages(0)
}

func TestKillLosesNothingThatIsAcknowledgedBeforeAFlush(t *testing.T) {
	cfg := must(config.Load(config.Sources{Set: []string{"node.id=1"}}))(t)
	pageCache := must(cfg.Topic(map[string]string{config.TopicDurability: "page-cache"}))(t)
	for name, acknowledge := range map[string]func(bufferRig){
		"acks=1": func(r bufferRig) { r.must(r.tryAcksAll(0, "a")); r.append(0, "b") },
		"page-cache": func(r bufferRig) {
			r.log(0).UpdateConfig(pageCache)
			r.must(errors.Join(r.tryAcksAll(0, "a"), r.tryAcksAll(0, "b")))
		},
		"a change to page-cache": func(r bufferRig) {
			r.must(errors.Join(r.tryAcksAll(0, "a"), r.tryAcksAll(0, "b")))
			r.log(0).UpdateConfig(pageCache)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBufferRig(t, 1, 16)
			acknowledge(r)
			r.afterCrash(1).want(0, "first", "a", "b")
		})
	}
}

func TestKafkaRefusesTheFolderWhileTheBufferIsOn(t *testing.T) {
	for name, turnOff := range map[string]func(bufferRig){
		"a stop":      func(r bufferRig) { r.must(r.m.Close(-1)) },
		"an idle dir": func(r bufferRig) { r.m.checkJournals(); r.m.checkJournals(); r.buffer.maintain() },
	} {
		t.Run(name, func(t *testing.T) {
			r := newBufferRig(t, 1, 16)
			r.acksAll(0, "a")
			killed := r.mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
			if !isMarked(t, killed) {
				t.Error("no mark after a kill")
			}
			openJournalRig(t, killed).want(0, "first", "a")
			if isMarked(t, killed) {
				t.Error("the mark outlasts the replay")
			}
			turnOff(r)
			reserve := must(r.mem.Stat("/data/" + logfile.ReserveFile))(t)
			r.wantPages(0)
			if isMarked(t, r.mem) == r.m.closed || r.segmentWrites.Load() != 1 || reserve.Size() != bufferReserve {
				t.Errorf("marked %t, %d writes, a reserve of %d bytes", isMarked(t, r.mem), r.segmentWrites.Load(), reserve.Size())
			}
		})
	}
}

func TestKafkaRefusesTheFolderAfterAPowerLossWithAJournal(t *testing.T) {
	r := newJournalRig(t, 3)
	r.round("a")
	disk := r.mem.CrashClone(vfs.CrashOptions{})
	if !isMarked(t, disk) {
		t.Error("Kafka would run without the records of the journal")
	}
	r.must(openJournalRig(t, disk).m.Close(-1))
	if isMarked(t, disk) {
		t.Error("the mark outlasts a start and a stop")
	}
}

func TestBufferNeedsOnlyOneLogAndAReserve(t *testing.T) {
	for want, change := range map[bool]func(*Options){
		true:  withBuffer(1024),
		false: func(o *Options) { withBuffer(16)(o); o.ReserveBytes = 0 },
	} {
		r := newJournalRig(t, 1, change)
		r.round("a")
		b := r.m.dirs[0].buffer
		b.maintain()
		if b.on.Load() != want {
			t.Errorf("it is on: %t", !want)
		}
	}
}

func TestFullBufferWritesTheLargestLogsFirst(t *testing.T) {
	r := newBufferRig(t, 5, 16)
	for p, pages := range []int{1, 6, 2, 5} {
		r.acksAll(p, strings.Repeat("x", pages*pageBytes-500))
	}
	r.wantPages(14)
	source := func(u *budgets.Uses) { u[budgets.WriteBuffer].Used, u[budgets.WriteBuffer].Limit = r.m.Buffered() }
	budgettest.Want(t, budgettest.Monitor(source), budgets.WriteBuffer, health.StateOK, "")
	r.acksAll(4, strings.Repeat("x", 3*pageBytes))
	r.wantPages(14)
	if r.segmentWrites.Load() != 1 {
		t.Errorf("%d writes for a record without room", r.segmentWrites.Load())
	}
	r.buffer.maintain()
	r.wantPages(8)
	if r.segmentWrites.Load() != 2 {
		t.Errorf("%d writes", r.segmentWrites.Load())
	}
}

func TestLargeAppendGoesToItsSegment(t *testing.T) {
	r := newBufferRig(t, 1, 64)
	r.acksAll(0, strings.Repeat("x", maxEntryBytes))
	r.wantPages(0)
}

// fillDisk takes all free space, as another program might.
func (r bufferRig) fillDisk() {
	u := must(r.mem.Usage("/data"))(r.t)
	r.mem.SetCapacity(int64(u.Total - u.Free))
}

func TestFullBufferFitsOnAFullDisk(t *testing.T) {
	value := strings.Repeat("x", 7*pageBytes+1000)
	for name, next := range map[string]func(bufferRig) *journalRig{
		"a checkpoint": func(r bufferRig) *journalRig { r.must(r.m.dirs[0].journal.checkpoint()); return r.journalRig },
		"a stop":       func(r bufferRig) *journalRig { r.must(r.m.Close(-1)); return r.afterCrash(0) },
		"a kill":       func(r bufferRig) *journalRig { return r.afterCrash(1) },
		"a power loss": func(r bufferRig) *journalRig { return r.afterCrash(0) },
		"more records": func(r bufferRig) *journalRig {
			for range 3 {
				if err := r.tryAcksAll(8, value); !IsNoSpace(err) {
					r.t.Fatalf("a record has taken the space of the buffer: %v", err)
				}
			}
			r.buffer.maintain()
			r.wantPages(0)
			return r.journalRig
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBufferRig(t, 9, 64)
			for p := range 8 {
				r.acksAll(p, value)
			}
			r.wantPages(64)
			r.fillDisk()
			after := next(r)
			for p := range 8 {
				after.want(p, "first", value)
			}
			if !after.m.AllOnline() {
				t.Error("the dir is offline")
			}
		})
	}
}

// The error may be that of a disk, or of a program that has taken the released reserve.
func TestJournalKeepsWhatTheBufferCannotWrite(t *testing.T) {
	for _, failure := range []error{syscall.EIO, syscall.ENOSPC} {
		r := newBufferRig(t, 1, 16)
		r.acksAll(0, "a")
		r.fs.Add(vfs.Rule{Op: vfs.OpWrite, Path: "*.log", Err: failure, Short: 13})
		if err := r.m.Close(-1); !errors.Is(err, failure) || !isMarked(t, r.mem) {
			t.Errorf("%v: the stop returns %v, and the mark is %t", failure, err, isMarked(t, r.mem))
		}
		r.afterCrash(1).want(0, "first", "a")
	}
}

// With the goroutines of a Manager: appends, reads, rounds and all that writes the buffer run at once.
func TestBufferUnderLoad(t *testing.T) {
	const logs = 6
	j := newJournalRig(t, logs, withBuffer(12), func(o *Options) { o.manual = false })
	r := bufferRig{j, j.m.dirs[0].buffer}
	r.buffer.on.Store(true)
	want := []string{"first"}
	for i := range race.Less(600, 200) {
		want = append(want, fmt.Sprint(i, strings.Repeat("x", i*37%3000)))
	}
	var running sync.WaitGroup
	for p := range logs {
		running.Go(func() {
			for i, value := range want[1:] {
				err := r.tryAcksAll(p, value)
				for _, failed := range r.log(p).Batches(max(int64(i)-3, 0), int64(i)+2) { // it checks each CRC
					err = errors.Join(err, failed)
				}
				if err != nil {
					t.Error(err)
				}
			}
			FlushFetched([]*Log{r.log(p)})
		})
	}
	running.Wait()
	for _, after := range []*journalRig{r.afterCrash(0), j} {
		for p := range logs {
			if !slices.Equal(after.values(p), want) {
				t.Errorf("partition %d differs", p)
			}
		}
	}
	r.must(r.m.Close(-1))
	r.wantPages(0)
}
