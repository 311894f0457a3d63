package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/objstore"
	"ottla/internal/tier"
)

// maxKept limits the number of series, and so the size of the index.
const maxKept = 10_000

// expiry removes whole series.
//
//  1. It finds those that the retention gives up, both by the clock and by the time that the
//     cluster has run.
//  2. A check must then find a whole point in a series that stays.
//  3. It tells readers, by the object point.OldestKey, that the lower series have expired.
//  4. It records that in the index, which moves the Horizon.
//  5. It deletes their points and packs, and looks again once in a while for delayed uploads.
type expiry struct {
	*leadership
	// counted is the Elapsed up to which index.Ran is advanced.
	counted time.Duration
	// checked is the last result of step 1 that has had its step 2.
	checked int64
	// sweptBelow is the series below which the last sweep has deleted all points and packs.
	sweptBelow int64
	// nextSweep is the Elapsed at which that sweep is repeated, for delayed uploads.
	nextSweep time.Duration
	// nextForget is the Elapsed at which forgetErasures looks again.
	nextForget time.Duration
}

// due is step 1. It returns the lowest series that stays.
func (e *expiry) due(ctx context.Context) (x index, oldest int64, err error) {
	c, now := e.o.Config.Backup, e.o.Elapsed()
	if x, err = readIndex(ctx, e.catalog); err != nil {
		return x, 0, err
	}
	if passed := now - e.counted; passed >= min(c.Retention/16, time.Minute) {
		if e.counted = now; len(x.Firsts) > 1 { // otherwise nothing can expire, and the cluster may be idle
			err = e.index.update(ctx, func(changed *index) {
				changed.Ran += passed.Milliseconds()
				changed.noteBegins()
				x = *changed
			})
		}
	}
	return x, min(x.oldestFor(time.UnixMilli(e.o.Expiry()), c.Retention), x.oldestForRan(c.Retention), oldestInUse(e.o.Image())), err
}

// oldestFor returns the lowest series that is needed to restore every moment of the retention.
// A series from the future had a wrong clock. It must not keep all later ones until then.
func (x *index) oldestFor(now time.Time, retention time.Duration) int64 {
	sinceMs := now.Add(-retention).UnixMilli()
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

// oldestForRan is oldestFor by the time that the cluster has run.
func (x *index) oldestForRan(retention time.Duration) int64 {
	oldest := x.Oldest
	for i, b := range x.Begins {
		if i <= max(0, len(x.Begins)-maxKept) || x.Ran-b.Ran >= retention.Milliseconds() {
			oldest = b.Series
		} else {
			break
		}
	}
	return oldest
}

// expire does steps 3 and 4.
func (l *leadership) expire(ctx context.Context, oldest int64) error {
	if err := l.catalog.MayDelete(ctx); err != nil {
		return err
	}
	if err := l.catalog.Store.Put(ctx, point.OldestKey(oldest), bytes.NewReader(nil), 0); err != nil {
		return err
	}
	return l.index.update(ctx, func(x *index) { x.expire(oldest) })
}

// sweep is step 5.
func (e *expiry) sweep(ctx context.Context, oldest int64) error {
	if e.released.Swap(false) {
		e.nextSweep = 0
	}
	if oldest == 0 || oldest == e.sweptBelow && e.o.Elapsed() < e.nextSweep {
		return nil
	}
	kept, err := readKept(ctx, e.catalog)
	if err != nil {
		return err
	}
	mayDelete := sync.OnceValue(func() error { return e.catalog.MayDelete(ctx) })
	for _, folder := range []string{point.Points, point.Packs} {
		if err := objstore.DeleteAll(ctx, e.catalog.Store, below(ctx, e.catalog, folder, oldest, kept, mayDelete)); err != nil {
			return err
		}
	}
	e.sweptBelow, e.nextSweep = oldest, e.o.Elapsed()+e.o.Config.Bucket.SweepInterval
	return nil
}

// below iterates over the objects of expired series. It stops listing at the first series that stays.
func below(ctx context.Context, c *tier.Catalog, folder string, oldest int64, kept []kept, mayDelete func() error) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for o, err := range c.Store.List(ctx, folder) {
			series, ours := point.SeriesOf(o.Key)
			switch {
			case err != nil:
			case !ours || keeps(kept, series):
				continue
			case series >= oldest:
				return
			default:
				err = mayDelete()
			}
			if !yield(o.Key, err) || err != nil {
				return
			}
		}
	}
}

// deletePoints lets all points expire, on the word of an operator.
func (l *leadership) deletePoints(ctx context.Context, dryRun bool) error {
	x, err := readIndex(ctx, l.catalog)
	switch img := l.o.Image(); {
	case err != nil:
		return err
	case controller.BackupEnabled(img):
		return errors.New("backup is on: first set ottla.backup.enable=false on all brokers, and restart them")
	case x.Oldest == x.Next:
		return errors.New("the cluster has no restore points")
	case oldestInUse(img) < x.Next:
		return errRestoring
	case dryRun:
		return nil
	}
	if err := l.expire(ctx, x.Next); errors.Is(err, tier.ErrTooEarly) {
		return fmt.Errorf("%w: try again in %s", err, config.FormatDuration(4*l.o.Config.Remote.TaskInterval))
	} else if err != nil {
		return err
	}
	l.checkSoon()
	return l.catalog.SweepSoon(ctx)
}
