package storage

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

// readAll reads from an offset to the end as a consumer does, in fetches of at
// most maxBytes, and returns the batches and the error that ended it.
func (o *oneLog) readAll(from int64, maxBytes int) (list []record.Batch, err error) {
	o.t.Helper()
	for from < o.EndOffset() {
		s, err := o.Read(from, o.EndOffset(), maxBytes, true)
		if err != nil {
			return list, err
		}
		buf := make([]byte, s.Len())
		if n, err := s.ReadAt(buf, 0); n < len(buf) {
			o.t.Fatal(n, err)
		}
		s.Release()
		for before := from; ; {
			b, rest, err := record.Next(buf)
			if err != nil && from == before {
				return list, fmt.Errorf("a read at %d of a log up to %d gave %d bytes and no batch", from, o.EndOffset(), len(buf))
			}
			if err != nil {
				break
			}
			if b.LastOffset() >= from {
				list = append(list, b)
				from = b.NextOffset()
			}
			buf = rest
		}
	}
	return list, nil
}

// TestDamageIsNotServed: whatever becomes of a batch after it was written, a
// new process does not serve it: the read that begins with it fails and names
// the place, what lies before and behind is served, and the log tells it once.
func TestDamageIsNotServed(t *testing.T) {
	const at = 20 // the batch at fault, in the middle of the second segment
	for _, c := range []struct {
		name   string
		change func(record.Batch)
	}{
		{"a bit of a record", func(b record.Batch) { b[70] ^= 1 }},
		{"a bit of the CRC", func(b record.Batch) { b[17] ^= 128 }},
		{"a base offset too high", func(b record.Batch) { b.SetBaseOffset(at + 2) }},
		{"a base offset too high for the segment", func(b record.Batch) { b.SetBaseOffset(at | 1<<40) }},
		{"a base offset too low", func(b record.Batch) { b.SetBaseOffset(at - 4) }},
		{"a leader epoch too high", func(b record.Batch) { b.SetLeaderEpoch(9) }},
		{"a leader epoch too low", func(b record.Batch) { b.SetLeaderEpoch(-2) }},
		{"a last offset delta", func(b record.Batch) { b[26] = 7 }},
		{"a shorter length", func(b record.Batch) { b[11]-- }},
		{"a longer length", func(b record.Batch) { b[11]++ }},
		{"a length beyond the file", func(b record.Batch) { b[9] = 127 }},
		{"another magic", func(b record.Batch) { b[16] = 1 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			o, batches := damaged(t)
			o.down(true)
			size := len(batches[0])
			o.edit(logfile.SegmentName(17, logfile.LogSuffix), func(b []byte) []byte { c.change(b[(at-17)*size:][:size]); return b })
			var log bytes.Buffer
			o.o.Log = slog.New(slog.NewTextHandler(&log, nil))
			if err := o.up(); err != nil {
				t.Fatal(err)
			}
			defer o.m.abandon()
			for range 2 {
				o.servesAllBut(batches, at)
			}
			lines := strings.Count(log.String(), "level=ERROR")
			for _, part := range []string{logfile.SegmentName(17, logfile.LogSuffix), "segment=17", fmt.Sprint("offset=", at), fmt.Sprint("position=", (at-17)*size)} {
				if !strings.Contains(log.String(), part) {
					t.Errorf("the log does not say %s:\n%s", part, log.String())
				}
			}
			if lines != 1 {
				t.Errorf("%d lines:\n%s", lines, log.String())
			}
		})
	}
}

// servesAllBut reads in every way: what is served are the batches as they were,
// and never the bad one.
func (o *oneLog) servesAllBut(batches []record.Batch, bad int64) {
	o.t.Helper()
	for _, maxBytes := range []int{1, 200, 1 << 20} {
		list, err := o.readAll(0, maxBytes)
		var corrupt *logfile.CorruptError
		if !errors.As(err, &corrupt) || corrupt.Segment != 17 || !strings.HasSuffix(corrupt.File, logfile.SegmentName(17, logfile.LogSuffix)) {
			o.t.Fatalf("after %d batches: %v", len(list), err)
		}
		sameBatches(o.t, list, batches[:bad])
		if list, err = o.readAll(bad+1, maxBytes); err != nil {
			o.t.Fatal(err)
		}
		sameBatches(o.t, list, batches[bad+1:])
		if list, err := o.readAll(bad, maxBytes); !isCorrupt(err) || len(list) > 0 {
			o.t.Fatalf("from %d: %v, %v", bad, list, err)
		}
	}
}

func sameBatches(t testing.TB, got, want []record.Batch) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || !bytes.Equal(got[i], want[i]) {
			t.Fatalf("batch %d of %d differs from %d", i, len(got), len(want))
		}
	}
}

// TestIndexDamageIsHarmless: an offset index that leads astray costs time, and
// nothing else.
func TestIndexDamageIsHarmless(t *testing.T) {
	race.Skip(t)
	o, batches := damaged(t)
	o.down(true)
	size := int(must(o.mem.Stat(folderPath + "/" + logfile.SegmentName(17, logfile.OffsetIndexSuffix)))(t).Size())
	if size < 4*logfile.OffsetEntryLen {
		t.Fatal(size)
	}
	for at := range size * 8 {
		mem := o.mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
		flipBit(t, mem, folderPath+"/"+logfile.SegmentName(17, logfile.OffsetIndexSuffix), int64(at/8), at%8)
		broken := &oneLog{t: t, mem: mem, o: o.o}
		broken.o.FS = mem
		if err := broken.up(); err != nil {
			t.Fatal(err)
		}
		for from := int64(17); from < 34; from++ {
			list, err := broken.readAll(from, 1)
			if err != nil {
				t.Fatalf("bit %d, from %d: %v", at, from, err)
			}
			sameBatches(t, list, batches[from:])
		}
		broken.m.abandon()
	}
}

func flipBit(t testing.TB, fsys vfs.FS, name string, pos int64, bit int) {
	t.Helper()
	f := must(fsys.OpenFile(name, 2, 0))(t)
	defer f.Close()
	b := []byte{0}
	if _, err := f.ReadAt(b, pos); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1 << bit
	if _, err := f.WriteAt(b, pos); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
}

// TestEachByteIsCheckedOnce: a reader that goes through old segments lets each
// byte be checked once, whatever the size of its fetches; a second reader none.
func TestEachByteIsCheckedOnce(t *testing.T) {
	o, batches := damaged(t)
	o.down(true)
	var bytesRead int64
	o.o.FS = &countingFS{o.mem, &bytesRead}
	o.o.scanBytes = 1 << 20
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	defer o.m.abandon()
	read := func() int64 {
		before := bytesRead
		list, err := o.readAll(0, 4*len(batches[0])+7)
		if err != nil {
			t.Fatal(err)
		}
		sameBatches(t, list, batches)
		return bytesRead - before
	}
	first, second, third := read(), read(), read()
	if second != third {
		t.Errorf("the second time %d bytes, the third %d", second, third)
	}
	foreign := int64(0)
	for _, s := range o.segments {
		foreign += s.foreign
		if s.foreign > 0 && (len(s.checks.spans) != 1 || s.checks.spans[0] != logfile.Span{From: 0, To: s.foreign}) {
			t.Errorf("segment %d: %v of %d bytes were checked", s.base, s.checks.spans, s.foreign)
		}
	}
	if first <= second || foreign < o.Size()/2 {
		t.Errorf("%d bytes read at first, %d then; %d foreign", first, second, foreign)
	}
}

// TestOwnBytesAreNotChecked: what was checked on append goes out as it lies on
// the disk; a recovery's scan counts as a check.
func TestOwnBytesAreNotChecked(t *testing.T) {
	o, batches := damaged(t)
	defer o.m.abandon()
	for _, s := range o.segments {
		if s.foreign != 0 || s.checks != nil {
			t.Fatalf("segment %d: %d foreign bytes", s.base, s.foreign)
		}
	}
	flipBit(t, o.mem, folderPath+"/"+logfile.SegmentName(17, logfile.LogSuffix), int64(3*len(batches[0])+70), 1)
	if list, err := o.readAll(0, 1<<20); err != nil || len(list) != len(batches) {
		t.Fatal(len(list), err)
	}
	// But once something else finds the damage it is not served any more.
	for _, err := range o.Batches(0, 60) {
		if err != nil {
			o.servesAllBut(batches, 20)
			return
		}
	}
	t.Fatal("Batches did not find it")
}

// TestCheckErrors: a read that fails is no damage, and is tried again.
func TestCheckErrors(t *testing.T) {
	o, batches := damaged(t)
	o.down(true)
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	defer o.m.abandon()
	o.fs.Add(vfs.Rule{Op: vfs.OpRead, Count: 1, Skip: 0, Err: syscall.EIO})
	if _, err := o.Read(0, 60, 1<<20, true); !errors.Is(err, ErrStorage) || isCorrupt(err) {
		t.Fatal(err)
	}
	o.fs.Clear()
	list, err := o.readAll(0, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	sameBatches(t, list, batches)
}

// TestTruncationForgetsChecks: what is written in the place of damage is served.
func TestTruncationForgetsChecks(t *testing.T) {
	o, batches := damaged(t)
	o.down(true)
	o.edit(logfile.SegmentName(17, logfile.LogSuffix), func(b []byte) []byte { b[3*len(batches[0])+70] ^= 1; return b })
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	o.servesAllBut(batches, 20)
	if err := o.TruncateTo(19); err != nil {
		t.Fatal(err)
	}
	if s := o.segments[floor(o.segments, 18)]; s.foreign != s.size || len(o.Damaged()) > 0 || s.checks.spans[len(s.checks.spans)-1].To > s.size {
		t.Fatalf("%d of %d bytes foreign, %v", s.foreign, s.size, s.checks)
	}
	for _, b := range batches[19:] {
		if err := o.AppendAsFollower(b); err != nil {
			t.Fatal(err)
		}
	}
	list, err := o.readAll(0, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	sameBatches(t, list, batches)
	o.close()
}

// TestStaleCheck: what a check saw before a truncation is not held against
// what is written after it.
func TestStaleCheck(t *testing.T) {
	o, _ := damaged(t)
	defer o.m.abandon()
	s := o.segments[1]
	flipBit(t, o.mem, s.file.Path(), 70, 1)
	err := o.noteCorrupt(s, o.corruptAt(s, 17, 0, "test"), o.generation-1)
	if _, damaged := o.FirstDamage(); !errors.Is(err, errAgain) || damaged {
		t.Fatal(err, o.Damaged())
	}
}

// A check must end although its span is not recorded: because the log is truncated
// meanwhile, or because it is the shortest of too many. Otherwise it reads for ever.
func TestUnrecordedCheckEnds(t *testing.T) {
	for name, disturb := range map[string]func(o *oneLog){
		"truncation": func(o *oneLog) {
			o.fs.Add(vfs.Rule{Op: vfs.OpRead, Path: logfile.SegmentName(17, logfile.LogSuffix), Count: 1, Hook: func(vfs.Event) {
				if err := o.TruncateTo(55); err != nil {
					t.Error(err)
				}
			}})
		},
		"many spans": func(o *oneLog) {
			for i := range int64(maxSpans) {
				o.segments[1].noted().add(logfile.Span{From: 1000 * (2*i + 1), To: 1000 * (2*i + 2)})
			}
		},
	} {
		o, batches := damaged(t)
		o.down(true)
		if err := o.up(); err != nil {
			t.Fatal(err)
		}
		disturb(o)
		o.fs.Add(vfs.Rule{Op: vfs.OpRead, Path: logfile.SegmentName(17, logfile.LogSuffix), Skip: 100, Err: syscall.EIO})
		slice, err := o.Read(17, 18, 1, true)
		if err != nil || slice.Len() != len(batches[17]) {
			t.Errorf("%s: %d bytes, %v", name, slice.Len(), err)
		}
		slice.Release()
		o.down(false)
	}
}

// TestChecks compares the spans with a plain set of bytes.
func TestChecks(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var c checks
		var set [200]bool
		for range 30 {
			from := rng.Int64N(200)
			to := from + rng.Int64N(min(40, 200-from)+1)
			if rng.IntN(8) == 0 {
				c.cut(from)
				clear(set[from:])
			} else {
				c.add(logfile.Span{From: from, To: to})
				for i := from; i < to; i++ {
					set[i] = true
				}
			}
			for i := range c.spans {
				if s := c.spans[i]; s.From >= s.To || i > 0 && s.From <= c.spans[i-1].To {
					t.Fatal(c.spans)
				}
			}
			low, high := rng.Int64N(100), 100+rng.Int64N(100)
			want := logfile.Span{From: high, To: high}
			for i := low; i < high; i++ {
				if !set[i] {
					want.From = i
					for want.To = i; want.To < high && !set[want.To]; want.To++ {
						continue
					}
					break
				}
			}
			if got := c.gap(low, high); got != want && (got.From < got.To || want.From < want.To) {
				t.Fatalf("%v in %v: gap %v, want %v", logfile.Span{From: low, To: high}, c.spans, got, want)
			}
		}
	}
}

// TestChecksAreBounded: readers at many places do not make an endless list.
func TestChecksAreBounded(t *testing.T) {
	var c checks
	for i := range int64(1000) {
		c.add(logfile.Span{From: i * 10, To: i*10 + 1 + i%7})
	}
	if len(c.spans) != maxSpans {
		t.Fatal(len(c.spans))
	}
	for _, s := range c.spans {
		if s.To-s.From < 6 {
			t.Fatalf("a short span was kept: %v", c.spans)
		}
	}
}

// TestFolderOfAnotherTopic: the folder of a topic that was deleted and created
// again is not opened as the new one (P14).
func TestFolderOfAnotherTopic(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	open := func(id byte) error {
		l, err := OpenLog(LogOptions{FS: mem, Path: "/x/t-0", TP: TopicPartition{Topic: "t", TopicID: [16]byte{id}}, Config: testConfig(), Now: o.Now, Log: o.Log, Codecs: o.Codecs})
		if err != nil {
			return err
		}
		return l.Close()
	}
	if err := open(1); err != nil {
		t.Fatal(err)
	}
	if err := open(2); !errors.Is(err, ErrTopicID) {
		t.Error(err)
	}
	if err := open(1); err != nil {
		t.Error(err)
	}
}
