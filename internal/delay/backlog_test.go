package delay

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"ottla/internal/delay/header"
	"ottla/internal/record"
	"ottla/internal/testkit/race"
)

// disk makes files in memory, or in dir, and counts their I/O.
type disk struct {
	dir          string
	open         int
	calls, bytes int64
	full         bool
	last         *memFile
}

type memFile struct{ data []byte }

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	if n := copy(p, f.data[off:]); n < len(p) {
		return n, io.EOF
	}
	return len(p), nil
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	f.data = append(f.data[:off], p...)
	return len(p), nil
}

func (*memFile) Close() error { return nil }

type countedFile struct {
	File
	*disk
}

func (f countedFile) ReadAt(p []byte, off int64) (int, error) {
	f.calls, f.bytes = f.calls+1, f.bytes+int64(len(p))
	return f.File.ReadAt(p, off)
}

func (f countedFile) WriteAt(p []byte, off int64) (int, error) {
	if f.full {
		return 0, syscall.ENOSPC
	}
	f.calls, f.bytes = f.calls+1, f.bytes+int64(len(p))
	return f.File.WriteAt(p, off)
}

func (f countedFile) Close() error {
	f.open--
	return f.File.Close()
}

func (d *disk) create() (File, error) {
	d.open++
	if d.dir != "" {
		f, err := os.CreateTemp(d.dir, "")
		return countedFile{f, d}, err
	}
	d.last = new(memFile)
	return countedFile{d.last, d}, nil
}

// appended stands for the batch of each record.
var appended, _ = record.NewBuilder(record.BuilderOptions{TimestampType: record.LogAppendTime}).Build()

var codecs = record.NewCodecs()

// compressed is appended with a codec.
var compressed, _ = record.NewBuilder(record.BuilderOptions{TimestampType: record.LogAppendTime, Compression: record.LZ4, Codecs: codecs}).Build()

// batchOf returns the batch of a record of a history.
func batchOf(offset int64) record.Batch {
	if offset%7 == 0 {
		return compressed
	}
	return appended
}

func recordAt(offset, nowMs int64, headers ...any) record.Record {
	r := record.Record{Offset: offset, Timestamp: nowMs, Key: []byte("k"), Value: strconv.AppendInt(nil, offset, 10)}
	for pair := range slices.Chunk(headers, 2) {
		r.Headers = append(r.Headers, record.Header{Key: []byte(pair[0].(string)), Value: fmt.Append(nil, pair[1])})
	}
	return r
}

const epochMs = 1_800_000_000_000

// history runs a backlog beside a model that keeps everything in memory and forgets nothing.
type history struct {
	*testing.T
	rand             *rand.Rand
	disk             disk
	memory           int
	nowMs, defaultMs int64
	log              []record.Record
	start            int64
	backlog          *backlog
	// pending has the due time by offset. A default delay is not yet added to that of a negative one.
	pending map[int64]int64
	lastOf  map[string]int64
}

func (h *history) append(headers ...any) int64 {
	h.log = append(h.log, recordAt(int64(len(h.log)), h.nowMs, headers...))
	return int64(len(h.log) - 1)
}

func (h *history) produce() {
	var headers []any
	due, kind := -h.nowMs, h.rand.IntN(5)
	if kind < 3 {
		id := fmt.Sprint(h.rand.IntN(1 + h.rand.IntN(400)))
		if last, known := h.lastOf[id]; known {
			delete(h.pending, last)
		}
		if h.lastOf[id] = int64(len(h.log)); kind == 0 {
			h.append(header.Cancel, id)
			return
		}
		headers = []any{header.ID, id}
	}
	switch delay := h.rand.Int64N(1 + h.rand.Int64N(2000)); h.rand.IntN(3) {
	case 0:
		due, headers = h.nowMs+delay, append(headers, header.DelayMs, delay)
	case 1:
		due, headers = max(h.nowMs, h.nowMs+delay-100), append(headers, header.DeliverAt, h.nowMs+delay-100)
	}
	h.pending[h.append(headers...)] = due
}

func (h *history) dueOf(offset int64) int64 {
	if due := h.pending[offset]; due < 0 {
		return h.defaultMs - due
	}
	return h.pending[offset]
}

func (h *history) catchUp() {
	for h.backlog.seen < int64(len(h.log)) {
		h.disk.full = h.rand.IntN(20) == 0
		if err := h.backlog.apply(batchOf(h.backlog.seen), &h.log[h.backlog.seen], h.memory); err != nil && !errors.Is(err, syscall.ENOSPC) {
			h.Fatal(err)
		}
	}
}

// round delivers, and may fail before or after its commit.
func (h *history) round() (more bool) {
	h.catchUp()
	t, err := h.backlog.take(h.nowMs, h.defaultMs, h.rand.IntN(200), 0)
	if err != nil {
		h.Fatal(err)
	}
	more = t.next.due.Ms <= h.nowMs
	for offset := range h.pending {
		if !more && h.dueOf(offset) <= h.nowMs && !slices.ContainsFunc(t.entries, func(e entry) bool { return e.Offset == offset }) {
			h.Fatalf("offset %d is due, and not delivered", offset)
		}
	}
	commits := h.rand.IntN(5) > 0
	for _, e := range t.entries {
		if _, pending := h.pending[e.Offset]; !pending || h.dueOf(e.Offset) > h.nowMs || !slices.Equal(e.data, encode(&h.log[e.Offset])) {
			h.Fatalf("offset %d is delivered twice, early, changed or after its cancel", e.Offset)
		}
		if e.codec != batchOf(e.Offset).Compression() {
			h.Fatalf("offset %d has the codec %v", e.Offset, e.codec)
		}
		if commits {
			delete(h.pending, e.Offset)
		}
	}
	for h.nowMs -= h.rand.Int64N(2) * 50; h.rand.IntN(3) == 0; { // these may rank below the checkpoint
		h.produce()
	}
	if commits && len(t.entries) > 0 {
		h.append(header.Done, t.checkpoint)
	}
	if !commits || h.rand.IntN(5) == 0 {
		h.backlog.putBack(&t)
	}
	return more
}

func (h *history) step() {
	switch dice := h.rand.IntN(100); {
	case dice < 3 && len(h.log) > 0:
		offset := int64(len(h.log) - 1 - h.rand.IntN(min(50, len(h.log))))
		delete(h.pending, offset)
		h.append(header.Skip, header.Place{Offset: offset})
	case dice < 70:
		h.produce()
	case dice < 85:
		h.nowMs += h.rand.Int64N(120)
	case dice < 95:
		h.round()
	case dice < 97:
		h.start = max(h.start, h.backlog.oldest())
		h.backlog.ids.forget(h.backlog.oldest())
	case dice < 98:
		h.defaultMs = h.rand.Int64N(1000)
	case dice < 99 && h.rand.IntN(3) == 0:
		h.nowMs -= 1000
	case h.rand.IntN(3) == 0: // a new leader may have an earlier start
		h.backlog.close()
		h.backlog = newBacklog(max(0, h.start-h.rand.Int64N(50)), codecs, h.disk.create)
	}
}

// With the least memory each record is spilled by itself.
func TestBacklogEqualsAnUnboundedModel(t *testing.T) {
	for seed := range race.Less[uint64](40, 8) {
		h := &history{T: t, rand: rand.New(rand.NewPCG(seed, 0)), nowMs: epochMs, pending: map[int64]int64{}, lastOf: map[string]int64{}}
		h.memory, h.backlog = []int{0, 300, 3000, 1 << 20}[seed%4], newBacklog(0, codecs, h.disk.create)
		for range 1000 {
			h.step()
		}
		for rounds := 0; len(h.pending) > 0 || h.backlog.pending() > 0; rounds++ {
			if h.nowMs += 1000; rounds > 10000 {
				t.Fatalf("seed %d: %d records stay", seed, len(h.pending))
			}
			h.round()
		}
		if left := h.backlog.pendingBytes(); left != 0 {
			t.Fatalf("seed %d: %d bytes count as pending", seed, left)
		}
		h.backlog.close()
		if h.disk.open != 0 {
			t.Fatalf("seed %d: %d files stay open", seed, h.disk.open)
		}
	}
}

func TestDamagedTemporaryFilesAreNoticed(t *testing.T) {
	for _, headers := range [][]any{{header.DelayMs, 5}, {header.Cancel, "x"}} {
		for at, size := 0, 1; at < size; at++ {
			var d disk
			b := newBacklog(0, codecs, d.create)
			for offset, memory := range []int{1000, 0, 1000, 1000, 0} {
				r := recordAt(int64(offset), epochMs, headers...)
				switch offset {
				case 0:
					r = recordAt(0, epochMs, header.ID, "x")
				case 4:
					r = recordAt(4, epochMs)
				}
				if err := b.apply(appended, &r, memory); err != nil {
					t.Fatal(err)
				}
			}
			damaged := b.files.last
			if headers[0] == header.Cancel {
				damaged = b.ids.files.last
				at = max(at, int(damaged.size-b.ids.tables[len(b.ids.tables)-1].Size()))
			}
			data := damaged.File.(countedFile).File.(*memFile).data
			data[at], size = data[at]^1, len(data)
			if got, err := b.take(epochMs+5, 0, 1000, 0); !errors.Is(err, errSpill) {
				t.Fatalf("%v: byte %d is changed, and %d records are delivered: %v", headers, at, len(got.entries), err)
			}
		}
	}
}

func TestRecordsThatWereNotCheckedAreKept(t *testing.T) {
	created, _ := record.NewBuilder(record.BuilderOptions{}).Build()
	b := newBacklog(3, codecs, nil)
	for i, c := range []struct {
		batch record.Batch
		delay string
	}{{appended, "0"}, {created, "0"}, {appended, "1m"}, {appended, "0"}} {
		if err := b.apply(c.batch, new(recordAt(int64(3+i), epochMs, header.DelayMs, c.delay)), 1<<20); err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := b.take(epochMs, 0, 1000, 0); len(got.entries) != 2 || b.invalid != 2 || b.oldest() != 4 {
		t.Errorf("%d are delivered, %d are invalid, and the log is kept from %d", len(got.entries), b.invalid, b.oldest())
	}
}

// Release 0.4.0 has taken these times, which a producer can no longer send.
func TestStoredRecordsWithOddTimesAreDelivered(t *testing.T) {
	b := newBacklog(0, codecs, nil)
	for offset, at := range []string{"202701150800", "100000000000", "0001800000000000"} {
		if err := b.apply(appended, new(recordAt(int64(offset), epochMs, header.DeliverAt, at)), 1<<20); err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := b.take(epochMs, 0, 1000, 0); len(got.entries) != 3 {
		t.Errorf("%d are delivered: %s", len(got.entries), b.invalidReason)
	}
}

// work is what a backlog has needed.
type work struct{ calls, bytes, allocations, heap float64 }

// drain applies n records with ids that are due in a random order, and takes all.
func drain(tb testing.TB, n int64, memory int, d *disk) (w work) {
	live := func() (heap, allocations float64) {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc), float64(m.Mallocs)
	}
	heap, allocations := live()
	b, random := newBacklog(0, codecs, d.create), rand.New(rand.NewPCG(1, 2))
	defer b.close()
	r := recordAt(0, epochMs, header.DelayMs, 0, header.ID, 0)
	r.Value = make([]byte, 100)
	for r.Offset = 0; r.Offset < n; r.Offset++ {
		r.Headers[0].Value = strconv.AppendInt(r.Headers[0].Value[:0], random.Int64N(1e9), 10)
		r.Headers[1].Value = strconv.AppendInt(r.Headers[1].Value[:0], r.Offset, 10)
		if err := b.apply(appended, &r, memory); err != nil {
			tb.Fatal(err)
		}
	}
	full, _ := live()
	for left, last := n, int64(0); left > 0; {
		t, err := b.take(never-1, 0, memory/8, 0)
		if err != nil || len(t.entries) == 0 || t.entries[0].Ms < last {
			tb.Fatalf("%d records are left, and the next are missing or out of order: %v", left, err)
		}
		left, last = left-int64(len(t.entries)), t.entries[len(t.entries)-1].Ms
	}
	_, after := live()
	return work{float64(d.calls), float64(d.bytes), after - allocations, full - heap}
}

// The long form has ten million records, and the memory that a partition has by default.
func TestWorkGrowsWithTheBacklogAndMemoryDoesNot(t *testing.T) {
	race.Skip(t)
	n, memory := int64(100_000), 512<<10
	if os.Getenv("OTTLA_TEST") != "" {
		n, memory = 10_000_000, maxMemoryShare/2
	}
	small, large := drain(t, n/10, memory, &disk{dir: t.TempDir()}), drain(t, n, memory, &disk{dir: t.TempDir()})
	t.Logf("%d records: %.0f; %d records: %.0f", n/10, small, n, large)
	if ratio := max(large.calls/small.calls, large.bytes/small.bytes, large.allocations/small.allocations); ratio > 13 {
		t.Errorf("ten times the records need %.1f times the work", ratio)
	}
	if large.heap > 2*float64(memory)+2*float64(n) {
		t.Errorf("the backlog has %.0f bytes in memory, with a share of %d", large.heap, 2*memory)
	}
}

func BenchmarkBacklog(b *testing.B) {
	for _, n := range []int64{1e6, 1e7} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(drain(b, n, maxMemoryShare/2, &disk{dir: b.TempDir()}).heap, "heap-bytes")
			}
		})
	}
}
