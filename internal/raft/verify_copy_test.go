package raft

import (
	"errors"
	"testing"

	"ottla/internal/vfs"
)

func TestCopiesOfTheMetadataAreReadBack(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	meta := snapshotMeta{voters: newVoters(&o)}
	if err := errors.Join(mem.MkdirAll("/good", 0o755), mem.MkdirAll("/bad", 0o755)); err != nil {
		t.Fatal(err)
	}
	disk := vfs.NewFault(mem, vfs.DamageOnRead(mem, "/bad/", 1))
	err := writeSnapshot(disk, "/bad", meta, 5, noRecords)
	if ids, _, _ := listSnapshots(mem, "/bad"); !errors.Is(err, vfs.ErrDiffers) || len(ids) > 0 {
		t.Errorf("snapshots %v: %v", ids, err)
	}
	if err := writeSnapshot(disk, "/good", meta, 5, noRecords); err != nil {
		t.Fatal(err)
	}
	if err := copyFolder(disk, "/good", "/bad"); !errors.Is(err, vfs.ErrDiffers) {
		t.Errorf("the copy of a recovery: %v", err)
	}
}
