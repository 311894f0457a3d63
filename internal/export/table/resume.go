package table

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
)

// resume returns a session at the table's offsets. If they must change first, it commits that.
func (w *writer) resume(ctx context.Context, partitions []int32) (*session, error) {
	v, err := w.load(ctx)
	if err != nil {
		return nil, err
	}
	t, err := w.lookUp(ctx, w.Topic)
	if err != nil {
		return nil, err
	}
	moved := v.state.origin != t.origin()
	changed := moved || v.foreign() || w.expires(v) != v.expires()
	if err := w.chooseState(ctx, &v, t); err != nil {
		return nil, err
	}
	verified := partitions
	if moved { // for all writers
		verified = t.partitions()
	}
	if err := w.verifyState(ctx, t, v.state, verified); err != nil {
		return nil, err
	}
	gaps := t.gaps(v.state.Positions.of(partitions))
	if len(gaps) > 0 && !w.AcceptGap {
		return nil, gapError(gaps)
	}
	for _, g := range gaps {
		w.Notef("ottla: %s were deleted, and the table continues without them", g)
		v.state.skip(g)
	}
	w.followCompaction(t, v.state.Positions.of(partitions))
	w.noteTombstones(ctx, t, v, w.Now(), w.noteOnce)
	s := &session{writer: w, partitions: partitions, start: v.state.Positions.of(partitions), decoder: rows.NewDecoder(v.rowOptions(w.Rows))}
	if err := s.adopt(v); err != nil {
		return nil, err
	}
	w.expiry.observe(w.expires(v), v.LastSequence)
	w.expire(ctx) // first, since the catalog may refuse any commit that adds to the metadata
	if changed || len(gaps) > 0 {
		err = w.commitState(ctx, v, change{})
	}
	return s, err
}

// followCompaction moves the end of each partition in which an earlier session or another writer may have passed a gap.
func (w *writer) followCompaction(t topic, at positions) {
	if w.began == nil {
		w.began = at
	}
	for number, p := range at {
		if w.planned.Movable && p.Offset > w.began[number].Offset {
			w.first.bounds[number] = t.bounds[number]
		}
	}
}

// verifyState checks some partitions, and commits their checkpoints.
func (w *writer) verifyState(ctx context.Context, t topic, s state, partitions []int32) error {
	at := s.Positions.of(partitions)
	groups := slices.Compact([]string{cmp.Or(s.Group, w.group), w.group}) // the prefix may have changed
	switch err := w.verify(ctx, t, s, at, groups); {
	case w.accepts(err):
		w.Notef("ottla: the table continues without proof that its offsets still mean the same records")
	case err != nil:
		return err
	}
	return w.commitCheckpoints(ctx, t, at)
}

func (w *writer) accepts(err error) bool { return w.AcceptUnverified && errors.Is(err, errUnverified) }

// chooseState replaces the state of a table that is new, was rolled back, or continues in a copy of its topic.
func (w *writer) chooseState(ctx context.Context, v *version, t topic) error {
	switch err := v.checkHistory(ctx, w.Destination); {
	case (errors.Is(err, errRolledBack) || errors.Is(err, errOutdated)) && w.AcceptRollback:
		if v.state, err = v.stateOfRows(ctx, w.Storage); err != nil {
			return err
		}
		if err := v.checkNoLaterRows(ctx, w.Storage, t.partitions()); err != nil {
			return err
		}
		v.state.Appended = 0 // the abandoned snapshots have those rows too
		w.Notef("ottla: the table continues from the offsets of its current snapshot, and its missing rows are written again")
	case errors.Is(err, errUnproven) && w.AcceptDeletions:
		w.Notef("ottla: the table continues without the rows that were removed from it")
	case err != nil:
		return err
	}
	if w.AcceptCopy && v.state.Topic == t.name && v.state.origin != t.origin() {
		return w.moveTo(ctx, t, &v.state)
	}
	if v.state.Topic != "" {
		return nil
	}
	if v.Current().Total(iceberg.TotalRecords) != 0 {
		return stopf("table %s has rows but no offsets, so records could be repeated: write to a new or empty table", w.Table)
	}
	if !w.expires(*v) && v.MayExpire() {
		w.Notef("ottla: the writer does not expire the snapshots of this table: use --expire-snapshots, unless the catalog or another job does that")
	}
	v.state.Topic, v.state.origin = t.name, t.origin()
	for number, b := range t.bounds {
		v.state.Positions[number] = position{Offset: b.Start, Epoch: -1}
	}
	return nil
}
