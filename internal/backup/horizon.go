package backup

import (
	"context"
	"errors"
	"fmt"

	"ottla/internal/backup/point"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
)

// Horizon says what no present or future point needs. current must have been read before the call.
func (s *Service) Horizon(ctx context.Context, c *tier.Catalog, current []extent.Head) (tier.Horizon, error) {
	h, err := s.horizonOfSeries(ctx, c, current)
	if err != nil {
		return h, err
	}
	all, err := readKept(ctx, c)
	if err != nil {
		return h, err
	}
	for _, k := range all {
		heads, err := s.headsOf(ctx, c, k.Point, false)
		if err != nil || heads == nil { // what it names is not known
			return tier.Horizon{}, err
		}
		for i := range heads {
			h.Keep = append(h.Keep, &heads[i])
		}
	}
	s.forgetHeads(len(all) + 2)
	return h, nil
}

func (s *Service) horizonOfSeries(ctx context.Context, c *tier.Catalog, current []extent.Head) (h tier.Horizon, _ error) {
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

// headsKey names a result of headsOf.
type headsKey struct {
	point point.Name
	last  bool
}

// forgetHeads limits the results that headsOf remembers.
func (s *Service) forgetHeads(limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.heads) > limit {
		clear(s.heads)
	}
}

// headsOf returns the heads of a point, or of the last one of its series. It returns none if that
// is damaged, which the check reports.
func (s *Service) headsOf(ctx context.Context, c *tier.Catalog, name point.Name, last bool) ([]extent.Head, error) {
	s.mu.Lock()
	heads, known := s.heads[headsKey{name, last}]
	s.mu.Unlock()
	if known {
		return heads, nil
	}
	names, wanted, err := []point.Name{name}, name, error(nil)
	if last || name.Number > 0 {
		names, err = point.ListSeries(ctx, c.Store, name.Series)
	}
	var p *point.Point
	if err == nil && len(names) > 0 {
		if last {
			wanted = names[len(names)-1]
		}
		p, err = point.Read(ctx, c.Store, names, wanted)
	}
	if err != nil && !extent.IsDamage(err) && !errors.Is(err, point.ErrNoPoint) {
		return nil, fmt.Errorf("read a restore point: %w", err)
	} else if p == nil {
		return nil, nil
	}
	heads = make([]extent.Head, 0, len(p.Heads))
	for _, k := range point.SortedKeys(p.Heads) {
		heads = append(heads, p.Heads[k])
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heads[headsKey{name, last}] = heads
	return heads, nil
}
