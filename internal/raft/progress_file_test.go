package raft

import (
	"bytes"
	"maps"
	"testing"

	"ottla/internal/metadata"
	"ottla/internal/vfs"
)

const testProgressFile = "data/" + ProgressFile

// noteProgress saves the progress of the folder's voter, and of two others.
func (w *written) noteProgress(t *testing.T) []byte {
	t.Helper()
	n, err := Open(w.options)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	transport := NewTransport(TransportOptions{NodeID: 1})
	defer transport.Close()
	transport.seen.note(ReplicaKey{2, metadata.UUID{2}}, progress{Epoch: 1, Acked: 5, Applied: 4})
	transport.seen.note(ReplicaKey{3, metadata.UUID{3}}, progress{Epoch: 1, Acked: 7, Applied: 6})
	content := transport.encodeProgress(n)
	w.put(t, testProgressFile, content)
	return content
}

func (w *written) put(t *testing.T, file string, content []byte) {
	t.Helper()
	if err := vfs.WriteFileAtomic(w.fs, file, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestNoFlippedBitChangesNotedProgress(t *testing.T) {
	w := writeFolder(t, 1, 3, false)
	content := w.noteProgress(t)
	want, err := readProgress(w.fs, "data")
	if err != nil || len(want) != 3 {
		t.Fatalf("read back as %v, %v", want, err)
	}
	for bit := range 8 * len(content) {
		flipped := bytes.Clone(content)
		flipped[bit/8] ^= 1 << (bit % 8)
		w.put(t, testProgressFile, flipped)
		got, _ := readProgress(w.fs, "data")
		maps.DeleteFunc(got, func(id int32, e progressEntry) bool { return e == want[id] })
		if len(got) > 0 {
			t.Fatalf("%s is read as %v", flipped, got)
		}
	}
}

func TestProgressOfAnEarlierReleaseIsNeitherDamageNorTrusted(t *testing.T) {
	w := writeFolder(t, 1, 0, false)
	w.put(t, testProgressFile, []byte(`{"2":{"directory":"AgAAAAAAAAAAAAAAAAAAAA","epoch":5,"acked":9,"applied":9}}`))
	if got, err := readProgress(w.fs, "data"); err != nil || len(got) > 0 {
		t.Errorf("read as %v, %v", got, err)
	}
}

func TestNotedEndIsNotCut(t *testing.T) {
	whole := writeFolder(t, 1, 3, false)
	whole.noteProgress(t)
	size := whole.size(t, firstSegment)

	w := whole.clone()
	w.flip(t, firstSegment, size-1)
	w.mustRefuse(t, firstSegment, ProgressFile)
	w.remove(t, testProgressFile)
	w.mustRecover(t, 2)

	w = whole.clone()
	w.truncate(t, firstSegment, 0)
	w.mustRefuse(t, testFolder, ProgressFile)
	w.remove(t, testFolder+"/"+quorumStateFile)
	w.mustRefuse(t, testFolder+"/"+quorumStateFile, "a vote may be lost")
}

func TestOwnProgressAllowsWhatALaterLeaderRemoves(t *testing.T) {
	had := ownProgress{Epoch: 3, End: 20, Committed: 10}
	for _, row := range []struct {
		epoch   int32
		end     int64
		damaged bool
	}{{3, 20, false}, {3, 19, true}, {4, 10, false}, {4, 9, true}, {2, 20, true}} {
		l := &loading{store: &store{vote: &quorumState{epoch: row.epoch}}, had: had, snapshot: &snapshot{}, scan: &logScan{index: newIndex(anchor{offset: row.end})}}
		if err := l.checkOwnProgress(); isCorrupt(err) != row.damaged {
			t.Errorf("%+v: %v", row, err)
		}
	}
}

func TestNoFlippedBitChangesTheVote(t *testing.T) {
	w := writeFolder(t, 2, 0, false)
	file := testFolder + "/" + quorumStateFile
	want, err := openQuorumState(w.fs, testFolder)
	if err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * w.size(t, file) {
		w.flipBit(t, file, bit/8, 1<<(bit%8))
		if got, err := openQuorumState(w.fs, testFolder); err == nil && (got.epoch != want.epoch || got.vote != want.vote || got.leader != want.leader) {
			t.Fatalf("bit %d: read as %+v", bit, got)
		}
		w.flipBit(t, file, bit/8, 1<<(bit%8))
	}
}
