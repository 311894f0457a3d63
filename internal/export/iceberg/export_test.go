package iceberg

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/avro/ocf"
)

// SplitLocation is for the tests outside the package, which need package tabletest.
var SplitLocation = splitLocation

// MostManifests plans the merges of commits with one file each, and returns the longest list.
func MostManifests(commits int) (most int) {
	var list []manifest
	names := 0
	add := func(files int64) {
		names++
		list = append(list, manifest{"manifest_path": ownPrefix + strconv.Itoa(names), "added_files_count": files, "manifest_length": 300 * files})
	}
	for range commits {
		var merged []manifest
		if merged, list = planMerge(list, Spec{}); merged != nil {
			add(mergeCount * merged[0].liveFiles())
		}
		add(1)
		most = max(most, len(list))
	}
	return most
}

// Overwrite commits as another engine does. Its one manifest has the table's files, and removes some of them.
func (t *Table) Overwrite(ctx context.Context, s *Storage, removed ...string) error {
	a, err := t.Append(ctx, s, nil, time.Now())
	if err != nil {
		return err
	}
	p, _ := t.Partitioner()
	m := manifest{
		"manifest_path": t.folder("metadata") + strconv.FormatInt(a.ID, 10) + "-m0.avro", "manifest_length": 1, "partition_spec_id": 0,
		"added_snapshot_id": a.ID, "sequence_number": a.Sequence, "added_files_count": 0, "existing_files_count": 0, "deleted_files_count": len(removed),
		"added_rows_count": 0, "existing_rows_count": 0, "deleted_rows_count": 0,
	}
	_, err = s.putAvro(ctx, m.location(), entrySchema(p), nil, func(w *ocf.Writer) (err error) {
		for _, old := range a.list {
			err = errors.Join(err, readAvro(ctx, s, old.location(), func(e entry) error {
				if e.Status == statusDeleted {
					return nil
				}
				if e.Status = statusDeleted; !slices.Contains(removed, e.File.Location) {
					e.Status, m["existing_files_count"] = statusExisting, m.liveFiles()+1
				}
				e.Sequence = cmp.Or(e.Sequence, new(old.number("sequence_number")))
				return w.Encode(&e)
			}))
		}
		return err
	})
	a.list, a.ManifestList = []manifest{m}, m.location()+"-list.avro"
	return errors.Join(err, a.WriteList(ctx), a.Commit(ctx))
}

// DeleteInSmallSteps lowers maxGarbage for a test that does not run in parallel.
func DeleteInSmallSteps() (restore func()) {
	before := maxGarbage
	maxGarbage = 1
	return func() { maxGarbage = before }
}
