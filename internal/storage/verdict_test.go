package storage

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

func (o *oneLog) restartWithDoubt(clean bool, intact int64) {
	o.t.Helper()
	o.down(clean)
	if err := o.up(); err != nil {
		o.t.Fatal(err)
	}
	if v := o.m.Verdict(o.TP()); v.Incomplete() != (intact >= 0) || v.Incomplete() && v.Intact != intact {
		o.t.Fatalf("the verdict is %+v; want the intact end %d", v, intact)
	}
}

// A hole raises no doubt: replicas with different holes must stay in sync to repair each other.
func TestOnlyDamageAtTheEndRaisesADoubt(t *testing.T) {
	for _, h := range harms {
		for _, clean := range []bool{true, false} {
			o, batches := damaged(t)
			if err := o.m.dirs[0].writeFlushed(); err != nil {
				t.Fatal(err)
			}
			o.down(clean)
			h.at(o, 51, len(batches[0]))
			if err := o.up(); err != nil {
				t.Fatal(err)
			}
			intact := int64(-1)
			if from, to := h.bad(51); to == 60 {
				intact = from
			}
			o.restartWithDoubt(false, intact)
			o.restartWithDoubt(true, intact)
			if err := o.EndDoubt(); err != nil {
				t.Fatal(err)
			}
			if intact >= 0 {
				if err := o.TruncateTo(intact); err != nil || o.EndOffset() != intact {
					t.Fatalf("%s: the log ends at %d: %v", h.name, o.EndOffset(), err)
				}
			}
			o.restartWithDoubt(true, -1)
		}
	}
}

// An earlier release appends to the log, and leaves the marker.
func TestDoubtDoesNotCoverLaterRecords(t *testing.T) {
	o, batches := damaged(t)
	o.down(true)
	o.edit(logfile.SegmentName(51, logfile.LogSuffix), func(b []byte) []byte { return b[:len(batches[0])] })
	if err := o.up(); err != nil {
		t.Fatal(err)
	}
	o.restartWithDoubt(true, 52)
	if _, err := o.AppendAsLeader(batch(t, 1, record.BuilderOptions{}, "later"), AppendOptions{LeaderEpoch: 3}); err != nil {
		t.Fatal(err)
	}
	o.restartWithDoubt(true, 61)
}

func TestKeepEndCopiesTheOldestBytesWithinItsLimit(t *testing.T) {
	o, batches := damaged(t)
	contents := func(names []string) (all []byte) {
		for _, name := range names {
			all = append(all, must(vfs.ReadFile(o.mem, name))(t)...)
		}
		return all
	}
	want := slices.Concat(batches[30:]...)
	kept := o.KeepEnd(30)
	if kept.Err != nil || len(kept.Files) != 3 || !bytes.Equal(contents(kept.Files), want) {
		t.Fatalf("kept %v", kept)
	}
	const room = 100
	f := must(o.mem.OpenFile(filepath.Join(folderPath, "earlier"+logfile.CutSuffix), os.O_RDWR|os.O_CREATE, 0o644))(t)
	if err := errors.Join(f.Truncate(MaxKeptBytes-int64(len(want))-room), f.Close()); err != nil {
		t.Fatal(err)
	}
	if kept = o.KeepEnd(30); kept.Err == nil || !bytes.Equal(contents(kept.Files), want[:room]) {
		t.Errorf("at the limit it kept %v", kept)
	}
}
