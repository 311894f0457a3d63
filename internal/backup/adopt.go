package backup

import (
	"context"
	"fmt"
	"slices"

	"ottla/internal/backup/point"
	"ottla/internal/tier"
)

// checkOwn fails if the bucket has a newer point than the catalog knows of. The cluster has then
// started from older disks, and a point of its own would hide the newer records.
func (w *writer) checkOwn(ctx context.Context) error {
	c := w.index.catalog
	newest, err := point.Newest(ctx, c.Store)
	if err != nil {
		return fmt.Errorf("list the points: %w", err)
	}
	x, err := readIndex(ctx, c)
	if err != nil {
		return err
	}
	last, err := readLast(ctx, c)
	if err != nil {
		return err
	}
	other := ""
	if newest != (point.Name{}) && (newest.Series.Number >= x.Next || newest.Series == last.Series && newest.Number > last.Number) {
		other = newest.Key()
	}
	if err := c.NoteOtherPoints(ctx, other); err != nil {
		return err
	}
	return c.CheckOwners(ctx)
}

// Adopt adds the points in the bucket to the index. They expire as if they were made now.
func (s *Service) Adopt(ctx context.Context, c *tier.Catalog) error {
	names, err := point.List(ctx, c.Store)
	if err != nil || len(names) == 0 {
		return err
	}
	if err := s.leadershipOf(c).adoptKept(ctx); err != nil {
		return err
	}
	newest := names[len(names)-1]
	if err := writeLast(ctx, c, newest); err != nil {
		return err
	}
	return s.leadershipOf(c).index.update(ctx, func(x *index) {
		for _, series := range point.BySeries(names) {
			x.add(series[0])
		}
		// The other has let the lower ones expire.
		x.Firsts = slices.DeleteFunc(x.Firsts, func(n point.Name) bool { return n.Series.Number < names[0].Series.Number })
		x.Next = max(x.Next, newest.Series.Number+1)
		x.Adopted = x.Next
	})
}
