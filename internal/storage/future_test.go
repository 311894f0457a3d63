package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// inTwoDirs is a log in /data with 4 batches of 2 records, which starts at 3.
func inTwoDirs(t *testing.T) (*oneLog, []record.Batch) {
	o := newLogTest(t, func(o *Options) { o.Dirs, o.Default.SegmentBytes = []string{"/data", "/other"}, 200 })
	for i := range int32(4) {
		must(o.from(7, 0, 2*i, 2))(t)
	}
	o.SetHighWatermark(8)
	if err := errors.Join(o.Flush(), o.IncrementStartOffset(3), o.m.dirs[0].writeStarts(), o.m.MoveRecoveryPoints()); err != nil {
		t.Fatal(err)
	}
	return o, must(o.readAll(3, 1<<20))(t)
}

// replace copies the log to a dir. other are the batches of another replica, by offset.
func (o *oneLog) replace(dir int, other []record.Batch) error {
	f, err := o.m.NewFuture(o.Log, o.m.dirs[dir].id)
	if err != nil {
		return err
	}
	for n := 1; n > 0 && err == nil; {
		if n, err = f.Copy(math.MaxInt64); errors.Is(err, ErrUnreadable) && other != nil {
			n, err = 1, f.Fill(other[f.EndOffset()])
		}
	}
	if err == nil {
		var l *Log
		if l, err = f.Promote(); err == nil {
			o.Log = l
		}
	}
	return errors.Join(err, f.Close())
}

func TestFutureSurvivesEveryCrash(t *testing.T) {
	for dir, path := range []string{"/data/t-0", "/other/t-0"} {
		o, want := inTwoDirs(t)
		check := func(l *Log, what string) {
			got, err := (&oneLog{Log: l, t: t}).readAll(3, 1<<20)
			if err != nil || l.StartOffset() != 3 || l.TP() != o.tp || len(l.Damaged()) > 0 {
				t.Fatalf("%s: start %d, %+v, %v, %v", what, l.StartOffset(), l.TP(), l.Damaged(), err)
			}
			sameBatches(t, got, want)
		}
		o.AssignEpoch(4, 8)
		o.everyCrash(func() error { return o.replace(dir, nil) }, check)
		check(o.Log, "at the end")
		if o.Path() != path || o.m.Log("t", 0) != o.Log || o.LatestEpoch() != 4 || o.HighWatermark() != 8 {
			t.Errorf("the log is in %s, with epoch %d and high watermark %d", o.Path(), o.LatestEpoch(), o.HighWatermark())
		}
		o.reopen()
		check(o.Log, "after a restart")
	}
}

// A failure of any single operation loses nothing, in this run or the next.
func TestFutureSurvivesEveryFailure(t *testing.T) {
	for _, failure := range []error{syscall.EIO, syscall.ENOSPC} {
		for skip, hit := 0, true; hit; skip++ {
			o, want := inTwoDirs(t)
			hit = false
			o.fs.Add(vfs.Rule{Op: vfs.OpChange, Skip: skip, Count: 1, Err: failure, Hook: func(vfs.Event) { hit = true }})
			result := o.replace(1, nil)
			o.fs.Clear()
			o.m.abandon()
			if err := o.up(); err != nil || o.Log == nil {
				t.Fatalf("%v at operation %d gave %v, and then %v", failure, skip, result, err)
			}
			sameBatches(t, must(o.readAll(3, 1<<20))(t), want)
		}
	}
}

func TestFutureRepairs(t *testing.T) {
	for _, base := range []int64{0, 17, 51} {
		for _, h := range harms {
			t.Run(fmt.Sprint(h.name, " at ", base), func(t *testing.T) {
				o, batches := damaged(t)
				o.SetHighWatermark(60)
				o.down(true)
				h.at(o, base, len(batches[0]))
				if err := o.up(); err != nil {
					t.Fatal(err)
				}
				if !h.junk {
					err := o.replace(0, nil)
					if _, known := o.FirstDamage(); !errors.Is(err, ErrUnreadable) || !known {
						t.Fatalf("without another replica: %v; damage known: %t", err, known)
					}
				}
				if err := o.replace(0, batches); err != nil {
					t.Fatal(err)
				}
				if at, known := o.FirstDamage(); known {
					t.Errorf("damage at %d", at)
				}
				o.whole(batches)
			})
		}
	}
}

func TestFutureFollowsATruncation(t *testing.T) {
	o, _ := inTwoDirs(t)
	f := must(o.m.NewFuture(o.Log, o.m.dirs[1].id))(t)
	for f.EndOffset() < 8 {
		must(f.Copy(8))(t)
	}
	if err := o.TruncateTo(6); err != nil {
		t.Fatal(err)
	}
	must(o.AppendAsLeader(batch(t, 2, record.BuilderOptions{}, "other"), AppendOptions{LeaderEpoch: 1}))(t)
	want := must(o.readAll(3, 1<<20))(t)
	o.Log = must(f.Promote())(t)
	sameBatches(t, must(o.readAll(3, 1<<20))(t), want)
}

func TestInterruptedMove(t *testing.T) {
	o, _ := inTwoDirs(t)
	// An earlier move has left an empty list. Kafka then begins a copy.
	if err := errors.Join(o.m.SaveMoves([]Move{{"u", 0, o.m.dirs[1].id}}), o.m.SaveMoves(nil)); err != nil {
		t.Fatal(err)
	}
	must(o.m.NewFuture(o.Log, o.m.dirs[1].id))(t).copy.retire(logfile.ErrClosed)
	o.down(true)
	o.fs.Add(vfs.Rule{Path: "/data", Err: syscall.EIO})
	if o.up() == nil {
		t.Error("an empty log could be created while the dir of the records is offline")
	}
	o.m.abandon()
	o.fs.Clear()
	if err := o.up(); err != nil || !slices.Equal(o.m.Interrupted(), []Move{{"t", 0, o.m.dirs[1].id}}) {
		t.Error(o.m.Interrupted(), err)
	}
	o.m.EmptyTrash()
	if left := fmt.Sprint(names(t, o.mem, "/other")); strings.Contains(left, "t-0") {
		t.Error(left)
	}
}

func TestReplacedFolderKeepsItsCutFiles(t *testing.T) {
	for name, replace := range map[string]func(*oneLog) error{
		"repair": func(o *oneLog) error { return o.replace(0, nil) },
		"move":   func(o *oneLog) error { return o.replace(1, nil) },
		"drop":   func(o *oneLog) error { return o.m.Drop(o.tp.Topic, o.tp.Partition) },
	} {
		o, _ := inTwoDirs(t)
		kept := o.KeepEnd(6)
		want := must(vfs.ReadFile(o.mem, kept.Files[0]))(t)
		must(0, replace(o))(t)
		o.m.dirs[0].emptyTrash(farFuture)
		strays := o.m.Strays()
		if len(strays) != 1 {
			t.Fatalf("%s: the strays are %v", name, strays)
		}
		got, err := vfs.ReadFile(o.mem, filepath.Join(strays[0], filepath.Base(kept.Files[0])))
		if left := must(logfile.ListFolder(o.mem, strays[0]))(t); err != nil || !bytes.Equal(got, want) || len(left.Bases) > 0 {
			t.Errorf("%s: the stray has %v: %v", name, left.Sizes, err)
		}
		o.m.abandon()
	}
}

func TestDeletedTopicKeepsNoCutFile(t *testing.T) {
	o, _ := inTwoDirs(t)
	defer o.m.abandon()
	must(0, errors.Join(o.KeepEnd(6).Err, o.m.Delete(o.tp.Topic, o.tp.Partition)))(t)
	if strays := o.m.Strays(); len(strays) > 0 {
		t.Error(strays)
	}
}

func TestGivingUpKeepsTheDamagedBytes(t *testing.T) {
	o, batches := damaged(t)
	o.down(true)
	flipBit(t, o.mem, folderPath+"/"+logfile.SegmentName(0, logfile.LogSuffix), 70, 1)
	must(0, o.up())(t)
	defer o.m.abandon()
	f := must(o.m.NewFuture(o.Log, o.dir.id))(t)
	if _, err := f.Copy(math.MaxInt64); !errors.Is(err, ErrUnreadable) {
		t.Fatal(err)
	}
	must(0, f.GiveUp(f.DamageEnd()))(t)
	must(f.Promote())(t)
	batches[0][70] ^= 2
	if got, err := vfs.ReadFile(o.mem, folderPath+"/"+logfile.SegmentName(0, logfile.LogSuffix)+".0.0"+logfile.CutSuffix); !bytes.Equal(got, batches[0]) {
		t.Errorf("it has kept %d bytes: %v", len(got), err)
	}
}
