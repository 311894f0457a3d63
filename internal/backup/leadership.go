package backup

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/tier"
	"ottla/internal/xsync"
)

// leadership is what writer, checker and operators share while this node leads the catalog in one epoch.
type leadership struct {
	*Service
	catalog *tier.Catalog
	index   *indexWriter
	began   time.Duration

	// latest is the newest point that the writer has uploaded. packed counts the bytes of its packs.
	latest atomic.Pointer[written]
	packed atomic.Int64
	// broken is a series that the writer must not continue.
	broken atomic.Pointer[point.Series]
	// result is that of the last check, and failure the error of those since.
	result  atomic.Pointer[checked]
	failure atomic.Pointer[error]
	// asked has a token if a check is wanted now.
	asked chan struct{}
	// kept are the points that are set aside, as last seen. released is set when one is deleted.
	kept     atomic.Pointer[[]kept]
	released atomic.Bool
	// changing has a token while those or the suspects are being changed.
	changing chan struct{}
}

// written is a point, the first of its series, and the topic of each stale partition.
type written struct {
	point.Name
	first point.Name
	stale []string
	cause error
}

func (s *Service) leadershipOf(c *tier.Catalog) *leadership {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.leadership; l != nil && l.catalog == c {
		return l
	}
	l := &leadership{
		Service: s, catalog: c, index: &indexWriter{c, make(chan struct{}, 1)}, began: s.o.Elapsed(),
		asked: make(chan struct{}, 1), changing: make(chan struct{}, 1),
	}
	if s.leadership == nil || s.leadership.catalog.Epoch <= c.Epoch {
		s.leadership = l
	}
	return l
}

// leading returns nil unless this node leads the catalog. s may be nil.
func (s *Service) leading() *leadership {
	if s == nil {
		return nil
	}
	if c := s.tier.Leading(); c != nil {
		return s.leadershipOf(c)
	}
	return nil
}

func (l *leadership) checkSoon() {
	xsync.Signal(l.asked)
}

// Lead writes points, checks them, lets them expire and restores topics, until ctx ends.
func (s *Service) Lead(ctx context.Context, c *tier.Catalog) {
	l := s.leadershipOf(c)
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { l.maintain(ctx) })
	others.Go(func() { s.runRestores(ctx) })
	others.Go(func() { s.runDescription(ctx, c) })
	(&writer{leadership: l}).run(ctx)
}

// maintain checks and expires in one loop, because nothing expires without a check.
func (l *leadership) maintain(ctx context.Context) {
	k, e := &checker{leadership: l, older: map[point.Series]int{}}, &expiry{leadership: l, counted: l.began}
	interval := l.o.Config.Backup.Interval
	for pause := interval / 8; ; {
		select {
		case <-ctx.Done():
			return
		case <-l.asked:
			k.next = 0
		case <-time.After(pause):
		}
		err := l.maintainOnce(ctx, k, e)
		if err == nil || errors.Is(err, tier.ErrTooEarly) || errors.Is(err, tier.ErrNoMarker) || l.catalog.Shared() != nil || ctx.Err() != nil {
			pause = interval
		} else {
			l.o.Log.Warn("the periodic upkeep of the bucket has failed, so its objects may be unchecked and expired restore points may stay; it is tried again", "error", err)
			pause = xsync.Backoff{First: 2 * interval, Max: overdue * interval}.After(pause)
		}
	}
}

func (l *leadership) maintainOnce(ctx context.Context, k *checker, e *expiry) error {
	x, oldest, err := e.due(ctx)
	if err != nil {
		return err
	}
	expires := oldest > x.Oldest && !l.catalog.TooEarly() && l.catalog.Shared() == nil
	if k.isDue() || expires && oldest != e.checked {
		result, err := k.run(ctx)
		if err != nil {
			return err
		}
		if kept := min(oldest, result.wholeSeries()); expires && kept > x.Oldest {
			if err := l.expire(ctx, kept); err != nil {
				return err
			}
			x.Oldest = kept
			l.result.Store(result.from(kept))
		}
		if expires {
			e.checked = oldest
		}
	}
	return errors.Join(e.sweep(ctx, x.Oldest), e.forgetErasures(ctx))
}
