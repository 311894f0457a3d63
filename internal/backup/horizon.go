package backup

import (
	"context"
	"fmt"

	"ottla/internal/backup/point"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
)

// Horizon says what no present or future point needs. current must have been read before the call.
func (s *Service) Horizon(ctx context.Context, c *tier.Catalog, current []extent.Head) (h tier.Horizon, _ error) {
	x, err := readIndex(ctx, c)
	switch {
	case err != nil:
		return h, err
	case x.Oldest == x.Next:
		return tier.Horizon{Heads: current}, nil
	case x.Off != 0 && len(x.Firsts) == 1 && x.Off+s.o.Config.Backup.Retention.Milliseconds() <= s.o.Expiry():
		// The last series of a backup that has ended must not keep what was uploaded since.
		heads, err := s.headsOf(ctx, c, x.Firsts[0], true)
		for i := range heads {
			h.Heads, h.Keep = current, append(h.Keep, &heads[i])
		}
		return h, err
	case len(x.Firsts) == 0 || x.Firsts[0].Series.Number != x.Oldest || x.Oldest < x.Adopted:
		return h, nil // a point with unknown heads may exist, or still arrive
	}
	h.Heads, err = s.headsOf(ctx, c, x.Firsts[0], false)
	return h, err
}

// horizon has the heads of a point.
type horizon struct {
	first point.Name
	last  bool
	heads []extent.Head
}

// headsOf returns the heads of the first or the last point of a series. It returns none if that
// is damaged, which the check reports.
func (s *Service) headsOf(ctx context.Context, c *tier.Catalog, first point.Name, last bool) ([]extent.Head, error) {
	if cached := s.horizon.Load(); cached != nil && cached.first == first && cached.last == last {
		return cached.heads, nil
	}
	names, err := []point.Name{first}, error(nil)
	if last {
		names, err = point.ListSeries(ctx, c.Store, first.Series)
	}
	var p *point.Point
	if err == nil && len(names) > 0 {
		p, err = point.Read(ctx, c.Store, names, names[len(names)-1])
	}
	if err != nil && !extent.IsDamage(err) {
		return nil, fmt.Errorf("the oldest restore point: %w", err)
	} else if p == nil {
		return nil, nil
	}
	h := &horizon{first: first, last: last}
	for _, k := range point.SortedKeys(p.Heads) {
		h.heads = append(h.heads, p.Heads[k])
	}
	s.horizon.Store(h)
	return h.heads, nil
}
