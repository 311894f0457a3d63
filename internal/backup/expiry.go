package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
)

// maxKept limits the number of series, and so the size of the index.
const maxKept = 10_000

// expiry removes whole series.
//
//  1. It tells readers, by the object point.OldestKey, that the lower series have expired.
//  2. It records that in the index, which moves the Horizon.
//  3. It deletes their points and packs, and looks again once in a while for delayed uploads.
type expiry struct {
	*Service
	index *indexWriter
	// swept is the Oldest of the last step 3, which is due again at again.
	swept int64
	again time.Duration
}

func (s *Service) runExpiry(ctx context.Context, index *indexWriter) {
	e := expiry{Service: s, index: index}
	interval := s.o.Config.Backup.Interval
	for pause := interval; sleep(ctx, pause); {
		if err := e.run(ctx); err == nil || errors.Is(err, tier.ErrTooEarly) || ctx.Err() != nil {
			pause = interval
		} else {
			s.o.Log.Warn("expired restore points are not deleted yet", "error", err)
			pause = min(2*pause, overdue*interval)
		}
	}
}

func (e *expiry) run(ctx context.Context) error {
	c := e.index.catalog
	x, err := readIndex(ctx, c)
	if err != nil {
		return err
	}
	mayDelete := sync.OnceValue(func() error { return c.MayDelete(ctx) })
	if oldest := min(x.oldestFor(time.UnixMilli(e.o.Expiry()), e.o.Config.Backup.Retention), oldestInUse(e.o.Image())); oldest > x.Oldest {
		if err := mayDelete(); err != nil {
			return err
		}
		if err := c.Store.Put(ctx, point.OldestKey(oldest), bytes.NewReader(nil), 0); err != nil {
			return err
		}
		if err := e.index.expire(ctx, oldest); err != nil {
			return err
		}
		x.Oldest = oldest
	}
	if x.Oldest == 0 || x.Oldest == e.swept && e.o.Elapsed() < e.again {
		return nil
	}
	for _, folder := range []string{point.Points, point.Packs} {
		if err := deleteBelow(ctx, c, folder, x.Oldest, mayDelete); err != nil {
			return err
		}
	}
	e.swept, e.again = x.Oldest, e.o.Elapsed()+e.o.Config.Bucket.SweepInterval
	return nil
}

// oldestFor returns the lowest series that is needed to restore every moment of the retention.
// A series from the future had a wrong clock. It must not keep all later ones until then.
func (x *index) oldestFor(now time.Time, retention time.Duration) int64 {
	sinceMs := now.Add(-retention).UnixMilli()
	if x.Off != 0 && x.Off <= sinceMs {
		return x.Next
	}
	kept := x.Firsts[max(0, len(x.Firsts)-maxKept):]
	if len(kept) == 0 {
		return x.Oldest
	}
	oldest := kept[0]
	for _, next := range kept[1:] {
		if next.Time <= sinceMs {
			oldest = next
		} else if next.Time <= now.UnixMilli() {
			break
		}
	}
	return oldest.Series.Number
}

// deleteBelow stops listing at the first series that stays.
func deleteBelow(ctx context.Context, c *tier.Catalog, folder string, oldest int64, mayDelete func() error) error {
	for o, err := range c.Store.List(ctx, folder) {
		series, ours := point.SeriesOf(o.Key)
		if err != nil || ours && series >= oldest {
			return err
		}
		if !ours {
			continue
		}
		if err := mayDelete(); err != nil {
			return err
		}
		if err := c.Store.Delete(ctx, o.Key); err != nil {
			return err
		}
	}
	return nil
}

// Horizon returns heads such that no present or future point needs older ones. current must have
// been read before the call.
func (s *Service) Horizon(ctx context.Context, c *tier.Catalog, current []extent.Head) ([]extent.Head, error) {
	x, err := readIndex(ctx, c)
	switch {
	case err != nil:
		return nil, err
	case x.Oldest == x.Next:
		return current, nil
	case len(x.Firsts) == 0 || x.Firsts[0].Series.Number != x.Oldest:
		return nil, nil // a point with unknown heads may exist, or still arrive
	}
	if cached := s.horizon.Load(); cached != nil && cached.point == x.Firsts[0] {
		return cached.heads, nil
	}
	first, err := point.ReadChange(ctx, c.Store, x.Firsts[0])
	if err != nil {
		return nil, fmt.Errorf("the oldest restore point: %w", err)
	}
	h := &horizon{point: first.Name}
	for _, k := range point.SortedKeys(first.Heads) {
		h.heads = append(h.heads, first.Heads[k])
	}
	s.horizon.Store(h)
	return h.heads, nil
}

// horizon has the heads of the oldest point.
type horizon struct {
	point point.Name
	heads []extent.Head
}
