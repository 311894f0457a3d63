package storage

import (
	"bytes"
	"encoding/binary"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// restartedWith stops a log of three batches in the epochs 1, 1 and 2, changes its file,
// and opens it again. size is that of one batch.
func restartedWith(t *testing.T, change func(file []byte, size int)) *oneLog {
	o := newLogTest(t, func(o *Options) { o.Default.SegmentBytes, o.Default.IndexIntervalBytes = 1<<20, 1<<20 })
	for _, epoch := range []int32{1, 1, 2} {
		must(o.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, "value"), AppendOptions{LeaderEpoch: epoch}))(t)
	}
	o.down(true)
	o.edit(logfile.SegmentName(0, logfile.LogSuffix), func(file []byte) []byte {
		change(file, len(file)/3)
		return file
	})
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	return o
}

// A follower with a wrong last epoch can never fetch again.
func TestFlippedEpochAfterAKill(t *testing.T) {
	o := restartedWith(t, func(file []byte, size int) { file[2*size+15] |= 0x80 })
	o.down(false)
	if err := o.up(); err != nil || o.LatestEpoch() != 2 {
		t.Errorf("the latest epoch is %d: %v", o.LatestEpoch(), err)
	}
	if _, known := o.FirstDamage(); !known {
		t.Error("the damage is not known")
	}
}

// Without the epoch, the leader would tell this follower to truncate committed records.
func TestDamagedEndKeepsItsEpoch(t *testing.T) {
	o := restartedWith(t, func(file []byte, _ int) { file[len(file)-2]++ })
	if o.LatestEpoch() != 2 || o.EndOffset() != 3 {
		t.Errorf("the log ends at %d in epoch %d", o.EndOffset(), o.LatestEpoch())
	}
}

// The CRC does not cover the base offset. One that was too high moved the end of the log, and
// the sound batches after it were cut as a torn tail.
func TestFlippedBaseOffsetCostsOneBatch(t *testing.T) {
	for bad := range 3 {
		for _, bit := range []byte{4, 64} {
			o := restartedWith(t, func(file []byte, size int) { file[bad*size+7] |= bit })
			if damage := o.Damaged(); o.EndOffset() != 3 || len(damage) != 1 || damage[0].From != int64(bad) || damage[0].To != int64(bad+1) {
				t.Errorf("batch %d, bit %d: the log ends at %d, with the damage %+v", bad, bit, o.EndOffset(), damage)
			}
			if list, err := o.readAll(int64(bad+1), 1<<20); err != nil || len(list) != 2-bad {
				t.Errorf("batch %d, bit %d: %d later batches are served: %v", bad, bit, len(list), err)
			}
		}
	}
}

// A wrong length may reach into batches that need no check.
func TestLengthReachesIntoNewBatches(t *testing.T) {
	o, batches := damaged(t)
	size := len(batches[0])
	o.down(true)
	o.edit(logfile.SegmentName(51, logfile.LogSuffix), func(file []byte) []byte {
		binary.BigEndian.PutUint32(file[size+8:], uint32(9*size))
		return file
	})
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		must(o.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, "value"), AppendOptions{LeaderEpoch: 2}))(t)
	}
	slice := must(o.Read(51, o.EndOffset(), 1<<20, true))(t)
	defer slice.Release()
	got := make([]byte, slice.Len())
	_, _ = slice.ReadAt(got, 0)
	if !bytes.Equal(got, batches[51]) {
		t.Errorf("%d bytes are served, %d are sound", len(got), size)
	}
}

// After a clean stop, a truncation may be the first to meet a wrong length. It failed for
// ever, or took the log dir offline (seed 11001842).
func TestTruncationMeetsUnknownDamage(t *testing.T) {
	for name, bad := range map[string]int{"before the last index entry": 4, "after it": 26} {
		t.Run(name, func(t *testing.T) {
			o := newLogTest(t, func(o *Options) { o.Default.SegmentBytes, o.Default.IndexIntervalBytes = 1<<20, 400 })
			for sequence := range int32(60) {
				must(o.from(1, 0, sequence, 1))(t)
			}
			o.down(true)
			o.edit(logfile.SegmentName(0, logfile.LogSuffix), func(file []byte) []byte {
				file[bad*len(file)/60+11] += 32
				return file
			})
			if err := o.up(); err != nil || len(o.Damaged()) > 0 {
				t.Fatal(err, o.Damaged())
			}
			if err := o.TruncateTo(28); err != nil {
				t.Fatal(err)
			}
			if d := o.Damaged(); o.EndOffset() != 28 || len(d) != 1 || d[0].From != int64(bad) || d[0].To != int64(bad+1) {
				t.Errorf("the log ends at %d, with the damage %+v", o.EndOffset(), d)
			}
			if a, err := o.from(1, 0, 28, 1); err != nil || a.BaseOffset != 28 {
				t.Errorf("the producer's next batch: %+v, %v", a, err)
			}
		})
	}
}
