package storage

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// The CRC covers neither base offset nor leader epoch. Each of their bits is flipped
// under a running log, in the first, a middle and the last batch of a segment.
func TestFlippedHeadersAreFound(t *testing.T) {
	for _, offset := range []int64{17, 20, 33} {
		for _, pos := range []int64{0, 7, 12, 15, 70} {
			for bit := range 8 {
				flipped := func() (*oneLog, []record.Batch) {
					o, batches := damaged(t)
					o.SetHighWatermark(60)
					flipBit(t, o.mem, filepath.Join(o.Path(), logfile.SegmentName(17, logfile.LogSuffix)), (offset-17)*int64(len(batches[0]))+pos, bit)
					return o, batches
				}
				what := fmt.Sprintf("bit %d of byte %d of batch %d", bit, pos, offset)
				o, want := flipped()
				var last error
				for b, err := range o.Batches(0, 60) {
					last = err
					if err == nil && !bytes.Equal(b, want[0]) {
						t.Errorf("%s: Batches gave %v", what, b)
					}
					want = want[1:]
				}
				o, _ = flipped()
				newScrubber(o.dir, 1).step()
				if partitions, _ := o.m.Damaged(); partitions != 1 || !isCorrupt(last) {
					t.Errorf("%s: the scrubber found %d partitions, Batches %v", what, partitions, last)
				}
			}
		}
	}
}

func TestScrubberFindsUnreadableSectors(t *testing.T) {
	for failure, want := range map[error]bool{syscall.EIO: true, syscall.EMFILE: false} {
		o, batches := damaged(t)
		o.SetHighWatermark(60)
		o.fs.Add(vfs.Rule{Op: vfs.OpRead, Path: "t-0/" + logfile.SegmentName(17, logfile.LogSuffix), Err: failure})
		newScrubber(o.dir, 1).step()
		if at, known := o.FirstDamage(); known != want || known && at != 17 {
			t.Errorf("%v: damage at %d, %t", failure, at, known)
		}
		if err := o.replace(0, batches); err != nil {
			t.Fatal(err)
		}
		o.fs.Clear()
		o.whole(batches)
	}
}

func TestScrubberForgetsAnErrorThatHasPassed(t *testing.T) {
	o, _ := damaged(t)
	o.SetHighWatermark(60)
	o.fs.Add(vfs.Rule{Op: vfs.OpRead, Path: logfile.SegmentName(17, logfile.LogSuffix), Err: syscall.EIO})
	for _, want := range []bool{true, false} {
		newScrubber(o.dir, 1).step()
		if _, known := o.FirstDamage(); known != want {
			t.Errorf("damage is known: %t", known)
		}
		o.fs.Clear()
	}
}

func TestScrubberKeepsItsPaceAndItsPlace(t *testing.T) {
	o := newLogTest(t, func(o *Options) { o.Default.SegmentBytes, o.Default.MaxMessageBytes = 8<<20, 2<<20 })
	grow := func(l *Log, mib int) {
		for range mib {
			must(l.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, strings.Repeat("x", 1<<20)), AppendOptions{}))(t)
		}
		l.SetHighWatermark(l.EndOffset())
	}
	grow(o.Log, 2)
	grow(must(o.m.Create(TopicPartition{Topic: "u", TopicID: [16]byte{2}}, o.o.Default, [16]byte{}))(t), 2)
	s := newScrubber(o.dir, 1.0/8)
	step := func(want string) {
		t.Helper()
		s.step()
		if fmt.Sprint(s.at.Topic, s.at.Offset) != want {
			t.Fatalf("at %v, want %s", s.at, want)
		}
	}
	step("0")
	step("t1")
	grow(o.Log, 4) // for its next turn; a step now earns a batch
	step("u0")
	s.steps = scrubSaves
	step("u1")
	o.reopen()
	s = newScrubber(o.dir, 1.0/8)
	step("t0")
	step("t1")
}
