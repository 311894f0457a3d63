package inspect

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// TestVerifyFindsDamage changes one thing after the other in a sound dir: each
// is found, with the file and the invariant that it breaks.
func TestVerifyFindsDamage(t *testing.T) {
	if problems := must(Verify("/data", VerifyOptions{FS: golden(t), Codecs: codecs}))(t); len(problems) > 0 {
		t.Fatal("before any damage:", problems)
	}
	base := goldenBases[1]
	size := func(b []byte) int { return int(record.Batch(b).Length()) + record.OverheadLen }
	// second changes the second batch of a segment and renews its CRC if asked.
	second := func(change func(record.Batch)) func([]byte) []byte {
		return func(b []byte) []byte {
			change(record.Batch(b[size(b):][:size(b[size(b):])]))
			return b
		}
	}
	entry := func(width, n int, change func([]byte)) func([]byte) []byte {
		return func(b []byte) []byte { change(b[n*width : (n+1)*width]); return b }
	}
	part := func(suffix string) string { return "t-0/" + logfile.SegmentName(base, suffix) }
	for _, c := range []struct {
		name, file string
		change     func([]byte) []byte
		invariant  string
	}{
		{"a bit of a record", part(logfile.LogSuffix), second(func(b record.Batch) { b[70] ^= 4 }), "P5"},
		{"a batch with another magic", part(logfile.LogSuffix), second(func(b record.Batch) { b[16] = 1 }), "P5"},
		{"a segment cut inside a batch", part(logfile.LogSuffix), func(b []byte) []byte { return b[:len(b)-5] }, "P5"},
		{"a segment cut between batches", part(logfile.LogSuffix), func(b []byte) []byte { return b[:size(b)] }, "P9"},
		{"an offset twice", part(logfile.LogSuffix), second(func(b record.Batch) { b.SetBaseOffset(b.BaseOffset() - 1) }), "P2"},
		{"an offset too far away", part(logfile.LogSuffix), second(func(b record.Batch) { b.SetBaseOffset(b.BaseOffset() + 1<<33) }), "P9"},
		{"an older leader epoch", part(logfile.LogSuffix), second(func(b record.Batch) { b.SetLeaderEpoch(b.LeaderEpoch() - 1) }), "P4"},
		{"a leader epoch unlike the checkpoint", part(logfile.LogSuffix), second(func(b record.Batch) { b.SetLeaderEpoch(b.LeaderEpoch() + 1) }), "P4"},
		{"a largest timestamp that lies", part(logfile.LogSuffix), func(b []byte) []byte { return relabel(b, 9) }, "P8"},
		{"an offset index entry elsewhere", part(logfile.OffsetIndexSuffix), entry(8, 1, func(b []byte) { b[7]++ }), "P9"},
		{"an offset index entry about another offset", part(logfile.OffsetIndexSuffix), entry(8, 1, func(b []byte) { b[3]-- }), "P9"},
		{"an offset index entry about the batch of the next one", part(logfile.OffsetIndexSuffix), func(b []byte) []byte { copy(b[8:12], b[16:20]); return b }, "P9"},
		{"an offset index entry about an offset behind the end", part(logfile.OffsetIndexSuffix), entry(8, 1, func(b []byte) { b[1] = 1 }), "P9"},
		{"an offset index entry behind the end", part(logfile.OffsetIndexSuffix), func(b []byte) []byte { return append(b, 0, 0, 0xff, 0, 0, 0, 0xff, 0) }, "P9"},
		{"half an offset index entry", part(logfile.OffsetIndexSuffix), func(b []byte) []byte { return append(b, 1, 2, 3) }, "P9"},
		{"no offset index", part(logfile.OffsetIndexSuffix), func([]byte) []byte { return nil }, "P9"},
		{"a time index entry that lies", part(logfile.TimeIndexSuffix), entry(12, 1, func(b []byte) { b[7]++ }), "P9"},
		{"a time index entry about another offset", part(logfile.TimeIndexSuffix), entry(12, 1, func(b []byte) { b[11]++ }), "P9"},
		{"a time index that ends early", part(logfile.TimeIndexSuffix), func(b []byte) []byte { return b[:len(b)-12] }, "P9"},
		{"a time index entry behind the end", part(logfile.TimeIndexSuffix), func(b []byte) []byte { return append(b, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0) }, "P9"},
		{"no time index", part(logfile.TimeIndexSuffix), func([]byte) []byte { return nil }, "P9"},
		{"an aborted transaction missing", part(logfile.TxnIndexSuffix), func(b []byte) []byte { return b[:len(b)-34] }, "P9"},
		{"an aborted transaction too many", part(logfile.TxnIndexSuffix), func(b []byte) []byte { return append(b, b[:34]...) }, "P9"},
		{"an aborted transaction that lies", part(logfile.TxnIndexSuffix), entry(34, 0, func(b []byte) { b[9]++ }), "P9"},
		{"a snapshot that cannot be read", part(logfile.SnapshotSuffix), func(b []byte) []byte { b[20] ^= 1; return b }, ""},
		{"a snapshot that lies", part(logfile.SnapshotSuffix), func(b []byte) []byte {
			list, _ := logfile.DecodeSnapshot(b)
			list[0].Batches[list[0].NumBatches-1].LastSeq++
			return logfile.EncodeSnapshot(list)
		}, "T3"},
		{"an epoch checkpoint that cannot be read", "t-0/" + logfile.LeaderEpochsFile, func([]byte) []byte { return []byte("1\n") }, ""},
		{"an epoch checkpoint that does not ascend", "t-0/" + logfile.LeaderEpochsFile, func([]byte) []byte { return []byte("0\n2\n1 5\n1 8\n") }, "P4"},
		{"an epoch checkpoint that lies", "t-0/" + logfile.LeaderEpochsFile, func(b []byte) []byte { return bytes.Replace(b, []byte("\n2 "), []byte("\n7 "), 1) }, "P4"},
		{"no epoch checkpoint", "t-0/" + logfile.LeaderEpochsFile, func([]byte) []byte { return nil }, ""},
		{"a recovery point beyond the end", logfile.RecoveryPointsFile, func([]byte) []byte { return []byte("0\n2\nt 0 1000\nu 3 144\n") }, "P1"},
		{"a recovery point that is not the end", logfile.RecoveryPointsFile, func([]byte) []byte { return []byte("0\n2\nt 0 3\nu 3 144\n") }, "P1"},
		{"a start where no epoch begins", logfile.StartOffsetsFile, func([]byte) []byte { return []byte("0\n1\nt 0 3\n") }, "P1"},
		{"a clean stop's marker that is none", logfile.CleanShutdownFile, func(b []byte) []byte { return b[:4] }, ""},
		{"a topic id that is none", "t-0/" + logfile.PartitionMetadataFile, func(b []byte) []byte { b[9] = '7'; return b }, ""},
		{"a start beyond the end", logfile.StartOffsetsFile, func([]byte) []byte { return []byte("0\n1\nt 0 1000\n") }, "P1"},
		{"a high watermark beyond the end", logfile.HighWatermarksFile, func([]byte) []byte { return []byte("0\n1\nt 0 1000\n") }, "P1"},
		{"a checkpoint that cannot be read", logfile.StartOffsetsFile, func([]byte) []byte { return []byte("0\n7\n") }, ""},
		{"meta.properties that cannot be read", logfile.MetaPropertiesFile, func([]byte) []byte { return []byte("version=1\n") }, ""},
		{"no meta.properties", logfile.MetaPropertiesFile, func([]byte) []byte { return nil }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := golden(t)
			edit(t, mem, "/data/"+c.file, c.change)
			problems, err := Verify("/data", VerifyOptions{FS: mem, Codecs: codecs})
			if err != nil {
				t.Fatal(err)
			}
			if !slices.ContainsFunc(problems, func(p Problem) bool {
				return p.Invariant == c.invariant && strings.HasSuffix(c.name, "lies") && c.invariant == "P4" || p.Invariant == c.invariant && strings.TrimSuffix(p.File, filepath.Ext(p.File)) == strings.TrimSuffix("/data/"+c.file, filepath.Ext(c.file))
			}) {
				t.Fatalf("%v, want %s in %s", problems, c.invariant, c.file)
			}
			if text := problems[0].String(); !strings.Contains(text, problems[0].File) || !strings.Contains(text, problems[0].Message) {
				t.Error(text)
			}
		})
	}
}

// relabel sets the largest timestamp of the second batch in a segment and its
// CRC, which only a leader with a mistake could do.
func relabel(b []byte, plus int64) []byte {
	at := int(record.Batch(b).Length()) + record.OverheadLen
	x := record.Batch(b[at : at+int(record.Batch(b[at:]).Length())+record.OverheadLen])
	binary.BigEndian.PutUint64(x[35:], uint64(x.MaxTimestamp()+plus))
	binary.BigEndian.PutUint32(x[17:], crcOf(x))
	return b
}

// TestVerifyLimit: a ruined dir does not make an endless list.
func TestVerifyLimit(t *testing.T) {
	mem := golden(t)
	for _, base := range goldenBases {
		edit(t, mem, "/data/t-0/"+logfile.SegmentName(base, logfile.OffsetIndexSuffix), func(b []byte) []byte { return bytes.Repeat([]byte{1}, len(b)) })
	}
	for limit, want := range map[int]int{1: 1, 3: 3, 0: -1} {
		problems, err := Verify("/data", VerifyOptions{FS: mem, Codecs: codecs, Limit: limit})
		if err != nil || len(problems) != want && want > 0 || len(problems) < 3 && want < 0 {
			t.Error(limit, len(problems), err)
		}
	}
}

// TestVerifyErrors: an I/O that fails is an error and no problem; a dir that
// is missing, too.
func TestVerifyErrors(t *testing.T) {
	mem := golden(t)
	if _, err := Verify("/nowhere", VerifyOptions{FS: mem}); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
	for i := 0; ; i++ {
		fault := vfs.NewFault(mem, vfs.Rule{Op: vfs.OpRead | vfs.OpOpen | vfs.OpReadDir, Skip: i, Count: 1, Err: syscall.EIO})
		_, err := Verify("/data", VerifyOptions{FS: fault, Codecs: codecs})
		if fault.Count(vfs.OpRead|vfs.OpOpen|vfs.OpReadDir) <= i {
			if err != nil || i < 20 {
				t.Fatal(i, err)
			}
			return
		}
		if !errors.Is(err, syscall.EIO) {
			t.Fatalf("a fault at I/O %d: %v", i, err)
		}
	}
}

// TestVerifyFindsMissingSegments: Verify tells of lost segments as the start
// does.
func TestVerifyFindsMissingSegments(t *testing.T) {
	for _, base := range goldenBases[:3] {
		mem := golden(t)
		edit(t, mem, "/data/t-0/"+logfile.SegmentName(base, logfile.LogSuffix), func([]byte) []byte { return nil })
		problems := must(Verify("/data", VerifyOptions{FS: mem, Codecs: codecs}))(t)
		if !slices.ContainsFunc(problems, func(p Problem) bool { return p.Invariant == "P12" && p.Offset == max(base, goldenStart) }) {
			t.Errorf("without segment %d: %v", base, problems)
		}
	}
}
