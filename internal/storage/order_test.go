package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/testkit/race"
	"ottla/internal/vfs"
)

// The log of damaged has segments at 0, 17, 34 and 51, leader epochs at 0, 25 and 50, and its recovery
// point at 51. The flips hit the batches at these edges, and some between them.
func TestFlipInAHeaderCostsOnlyItsBatch(t *testing.T) {
	race.Skip(t)
	bits := []struct{ at, bit int }{{0, 7}, {0, 1}, {4, 0}, {7, 6}, {7, 4}, {7, 1}, {7, 0}, {12, 7}, {14, 3}, {15, 1}, {15, 0}}
	for _, clean := range []bool{true, false} {
		for _, start := range []int64{0, 22} {
			o, batches := damaged(t)
			o.SetHighWatermark(60)
			must(0, o.IncrementStartOffset(start))(t)
			must(0, o.m.eachDir((*dir).writeStarts))(t)
			must(0, o.dir.writeFlushed())(t)
			o.down(clean)
			for _, at := range []int64{17, 20, 24, 25, 26, 33, 50, 51, 54, 58, 59} {
				base := at / 17 * 17
				for _, flip := range bits {
					broken := &oneLog{t: t, mem: o.mem.CrashClone(vfs.CrashOptions{KeepProbability: 1}), o: o.o}
					broken.o.FS = broken.mem
					flipBit(t, broken.mem, folderPath+"/"+logfile.SegmentName(base, logfile.LogSuffix), (at-base)*int64(len(batches[0]))+int64(flip.at), flip.bit)
					must(0, broken.up())(t)
					if err := broken.lacksOnly(batches, start, at); err != nil {
						t.Errorf("clean %t, start %d, batch %d, byte %d, bit %d: %v", clean, start, at, flip.at, flip.bit, err)
					}
					broken.m.abandon()
				}
			}
		}
	}
}

// The flips hit a record in a closed segment, which no start scans, and the leader epoch of the last batch,
// which a later epoch makes plausible.
func TestRestartDoesNotHideKnownDamage(t *testing.T) {
	for _, clean := range []bool{true, false} {
		for _, flip := range []struct{ offset, at int64 }{{20, 70}, {59, 15}} {
			o, batches := damaged(t)
			o.SetHighWatermark(60)
			o.down(true)
			base := flip.offset / 17 * 17
			flipBit(t, o.mem, folderPath+"/"+logfile.SegmentName(base, logfile.LogSuffix), (flip.offset-base)*int64(len(batches[0]))+flip.at, 2)
			must(0, o.up())(t)
			o.Recheck(flip.offset, 1)
			for start := range int32(3) {
				if at, known := o.FirstDamage(); !known || at != flip.offset {
					t.Fatalf("clean %t, batch %d, start %d: the damage is %+v", clean, flip.offset, start, o.Damaged())
				}
				must(o.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, "value"), AppendOptions{LeaderEpoch: 9 + start}))(t)
				must(0, errors.Join(o.Flush(), o.dir.recordNew()))(t)
				o.down(clean)
				must(0, o.up())(t)
			}
			o.m.abandon()
		}
	}
}

// lacksOnly reads each batch. Only the one at bad may fail, and then its extent must be known.
func (o *oneLog) lacksOnly(batches []record.Batch, start, bad int64) error {
	if v := o.m.Verdict(o.TP()); o.EndOffset() != int64(len(batches)) || v.Incomplete() && v.Intact < bad {
		return fmt.Errorf("the log ends at %d, and is %+v", o.EndOffset(), v)
	}
	for offset := start; offset < o.EndOffset(); offset++ {
		slice, err := o.Read(offset, offset+1, math.MaxInt32, true)
		got := make(record.Batch, slice.Len())
		_, _ = slice.ReadAt(got, 0) // the comparison fails then
		slice.Release()
		if offset == bad && len(got) > 0 {
			got.SetLeaderEpoch(batches[bad].LeaderEpoch()) // an epoch between those of its neighbours may be right
		}
		known := slices.ContainsFunc(o.Damaged(), func(d Damage) bool { return d.From == bad && d.To == bad+1 })
		if !bytes.Equal(got, batches[offset]) && (offset != bad || !isCorrupt(err) || !known) {
			return fmt.Errorf("offset %d has %d bytes, %w; the damage is %+v", offset, len(got), err, o.Damaged())
		}
	}
	return nil
}

func TestTruncationKeepsTheBatchesAfterARaisedOffset(t *testing.T) {
	o, batches := damaged(t)
	o.down(true)
	flipBit(t, o.mem, folderPath+"/"+logfile.SegmentName(17, logfile.LogSuffix), int64(len(batches[0])+7), 3) // 18 becomes 26
	must(0, o.up())(t)
	defer o.m.abandon()
	must(0, o.TruncateTo(20))(t)
	if err := o.lacksOnly(batches[:20], 0, 18); err != nil {
		t.Error(err)
	}
}
