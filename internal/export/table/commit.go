package table

import (
	"context"
	"errors"
	"maps"
	"net/http"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/export/iceberg"
)

var errMoved = errors.New("the table's offsets, history or partition spec have changed meanwhile, so the records are read again")

// commit adds the batch to the table. It checks table and topic even without records.
func (s *session) commit(ctx context.Context) error {
	if err := s.writeWaiting(ctx); err != nil {
		return err
	}
	if err := s.closeFiles(ctx, 0); err != nil {
		return err
	}
	var v version
	verified := false
	err := s.retry(ctx, func() (err error) {
		if v, err = s.load(ctx); err != nil {
			return err
		}
		if !verified {
			if err := s.verifyBatch(ctx, v); err != nil {
				return err
			}
			verified = true
		}
		return s.commitTo(ctx, v)
	})
	if err != nil {
		return err
	}
	if !maps.Equal(s.start, s.end) {
		s.start, s.backoff = maps.Clone(s.end), backoff{}
		s.commitGroup(ctx)
		s.report()
	}
	if !v.SameColumns(s.table.Table) {
		return s.adopt(v)
	}
	return nil
}

// checkVersion returns errMoved unless the batch's files suit a newer version of the table.
func (s *session) checkVersion(ctx context.Context, v version) error {
	switch {
	case v.state.origin != s.table.state.origin:
	case v.SpecID != s.table.SpecID && len(s.batch.uploaded) > 0:
	case v.LastColumnID < s.table.LastColumnID: // Nessie has taken the schema back, and will use its field ids again
	default:
		if err := v.checkHistory(ctx, s.Destination); !isFinal(err) { // else the next session decides
			return err
		}
	}
	return errMoved
}

func (s *session) commitTo(ctx context.Context, v version) error {
	if err := s.checkVersion(ctx, v); err != nil {
		return err
	}
	b := s.batch
	switch has := v.state.Positions.of(s.partitions); {
	case maps.Equal(has, s.end) && b.uncertain: // the reply was lost
		return nil
	case !maps.Equal(has, s.start):
		return errMoved
	case maps.Equal(has, s.end) && !v.foreign():
		return nil
	}
	maps.Copy(v.state.Positions, s.end)
	v.state.Bad += b.bad
	err := s.commitState(ctx, v, change{files: b.uploaded, last: b.last, first: b.first, begun: b.begun})
	b.uncertain = b.uncertain || !iceberg.HasStatus(err, http.StatusConflict)
	return err
}

func (s *session) report() {
	b := s.batch
	s.result.Commits++
	s.result.Rows += b.rows
	s.result.Bad += b.bad
	s.Notef("committed %s in %s", client.CountOf(b.rows, "row"), client.CountOf(len(b.uploaded), "file"))
	if b.bad > 0 {
		s.Notef("ottla: rows with a _kafka_error: %d; the first: %s", b.bad, display.Printable(b.firstProblem))
	}
}
