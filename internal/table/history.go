package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"ottla/internal/iceberg"
)

var (
	errRolledBack = stopf("the table was rolled back, so its offsets do not say which rows it has: --accept-rollback writes the missing ones again")
	errUnproven   = stopf("the table may have been rolled back, and the snapshots that would tell have expired: " +
		"if it lacks only rows that were deleted on purpose, --accept-deletions continues; else write to a new table")
)

// foreign reports whether another engine has made the current snapshot. A writer then commits
// even without records, while the history still proves that this was no rollback.
func (v version) foreign() bool { return v.SnapshotID != v.state.Snapshot }

// checkHistory returns an error unless the current snapshot descends from that of the state.
// Where the catalog shows too few snapshots, the manifests may still prove that.
func (v version) checkHistory(ctx context.Context, storage *iceberg.Storage) error {
	if err := v.checkSnapshots(); !errors.Is(err, errUnproven) {
		return err
	}
	switch proven, err := storage.BuildsOn(ctx, v.Current(), v.state.Snapshot, cmp.Or(v.state.Appended, v.state.Sequence)); {
	case err != nil:
		return fmt.Errorf("checking whether the table was rolled back: %w", err)
	case !proven:
		return errUnproven
	}
	return nil
}

func (v version) checkSnapshots() error {
	var oldest *iceberg.Snapshot
	for s := range v.Ancestors {
		switch {
		case s.ID == v.state.Snapshot:
			return nil
		case s.Sequence < v.state.Sequence || s.Summary[stateKey] != "":
			return errRolledBack
		}
		oldest = s
	}
	kept := v.Snapshot(v.state.Snapshot) != nil
	switch {
	case v.state.Snapshot == 0:
	case oldest != nil && v.Versioned(): // a rollback would have taken the state back too
	case oldest == nil || kept && oldest.Parent == 0:
		return errRolledBack
	case oldest.Parent == v.state.Snapshot:
	case kept || v.Current().Total(iceberg.TotalRecords) != v.state.Rows:
		return errUnproven
	}
	return nil
}

// stateOfRows returns the state that belongs to the current snapshot.
func (v version) stateOfRows(ctx context.Context, storage *iceberg.Storage) (_ state, err error) {
	for s := range v.Ancestors {
		text := s.Summary[stateKey]
		if text == "" {
			continue
		}
		if text == stateInList {
			if text, err = storage.ListHeader(ctx, s, stateKey); err != nil {
				return state{}, err
			}
		}
		if text == "" {
			return state{}, stopf("the table was rolled back, and %s has lost its offsets: undo the rollback, or write to a new table", s.ManifestList)
		}
		return parseState(text)
	}
	if v.Current().Total(iceberg.TotalRecords) == 0 {
		return parseState("")
	}
	return state{}, stopf("the table was rolled back, and the snapshots with its offsets have expired: undo the rollback, or write to a new table")
}
