package raft

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ottla/internal/metadata"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// withTail makes a folder with two epochs below its newest snapshot, and one above. It also returns
// the position of that last epoch in an only segment.
func withTail(t *testing.T) (w *written, tail int64) {
	t.Helper()
	w = writeMore(t, writeFolder(t, 2, 2, true), 3)
	return w, lastEpoch(t, w, 3)
}

// mustRepair opens the folder twice. It requires all proposals, one report about a file, and
// files without a fault.
func (w *written) mustRepair(t *testing.T, file string) {
	t.Helper()
	var reported []string
	w.options.Repaired = func(file, _ string) { reported = append(reported, file) }
	for range 2 {
		w.mustRecover(t, len(w.names))
	}
	if problems, err := w.verifyAll(w.fs); err != nil || len(problems) > 0 || !slices.Equal(reported, []string{file}) {
		t.Fatalf("reported %v, want %s; verify finds %v, %v", reported, file, problems, err)
	}
}

func TestStartRepairsWhatASnapshotCovers(t *testing.T) {
	whole, tail := withTail(t)
	mark := logfile.InventoryMarkPath("data", 7)
	if err := writeContent(whole.fs, mark, ""); err != nil {
		t.Fatal(err)
	}
	for pos := int64(0); pos < tail; pos += step() {
		for _, bit := range []byte{0x01, 0x04} {
			w := whole.clone()
			w.flipBit(t, firstSegment, pos, bit)
			damaged := w.content(t)[firstSegment]
			w.mustRepair(t, firstSegment)
			after := w.content(t)
			if _, marked := after[mark]; !marked || after[filepath.Join(testFolder, damagedFile)] != damaged {
				t.Fatalf("byte %d: the mark or the damaged bytes are gone: %v", pos, w.contents(t))
			}
		}
	}
}

func TestStartRepairsCoveredSegments(t *testing.T) {
	whole := writeMore(t, writeSegments(t, 2, 8, true, 500), 8)
	segments, _ := listSegments(whole.fs, testFolder)
	for i := 1; segments[i+1].base <= whole.snapshots[1].EndOffset; i++ {
		w := whole.clone()
		w.flip(t, segments[i].path, 70)
		w.mustRepair(t, segments[i].path)
		w = whole.clone()
		w.remove(t, segments[i].path)
		w.mustRepair(t, segments[i+1].path)
	}
}

// Only the progress file tells that the damaged end of a log had nothing after the snapshot.
func TestStartRepairsACoveredEnd(t *testing.T) {
	whole := writeFolder(t, 1, 5, true)
	whole.flip(t, firstSegment, whole.size(t, firstSegment)-5)
	for more := int64(-1); more <= 1; more++ {
		w := whole.clone()
		own := ownProgress{Epoch: 1, Committed: whole.snapshots[0].EndOffset + more}
		entry := fmt.Appendf(nil, `{"node":1,"directory":%q,"own":{"leaderEpoch":1,"committed":%d}}`, metadata.FormatUUID(w.options.DirectoryID), own.Committed)
		if err := writeContent(w.fs, "data/"+ProgressFile, fmt.Sprintf(`{"1":%s}`, logfile.WithJSONChecksum(entry))); err != nil {
			t.Fatal(err)
		}
		if more == 0 {
			w.mustRepair(t, firstSegment)
		} else {
			w.mustRefuse(t, firstSegment)
		}
	}
}

func TestOnlyAnIntactSnapshotCovers(t *testing.T) {
	whole, tail := withTail(t)
	whole.flip(t, whole.snapshots[1].file(testFolder), 300)
	w := whole.clone()
	w.flip(t, firstSegment, tail-5)
	w.mustRefuse(t, w.snapshots[1].file(testFolder), "the log does not lead from there")
	whole.flip(t, firstSegment, 70) // the older snapshot covers this
	whole.mustRecover(t, len(whole.names))
}

func TestCrashDuringTheRepairOfAStart(t *testing.T) {
	for _, segmentBytes := range []int32{0, 700} {
		w := writeMore(t, writeSegments(t, 2, 5, true, segmentBytes), 8)
		w.flip(t, firstSegment, 70)
		w = w.clone()
		w.options.FS = vfs.NewFault(w.fs, vfs.Rule{Op: vfs.OpChange, Hook: func(vfs.Event) { w.mustSurviveACrash(t) }})
		w.mustRecover(t, len(w.names))
	}
}

func (w *written) mustSurviveACrash(t *testing.T) {
	for seed := range uint64(5) {
		o := testOptions(w.fs.CrashClone(vfs.CrashOptions{Seed: seed, KeepProbability: float64(seed) / 4}))
		if state, _, err := recoverState(&o); err != nil || !slices.Equal(state, w.names) {
			t.Errorf("after a crash: %d of %d proposals, %v", len(state), len(w.names), err)
		}
	}
}

func TestRecoveryReadsPastCoveredDamage(t *testing.T) {
	for _, lostVote := range []bool{false, true} {
		w := &written{fs: vfs.NewMem()}
		w.options = testOptions(w.fs)
		level := &metadata.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.MaxLevel}
		state := newOwner()
		n := startNode(t, w.options, state)
		term := untilLeads(n, state)
		for _, m := range []metadata.Message{level, &metadata.TopicRecord{Name: "later", TopicID: metadata.UUID{1}}} {
			if _, done := n.Propose(term, metadata.MaxLevel, []metadata.Message{m}); <-done != nil {
				t.Fatal("not committed")
			}
		}
		closeNode(t, n)
		m, mark := snapshotMeta{id: SnapshotID{2, term}, index: 2, voters: newVoters(&w.options)}, logfile.InventoryMarkPath("data", 7)
		if err := errors.Join(writeSnapshot(w.fs, testFolder, m, 0, slices.Values([]metadata.Message{level})), writeContent(w.fs, mark, "")); err != nil {
			t.Fatal(err)
		}
		w.flip(t, firstSegment, 70)
		if lostVote {
			w.flip(t, filepath.Join(testFolder, quorumStateFile), 0)
		}
		survivor, err := ReadSurvivor(w.options)
		if err != nil || (survivor.Damage != nil) != lostVote {
			t.Fatal(survivor, err)
		}
		if err := survivor.Recover("data/backup", survivor.Image.Records()); err != nil {
			t.Fatal(err)
		}
		w.names = []string{"later"}
		w.mustRecover(t, 1)
		w.size(t, mark)
	}
}

func TestVerifyReadsPastCoveredDamage(t *testing.T) {
	w, tail := withTail(t)
	writeMore(t, w, 1) // its LeaderChange proves that the epoch before it was synced
	w.flip(t, firstSegment, 70)
	w.flip(t, firstSegment, tail+70)
	problems, err := Verify(w.fs, "data", w.options.Codecs)
	if err != nil || len(problems) != 2 || !strings.Contains(problems[0].Message, "the next start repairs") || problems[1].Pos != tail {
		t.Fatal(problems, err)
	}
}
