package storage

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"path/filepath"
	"slices"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/inspect"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// FuzzSegment opens whatever bytes as the only segment of a partition, without
// a recovery point. What is left must be a log of whole batches that are a
// prefix of the bytes, stay so at the next start, and satisfy Verify.
func FuzzSegment(f *testing.F) {
	good := batch(f, 3, record.BuilderOptions{Producer: &record.ProducerInfo{ID: 1}}, "value")
	second := bytes.Clone(good)
	record.Batch(second).SetBaseOffset(3)
	end, err := record.EndTxnBatch(record.BuilderOptions{BaseOffset: 6, Producer: &record.ProducerInfo{ID: 1, BaseSequence: -1}}, startMs, record.EndTxnMarker{})
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte{}, false)
	f.Add(good, true)
	f.Add(slices.Concat(good, second, []byte(end)), true)
	f.Add(slices.Concat(good, second[:40]), false)
	f.Add(slices.Concat(good, good), false)
	f.Add(make([]byte, 200), true)
	codecs := record.NewCodecs()
	f.Fuzz(func(t *testing.T, data []byte, fix bool) {
		if fix {
			fixCRCs(data)
		}
		mem := vfs.NewMem()
		o := testOptions(mem)
		o.Codecs, o.scanBytes = codecs, 8<<10
		if err := mem.MkdirAll("/data/t-0", 0o755); err != nil {
			t.Fatal(err)
		}
		id := logfile.EncodePartitionMetadata([16]byte{1})
		if err := errors.Join(writeFile(mem, "/data/t-0/"+logfile.PartitionMetadataFile, id), writeFile(mem, "/data/t-0/00000000000000000000.log", data)); err != nil {
			t.Fatal(err)
		}
		m, err := OpenManager(context.Background(), o)
		if err != nil {
			t.Fatal(err)
		}
		l := m.Log("t", 0)
		if l == nil {
			t.Fatal(m.Broken())
		}
		size, end := l.Size(), l.EndOffset()
		var read []byte
		for b, err := range l.Batches(0, end) {
			if err != nil {
				t.Fatal(err)
			}
			read = append(read, b...)
		}
		if !bytes.Equal(read, data[:size]) {
			t.Fatalf("%d bytes are left, %d are read", size, len(read))
		}
		// Control records that make no sense are not for storage to judge, so
		// neither does it fail on them, live or later.
		if _, _, err := l.OffsetForTimestamp(startMs); err != nil && !isCorrupt(err) {
			t.Fatal(err)
		}
		if err := m.Close(-1); err != nil {
			t.Fatal(err)
		}
		problems, err := inspect.Verify("/data", inspect.VerifyOptions{FS: mem, Codecs: codecs, Headers: true})
		if err != nil || len(problems) > 0 {
			t.Fatal(problems, err)
		}
		if m, err = OpenManager(context.Background(), o); err != nil {
			t.Fatal(err)
		}
		if l = m.Log("t", 0); l.Size() != size || l.EndOffset() != end {
			t.Fatal("another start finds another log")
		}
		m.abandon()
	})
}

// fixCRCs gives each batch the CRC of its content, so that what lies behind
// that check is reached.
func fixCRCs(data []byte) {
	for {
		b, rest, err := record.Next(data)
		if err != nil {
			return
		}
		binary.BigEndian.PutUint32(b[17:], crcOf(b))
		data = rest
	}
}

// FuzzFolder puts whatever bytes into each file beside the batches of a good
// partition: a start after a crash never fails and serves the same batches.
func FuzzFolder(f *testing.F) {
	f.Add(byte(0), []byte{0, 0, 0, 5, 0, 0, 0, 99})
	f.Add(byte(1), []byte("0\n1\n0 0\n"))
	f.Add(byte(2), make([]byte, 24))
	f.Add(byte(3), logfile.EncodeSnapshot(nil))
	f.Add(byte(4), []byte("0\n1\nt 0 3\n"))
	f.Add(byte(10), []byte{})
	codecs := record.NewCodecs()
	f.Fuzz(func(t *testing.T, which byte, data []byte) {
		mem := vfs.NewMem()
		o := testOptions(mem)
		o.Codecs, o.scanBytes = codecs, 8<<10
		o.Default.SegmentBytes, o.Default.IndexIntervalBytes = 500, 100
		m := openManager(t, o)
		l := must(m.Create(TopicPartition{Topic: "t", TopicID: [16]byte{1}}, o.Default, [16]byte{}))(t)
		for range 10 {
			if _, err := l.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, "v"), AppendOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		m.abandon()
		names := []string{
			"t-0/00000000000000000007.index", "t-0/leader-epoch-checkpoint", "t-0/00000000000000000007.timeindex", "t-0/00000000000000000007.snapshot",
			logfile.StartOffsetsFile, logfile.HighWatermarksFile, "t-0/00000000000000000007.txnindex", "t-0/partition.metadata", "t-0/00000000000000000000.index",
			logfile.CleanShutdownFile, "t-0/00000000000000000003.log.swap", "t-0/00000000000000000000.log.cleaned",
		}
		name := names[int(which)%len(names)]
		if err := writeFile(mem, "/data/"+name, data); err != nil {
			t.Fatal(err)
		}
		m, err := OpenManager(context.Background(), o)
		if err != nil {
			t.Fatal(err)
		}
		defer m.abandon()
		l = m.Log("t", 0)
		if l == nil {
			return // a swap that is no segment
		}
		for b, err := range l.Batches(l.StartOffset(), l.EndOffset()) {
			// No cleaner begins a swap inside another segment. If it is a valid segment, the two overlap, which must be reported.
			if _, reported := l.FirstDamage(); reported && isCorrupt(err) && filepath.Ext(name) == logfile.SwapSuffix {
				return
			}
			if err != nil || b.CheckCRC() != nil {
				t.Fatal(b, err)
			}
		}
		for ts := range int64(3) {
			if _, _, err := l.OffsetForTimestamp(startMs - 1 + ts); err != nil && !isCorrupt(err) {
				t.Fatal(err)
			}
		}
		if _, err := l.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, "v"), AppendOptions{LeaderEpoch: l.LatestEpoch() + 1}); err != nil {
			t.Fatal(err)
		}
	})
}

// FuzzIndexes puts whatever bytes into the indexes of a segment that a clean
// stop left, where no recovery looks at them: each offset is answered by the
// batch that holds it, or by an error; never by another one.
func FuzzIndexes(f *testing.F) {
	mem, o := full(f, true)
	base := secondBase(f, mem, folderPath)
	f.Add(byte(0), []byte{0, 0, 0, 5, 0, 0, 0, 99, 0, 0, 0, 9, 0, 0, 1, 0})
	f.Add(byte(1), make([]byte, 24))
	f.Add(byte(2), make([]byte, 68))
	f.Fuzz(func(t *testing.T, which byte, data []byte) {
		fsys := mem.CrashClone(vfs.CrashOptions{KeepProbability: 1})
		suffix := []string{logfile.OffsetIndexSuffix, logfile.TimeIndexSuffix, logfile.TxnIndexSuffix}[int(which)%3]
		broken := &oneLog{t: t, mem: fsys, o: o}
		broken.o.FS = fsys
		broken.edit(logfile.SegmentName(base, suffix), func([]byte) []byte { return append([]byte{}, data...) })
		if err := broken.up(); err != nil {
			return
		}
		defer broken.m.abandon()
		list, err := broken.readAll(broken.StartOffset(), 300)
		if err != nil {
			t.Fatal(err)
		}
		for i, b := range list {
			if b.CheckCRC() != nil || i > 0 && b.BaseOffset() != list[i-1].NextOffset() {
				t.Fatalf("%v follows %v", b, list[max(0, i-1)])
			}
		}
		for ms := int64(0); ms < 48; ms += 5 {
			if found, _, err := broken.OffsetForTimestamp(startMs + ms); err != nil && !isCorrupt(err) || err == nil && found.Timestamp < startMs+ms {
				t.Fatal(found, err)
			}
		}
		_, _ = broken.AbortedTxns(broken.StartOffset(), broken.EndOffset())
	})
}

func crcOf(b record.Batch) uint32 { return crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)) }
