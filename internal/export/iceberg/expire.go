package iceberg

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// MaxExpired is the most snapshots that one call of Expire removes.
const MaxExpired = 500

// Expire removes old snapshots from a table that was just loaded with AllSnapshots, and returns their number.
//
//  1. Commit the removal, if no branch or tag has moved.
//  2. Load the table again. From now on each new snapshot builds on one that this version has.
//  3. Collect the files of the snapshots that are really gone, and take out those that this version uses.
//  4. Delete the rest. No file is deleted until all that may use it were read.
//
// No folder is listed, so the files of a commit that is under way are never at risk.
func (t *Table) Expire(ctx context.Context, s *Storage, now time.Time) (int, error) {
	if !t.MayExpire() || t.Current() == nil {
		return 0, nil
	}
	expired, err := t.expired(now)
	if len(expired) == 0 {
		return 0, err
	}
	expired = expired[:min(len(expired), MaxExpired)]
	if err := t.removeSnapshots(ctx, expired); err != nil {
		return 0, err
	}
	after, err := t.catalog.Load(ctx, t.name, AllSnapshots)
	if err == nil && after.UUID == t.UUID && after.MayExpire() {
		err = after.deleteFilesOf(ctx, s, expired, slices.Concat(t.Statistics, t.PartitionStatistics))
	}
	if err != nil {
		err = fmt.Errorf("files of expired snapshots are left for remove_orphan_files: %w", err)
	}
	return len(expired), err
}

// removeSnapshots sends an update for each snapshot, since Iceberg's Java library up to 1.8 refuses more in one.
// Not every catalog removes the statistics of a snapshot by itself.
func (t *Table) removeSnapshots(ctx context.Context, snapshots []*Snapshot) error {
	var unmoved, updates []object
	for name, ref := range t.Refs {
		unmoved = append(unmoved, assertRef(name, ref.snapshotID()))
	}
	for _, s := range snapshots {
		describes := func(file Statistics) bool { return file.Snapshot == s.ID }
		if slices.ContainsFunc(t.Statistics, describes) {
			updates = append(updates, object{"action": "remove-statistics", "snapshot-id": s.ID})
		}
		if slices.ContainsFunc(t.PartitionStatistics, describes) {
			updates = append(updates, object{"action": "remove-partition-statistics", "snapshot-id": s.ID})
		}
		updates = append(updates, object{"action": "remove-snapshots", "snapshot-ids": []int64{s.ID}})
	}
	return t.commit(ctx, unmoved, updates)
}
