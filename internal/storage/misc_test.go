package storage

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// TestLargeBatches: a batch that is larger than every buffer is recovered,
// checked piece by piece, and one whose damage lies in its last piece is found.
func TestLargeBatches(t *testing.T) {
	o := newLogTest(t, func(o *Options) {
		o.Default.SegmentBytes, o.Default.MaxMessageBytes, o.scanBytes = 10<<20, 4<<20, 8<<10
	})
	for range 3 {
		b := batch(t, 2, record.BuilderOptions{}, string(make([]byte, 1<<20)))
		if _, err := o.AppendAsLeader(b, AppendOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	size := o.Size() / 3
	o.kill()
	if o.EndOffset() != 6 {
		t.Fatal(o.EndOffset())
	}
	if s := must(o.Read(4, 6, 100, true))(t); int64(s.Len()) != size {
		t.Fatal(s.Len())
	}
	if found, ok, err := o.OffsetForTimestamp(startMs + 1); err != nil || !ok || found.Offset != 1 {
		t.Fatal(found, ok, err)
	}
	verifyClean(t, o.mem)
	o.down(false)
	flip(t, o.mem, folderPath+"/00000000000000000000.log", 3*size-1)
	if err := o.mem.Remove("/data/" + logfile.RecoveryPointsFile); err != nil && !errors.Is(err, errMissing(o.mem)) {
		t.Fatal(err)
	}
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	if o.EndOffset() != 4 {
		t.Fatal(o.EndOffset())
	}
	o.close()
}

// errMissing is what the file system says of a missing file.
func errMissing(fsys vfs.FS) error {
	_, err := fsys.Stat("/none")
	return errors.Unwrap(err)
}

// TestManyIndexEntries: recovery of a segment with more index entries than are
// kept in memory writes them as it goes on, and reads find them.
func TestManyIndexEntries(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Default.IndexIntervalBytes = 1 })
	for i := range 1500 {
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(startMs+int64(i), nil, nil)
		if _, err := o.AppendAsLeader(must(b.Build())(t), AppendOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	check := func() {
		t.Helper()
		s := o.active()
		if s.offsets.Count != 1499 || len(s.offsets.Tail) > (logfile.KeepEntries+logfile.SpillEntries)*logfile.OffsetEntryLen {
			t.Fatal(s.offsets.Count, len(s.offsets.Tail))
		}
		for offset := int64(0); offset < 1500; offset += 7 {
			if first, _, _ := firstAndLast(t, bytesOf(t, must(o.Read(offset, offset+1, 1, true))(t))); first != offset {
				t.Fatal(first, offset)
			}
			if found, ok, err := o.OffsetForTimestamp(startMs + offset); err != nil || !ok || found.Offset != offset {
				t.Fatal(found, ok, err)
			}
		}
	}
	check()
	o.kill()
	check()
	if err := o.TruncateTo(1100); err != nil || o.segments[0].offsets.Count != 1099 {
		t.Fatal(err, o.segments[0].offsets.Count)
	}
	if err := o.TruncateTo(3); err != nil || o.segments[0].offsets.Count != 2 {
		t.Fatal(err, o.segments[0].offsets.Count)
	}
	o.reopen()
	o.close()
}

// TestEpochsOfLog: what replicas ask for, after appends, assignments,
// truncations and restarts.
func TestEpochsOfLog(t *testing.T) {
	o := newLogTest(t, nil)
	if o.LatestEpoch() != logfile.NoEpoch || o.EpochAt(0) != logfile.NoEpoch {
		t.Fatal(o.LatestEpoch())
	}
	if epoch, end := o.EpochEnd(0); epoch != logfile.NoEpoch || end != -1 {
		t.Fatal(epoch, end)
	}
	o.AssignEpoch(1, 0)
	o.write(5, record.BuilderOptions{})
	o.AssignEpoch(3, 5)
	o.write(5, record.BuilderOptions{})
	check := func(ask, epoch int32, end int64) {
		t.Helper()
		if gotEpoch, gotEnd := o.EpochEnd(ask); gotEpoch != epoch || gotEnd != end {
			t.Fatalf("epoch %d: %d %d, want %d %d", ask, gotEpoch, gotEnd, epoch, end)
		}
	}
	for range 2 {
		check(0, 0, 0)
		check(1, 1, 5)
		check(2, 1, 5)
		check(3, 3, 10)
		check(4, logfile.NoEpoch, -1)
		o.reopen()
	}
	if err := o.TruncateTo(5); err != nil || o.LatestEpoch() != 1 {
		t.Fatal(err, o.LatestEpoch())
	}
	check(1, 1, 5)
	o.close()
}

// Without a durable syncfs every method flushes file by file. Who asked for syncfs is told.
func TestFlushWithoutSyncfs(t *testing.T) {
	for _, method := range []config.FlushMethod{config.FlushAuto, config.FlushFdatasync, config.FlushSyncfs} {
		var logged strings.Builder
		o := newLogTest(t, func(o *Options) {
			o.FS, o.FlushMethod, o.Log = noSyncer{o.FS}, method, slog.New(slog.NewTextHandler(&logged, nil))
		})
		o.write(3, record.BuilderOptions{})
		o.dir.flusher.round()
		if warned := strings.Contains(logged.String(), "ottla.flush.method"); o.FlushedOffset() != 3 || warned != (method == config.FlushSyncfs) {
			t.Errorf("method %v: flushed %d, logged %q", method, o.FlushedOffset(), &logged)
		}
		o.close()
	}
}

type noSyncer struct{ vfs.FS }

func (noSyncer) OpenSyncer(string) (vfs.Syncer, error) { return nil, errors.ErrUnsupported }

// TestRestartOfLog: TruncateFullyAndStartAt in both directions, and over what
// the checkpoints say.
func TestRestartOfLog(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Default.SegmentBytes = 300 })
	for _, to := range []int64{100, 3, 500} {
		for range 9 {
			o.write(1, record.BuilderOptions{Producer: &record.ProducerInfo{ID: o.EndOffset()}})
		}
		o.SetHighWatermark(o.EndOffset())
		if err := errors.Join(o.IncrementStartOffset(o.EndOffset()-1), o.Flush(), o.m.MoveRecoveryPoints(), o.m.dirs[0].writeStarts()); err != nil {
			t.Fatal(err)
		}
		if err := o.TruncateFullyAndStartAt(to); err != nil {
			t.Fatal(err)
		}
		check := func() {
			t.Helper()
			if o.StartOffset() != to || o.EndOffset() != to || o.FlushedOffset() != to || o.HighWatermark() != to || len(o.Producers()) != 0 || o.LatestEpoch() != logfile.NoEpoch {
				t.Fatal(to, o.StartOffset(), o.EndOffset(), o.FlushedOffset(), o.HighWatermark(), o.Producers())
			}
			o.wantBases(to)
		}
		check()
		o.o.FS = o.mem.CrashClone(vfs.CrashOptions{})
		crashed := openManager(t, o.o)
		live := o.Log
		o.Log = crashed.Log("t", 0)
		check()
		crashed.abandon()
		o.Log, o.o.FS = live, o.fs
		if a := o.write(1, record.BuilderOptions{}); a.BaseOffset != to {
			t.Fatal(a)
		}
		o.reopen()
	}
	o.close()
}

// TestStaleSnapshot: a producer snapshot of batches that were truncated must
// not come back after a power loss, when others lie in their place.
func TestStaleSnapshot(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Default.IndexIntervalBytes = 1 })
	from := func(id int64, seq int32, n int) {
		t.Helper()
		if _, err := o.from(id, 0, seq, n); err != nil {
			t.Fatal(err)
		}
	}
	for i := range int32(5) {
		from(1, i, 1)
	}
	o.reopen() // with a snapshot at 5
	if err := o.TruncateTo(2); err != nil {
		t.Fatal(err)
	}
	for i := range int32(5) {
		from(2, i, 1)
	}
	if err := errors.Join(o.Flush(), o.m.MoveRecoveryPoints()); err != nil {
		t.Fatal(err)
	}
	o.o.FS = o.mem.CrashClone(vfs.CrashOptions{})
	l := openManager(t, o.o).Log("t", 0)
	for _, p := range l.Producers() {
		if want := map[int64]int32{1: 1, 2: 4}[p.ProducerID]; p.LastSequence != want {
			t.Errorf("producer %d has sequence %d, not %d", p.ProducerID, p.LastSequence, want)
		}
	}
	if l.EndOffset() != 7 {
		t.Error(l.EndOffset())
	}
}

// A follower logs this error for as long as its leader sends an old format.
func TestFollowerNamesOldFormat(t *testing.T) {
	o := newLogTest(t, nil)
	defer o.close()
	message := [34]byte{11: 22, 16: 1} // length and magic
	if err := o.AppendFetched(message[:], 0); err == nil || !strings.Contains(err.Error(), "magic 1") || o.EndOffset() != 0 {
		t.Errorf("end offset %d after %v", o.EndOffset(), err)
	}
}
