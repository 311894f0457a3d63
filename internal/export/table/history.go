package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/export/iceberg"
)

var (
	errRolledBack = stopf("the table was rolled back, so its offsets do not say which rows it has. To write the missing rows again, give --accept-rollback")
	errUnproven   = stopf("the table may have been rolled back, and the snapshots that would show it have expired. " +
		"If it lacks only rows that were deleted on purpose, continue with --accept-deletions. Otherwise, write to a new table")
	// errNoParent holds unless the files disprove it: some catalogs clear the id of a parent that expires.
	errNoParent = fmt.Errorf("%w", errRolledBack)
	errOutdated = stopf("the table's property %s is missing or outdated: --accept-rollback restores it from the current snapshot", stateKey)
	errCopied   = stopf("the table's properties seem to be copied from another table, whose offsets and field ids differ: "+
		"remove the properties %s and %s", stateKey, iceberg.IdentitiesProperty)
)

// foreign reports whether another engine has made the current snapshot. A writer then commits
// even without records, while the history still proves that this was no rollback.
func (v version) foreign() bool { return v.SnapshotID != v.state.Snapshot }

// copied reports whether the table has a writer's properties, but no sign that a writer has committed to it.
// The group tells the table's UUID also in a state of release 0.5.0.
func (v version) copied() bool {
	if v.state.Topic == "" && v.Properties[iceberg.IdentitiesProperty] == "" || strings.HasSuffix(v.state.Group, v.groupSuffix()) {
		return false
	}
	return !slices.ContainsFunc(v.Snapshots, func(s *iceberg.Snapshot) bool { return s.Summary[stateKey] != "" })
}

// checkHistory returns an error unless the current snapshot descends from that of the state.
// Where the catalog shows too few snapshots, the files may still prove that.
func (v version) checkHistory(ctx context.Context, d Destination) error {
	if v.copied() {
		return errCopied
	}
	doubt := v.checkSnapshots()
	if !errors.Is(doubt, errUnproven) && !errors.Is(doubt, errNoParent) {
		return doubt
	}
	switch proven, err := v.provenByFiles(ctx, d); {
	case err != nil:
		return fmt.Errorf("checking whether the table was rolled back: %w", err)
	case !proven:
		return doubt
	}
	return nil
}

func (v version) seemsCompacted() bool {
	return v.Snapshot(v.state.Snapshot) == nil && v.Current().Total(iceberg.TotalRecords) == v.state.Rows
}

// provenByFiles tries the cheapest proof first. The rows come before the metadata log, which not every catalog has.
func (v version) provenByFiles(ctx context.Context, d Destination) (bool, error) {
	if v.seemsCompacted() && v.state.Rows == 0 {
		return true, nil
	}
	proven, err := d.Storage.BuildsOn(ctx, v.Current(), v.state.Snapshot, cmp.Or(v.state.Appended, v.state.Sequence))
	if err != nil || proven {
		return proven, err
	}
	proven, err = v.provenByRows(ctx, d)
	if proven || err != nil && !errors.Is(err, errNoOffsets) {
		return proven, err
	}
	return v.Descends(ctx, d.Storage, v.state.Snapshot, v.state.Sequence)
}

// provenByRows accepts deletions and compactions, which may leave none of the writer's files. Each
// rollback that loses rows loses all rows of the last commit, so one of those is enough.
func (v version) provenByRows(ctx context.Context, d Destination) (proven bool, _ error) {
	if v.state.LastRow == nil {
		return v.provenByTopic(ctx, d)
	}
	from := positions{v.state.LastRow.Partition: {Offset: v.state.LastRow.Offset}}
	for number, offset := range v.state.AppendedFrom {
		from[number] = position{Offset: offset}
	}
	err := v.findRows(ctx, d.Storage, from, func(rowID) {
		proven = true
		clear(from)
	})
	return proven, err
}

// provenByTopic is for a state of release 0.5.0, which names no row. The table must have the newest record
// that is left in each partition. That may be older than the last commit, so the number of rows must agree too.
func (v version) provenByTopic(ctx context.Context, d Destination) (bool, error) {
	if !v.seemsCompacted() {
		return false, nil
	}
	t, err := d.lookUp(ctx, v.state.Topic)
	if err != nil {
		return false, err
	}
	missing := positions{}
	for number, p := range v.state.Positions {
		r, err := d.newestBefore(ctx, t, number, min(p.Offset, t.bounds[number].End))
		if err != nil {
			return false, err
		}
		if r != nil {
			missing[number] = position{Offset: r.Offset}
		}
	}
	err = v.findRows(ctx, d.Storage, missing, func(row rowID) { delete(missing, row.Partition) })
	return err == nil && len(missing) == 0, err
}

func (v version) checkSnapshots() error {
	var oldest *iceberg.Snapshot
	for s := range v.Ancestors {
		switch {
		case s.ID == v.state.Snapshot:
			return nil
		case s.Sequence > v.state.Sequence && s.Summary[stateKey] != "":
			return errOutdated
		case s.Sequence < v.state.Sequence || s.Summary[stateKey] != "":
			return errRolledBack
		}
		oldest = s
	}
	kept := v.Snapshot(v.state.Snapshot) != nil
	switch {
	case v.state.Snapshot == 0:
	case oldest != nil && v.Versioned(): // a rollback would have taken the state back too
	case oldest == nil:
		return errRolledBack
	case kept && oldest.Parent == 0:
		return errNoParent
	case oldest.Parent == v.state.Snapshot:
	default:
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

// checkNoLaterRows fails if another engine has put rows back that follow the result of stateOfRows.
func (v version) checkNoLaterRows(ctx context.Context, storage *iceberg.Storage, partitions []int32) error {
	if !v.foreign() || v.Current().Total(iceberg.TotalRecords) == 0 {
		return nil
	}
	remedy := fmt.Sprintf("roll back to snapshot %d, or undo the rollback", v.state.Snapshot)
	var found *rowID
	later := v.state.Positions.of(partitions)
	err := v.findRows(ctx, storage, later, func(row rowID) {
		found = &row
		clear(later)
	})
	switch {
	case errors.Is(err, errNoOffsets):
		return stopf("another engine may have put rows back, and %w to tell: %s", err, remedy)
	case found != nil:
		return stopf("another engine has put rows back that would be repeated, such as offset %d of partition %d: %s", found.Offset, found.Partition, remedy)
	}
	return err
}
