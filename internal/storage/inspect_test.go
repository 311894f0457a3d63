package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

// These tests need both a Log and package inspect.

// dumped is what Dump prints of a file, one line each.
func dumped(fsys vfs.FS, codecs *record.Codecs, name string) (lines []string, err error) {
	err = inspect.Dump(name, inspect.DumpOptions{FS: fsys, Codecs: codecs, Records: true, Data: true}, func(line inspect.DumpLine) error {
		lines = append(lines, fmt.Sprint(line.Kind, line.Fields))
		return nil
	})
	return lines, err
}

func secondBase(t testing.TB, mem *vfs.Mem, folder string) int64 {
	return must(logfile.ListFolder(mem, folder))(t).Bases[1]
}

// sound is a cleanly stopped dir with transactions, epochs, several segments
// and full indexes.
func sound(t *testing.T) *oneLog {
	o := newLogTest(t, func(o *Options) { o.Default.SegmentBytes, o.Default.IndexIntervalBytes = 1500, 200 })
	for i := range 40 {
		o.AssignEpoch(int32(i/15), o.EndOffset())
		p := record.BuilderOptions{Transactional: true, Producer: &record.ProducerInfo{ID: 1, BaseSequence: int32(i)}}
		b := record.NewBuilder(p)
		b.Append(startMs+int64(i), []byte("k"), []byte("value"))
		if _, err := o.AppendAsLeader(must(b.Build())(t), AppendOptions{LeaderEpoch: int32(i / 15)}); err != nil {
			t.Fatal(err)
		}
		if i%4 == 3 {
			if err := o.mark(1, 0, i%8 == 3, 1); err != nil {
				t.Fatal(err)
			}
		}
	}
	o.SetHighWatermark(o.EndOffset())
	if err := o.IncrementStartOffset(2); err != nil {
		t.Fatal(err)
	}
	o.close()
	return o
}

// TestVerifyOfManyBatches: an entry of the offset index that an older Kafka made
// for an append of several batches is in order, and a reader that it leads gets
// what is asked for.
func TestVerifyOfManyBatches(t *testing.T) {
	o := sound(t)
	base := o.bases()[1]
	o.edit(logfile.SegmentName(base, logfile.OffsetIndexSuffix), func(b []byte) []byte {
		for at := 0; at+12 < len(b); at += logfile.OffsetEntryLen {
			next := binary.BigEndian.Uint32(b[at+8:])
			if first := binary.BigEndian.Uint32(b[at:]); next <= first+1 {
				t.Fatal("nothing is between two entries")
			}
			binary.BigEndian.PutUint32(b[at:], next-1)
		}
		return b
	})
	verifyClean(t, o.mem)
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	for offset := base; offset < o.EndOffset(); offset++ {
		for b, err := range o.Batches(offset, offset+1) {
			if err != nil || b.BaseOffset() != offset {
				t.Fatal(offset, b, err)
			}
		}
	}
	o.close()
}

// TestVerifyOfRunningNode: without a clean stop, what recovery puts right is no
// problem: a torn tail, an index that is behind or padded with zeros.
func TestVerifyOfRunningNode(t *testing.T) {
	o, _ := damaged(t)
	o.down(false)
	o.edit(logfile.SegmentName(51, logfile.LogSuffix), func(b []byte) []byte { return b[:len(b)-5] })
	o.edit(logfile.SegmentName(51, logfile.OffsetIndexSuffix), func(b []byte) []byte { return append(b, make([]byte, 800)...) })
	o.edit(logfile.SegmentName(51, logfile.TimeIndexSuffix), func(b []byte) []byte { return append(b, make([]byte, 1200)...) })
	verifyClean(t, o.mem)
	problems, err := inspect.Verify(folderPath, inspect.VerifyOptions{FS: o.mem, Codecs: o.o.Codecs, Headers: true})
	if err != nil || len(problems) > 0 {
		t.Fatal(problems, err)
	}
}

// TestDumpReadsEverything: every file that storage writes has a form for
// people.
func TestDumpReadsEverything(t *testing.T) {
	mem, o := full(t, true)
	for _, name := range []string{logfile.FlushedFile, logfile.RecentFlushedFile} { // a clean stop has removed them
		if err := writeFile(mem, "/data/"+name, logfile.EncodeOffsets([]logfile.OffsetLine{{PartitionKey: logfile.PointsKey, Offset: 7}})); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range dirFiles(t, mem) {
		lines, err := dumped(mem, o.Codecs, name)
		if err != nil || len(lines) == 0 && !strings.HasSuffix(name, logfile.SnapshotSuffix) {
			t.Errorf("%s: %d lines, %v", name, len(lines), err)
		}
	}
	name := "/data/u-3/" + logfile.SegmentName(secondBase(t, mem, "/data/u-3"), logfile.LogSuffix)
	lines, err := dumped(mem, o.Codecs, name)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Join(lines, "\n")
	for _, want := range []string{"{compresscodec zstd}", "{compresscodec gzip}", "{isvalid true}", "{header h [1]}"} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is not in\n%s", want, text)
		}
	}
}

// TestDecompressionBombs: a batch that would decompress to more than the cap is
// refused by a leader, by Verify and by Dump, and named.
func TestDecompressionBombs(t *testing.T) {
	race.Skip(t)
	codecs := record.NewCodecs()
	for _, codec := range []record.Compression{record.Zstd} { // the others: package record
		b := record.NewBuilder(record.BuilderOptions{Compression: codec, Codecs: codecs})
		b.Append(startMs, nil, make([]byte, record.MaxDecompressedBytes))
		bomb := must(b.Build())(t)
		o := newLogTest(t, func(o *Options) {
			o.Codecs, o.Default.MaxMessageBytes, o.Default.SegmentBytes = codecs, 64<<20, 1<<30
		})
		var invalid *record.InvalidError
		if _, err := o.AppendAsLeader(bytes.Clone(bomb), AppendOptions{}); !errors.As(err, &invalid) || !strings.Contains(err.Error(), record.ErrTooLarge.Error()) {
			t.Errorf("%s: %v", codec, err)
		}
		// Another replica's leader took it, as Kafka would.
		if err := o.AppendAsFollower(bomb); err != nil {
			t.Fatal(err)
		}
		if err := o.m.Close(-1); err != nil {
			t.Fatal(err)
		}
		problems, err := inspect.Verify("/data", inspect.VerifyOptions{FS: o.mem, Codecs: codecs})
		if err != nil || len(problems) != 1 || !strings.Contains(problems[0].Message, record.ErrTooLarge.Error()) {
			t.Errorf("%s: %v, %v", codec, problems, err)
		}
		if _, err := dumped(o.mem, codecs, folderPath+"/"+logfile.SegmentName(0, logfile.LogSuffix)); !isCorrupt(err) || !strings.Contains(err.Error(), record.ErrTooLarge.Error()) {
			t.Errorf("%s: %v", codec, err)
		}
	}
}
