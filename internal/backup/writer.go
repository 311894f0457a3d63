package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/controller"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// writer makes the points while this node leads the catalog. For each:
//
//  1. It reads the heads. Later ones might be compacted beyond the ends.
//  2. It asks for the log starts. Later ones might be above the committed offsets of step 3. If
//     nothing has changed since the last point, it stops here.
//  3. consistentEnds chooses the ends and the metadata.
//  4. The leaders pack what neither the heads nor earlier packs of the series have.
//  5. It records the point's name, and uploads it, again and again with the same bytes: a failed upload may still arrive.
//
// A new writer begins a new series. It reads the last one only to see what was lost since (kept.go).
// Rejected: continuing the packs of the last series. The writer would remember every piece.
type writer struct {
	*leadership
	series   *series // nil before the first point
	failures failures
	// before is the last point, also of an earlier series; nil until it is known.
	before *uploaded
	// hold is ottla.backup.hold.ms, or more while that is too short.
	hold time.Duration
}

type uploaded struct {
	name   point.Name
	ranges map[extent.Key]point.Range
}

const (
	// A series is continued for so many intervals, depending on the retention.
	minSeries, maxSeries = 6, 360
	// maxHold limits writer.hold, in multiples of ottla.backup.hold.ms.
	maxHold = 8
)

func (w *writer) run(ctx context.Context) {
	c := w.o.Config.Backup
	w.hold, w.failures.since = c.Hold, map[extent.Key]time.Duration{}
	retries := xsync.Backoff{First: c.Interval / 8, Max: c.Interval}
	for pause, failures := time.Duration(0), 0; xsync.Sleep(ctx, pause); {
		began := w.o.Elapsed()
		if !controller.BackupEnabled(w.o.Image()) {
			w.series, w.before, pause = nil, nil, c.Interval
			w.latest.Store(nil)
			if err := w.index.switchOff(ctx, w.o.Now().UnixMilli()); err != nil {
				w.o.Log.Debug("the end of the backup is not recorded yet", "error", err)
			}
			continue
		}
		err := w.makePoint(ctx)
		if ctx.Err() != nil {
			return
		}
		if err == nil && len(w.series.last.stale) > 0 { // it does not equal the cluster
			w.announce(ctx, began, fmt.Errorf("%w; only the other partitions are saved", w.failures.cause))
		} else {
			w.announce(ctx, began, err)
		}
		if err == nil {
			pause, failures, w.hold = began+c.Interval-w.o.Elapsed(), 0, max(w.hold*7/8, c.Hold)
		} else if pause, failures = retries.Pause(failures), failures+1; errors.Is(err, errHoldExpired) {
			w.hold = min(2*w.hold, maxHold*c.Hold)
		}
	}
}

func (w *writer) makePoint(ctx context.Context) error {
	if err := w.prepare(ctx); err != nil {
		return err
	}
	heads, err := w.catalog.Heads(ctx)
	if err != nil {
		return fmt.Errorf("read the catalog: %w", err)
	}
	cluster := &leaders{w, w.o.Image(), map[extent.Key]bool{}}
	starts, err := cluster.survey(ctx)
	if err != nil {
		return err
	}
	stale, next := point.SortedKeys(cluster.stale), newState(cluster.img, heads, starts, starts)
	if err := w.keepStale(ctx, cluster.img, &next, stale); err != nil {
		return err
	}
	if w.series.last.equal(next) {
		clear(w.failures.since)
		return nil
	}
	ends, err := consistentEnds(ctx, cluster)
	if err != nil {
		return err
	}
	stale = slices.DeleteFunc(stale, func(k extent.Key) bool { return cluster.img.TopicByID(k.TopicID) == nil })
	now, next := w.o.Now(), newState(cluster.img, heads, starts, ends)
	if err := w.keepStale(ctx, cluster.img, &next, stale); err != nil {
		return err
	}
	if err := w.pack(ctx, cluster.img, &next); err != nil {
		return err
	}
	maps.DeleteFunc(w.failures.since, func(k extent.Key, _ time.Duration) bool {
		_, isStale := next.stale[k]
		return !isStale
	})
	if !w.series.last.equal(next) {
		if err := w.keepIfLost(ctx, cluster.img, &next); err != nil {
			return err
		}
		w.series.add(next, now.UnixMilli())
	}
	return w.upload(ctx)
}

// prepare finishes the last point, and begins a series if one is due.
func (w *writer) prepare(ctx context.Context) error {
	marker, err := w.tier.Marker()
	if err != nil {
		return err
	}
	if broken := w.broken.Load(); w.series != nil && (w.series.marker != marker || broken != nil && *broken == w.series.name || w.catalog.Shared() != nil) {
		w.series, w.before = nil, nil
	}
	if w.series != nil {
		if err := w.upload(ctx); err != nil || !w.endsWithin(0) {
			return err
		}
	} else if err := w.checkOwn(ctx); err != nil {
		return err
	}
	number, err := w.index.reserve(ctx, w.o.Now().UnixMilli())
	if err != nil {
		return fmt.Errorf("write to the catalog: %w", err)
	}
	w.series = &series{
		name: point.Series{Number: number, Random: w.random()}, marker: marker,
		tails: map[extent.Key]*tail{}, carried: map[extent.Key]*carried{},
	}
	return nil
}

// endsWithin tells whether the series ends within so many tenths of its length. One with a single
// point keeps no deleted record, so an idle cluster needs no next one.
func (w *writer) endsWithin(tenths int) bool {
	c := w.o.Config.Backup
	length := min(max(c.Retention/2, minSeries*c.Interval), maxSeries*c.Interval)
	return w.series != nil && w.series.points > 1 && w.o.Elapsed() >= w.series.began+length-length/10*time.Duration(tenths)
}

// upload is step 5.
func (w *writer) upload(ctx context.Context) error {
	c := w.series.unsent
	if c == nil {
		return nil
	}
	if err := w.tier.MayWrite(); err != nil {
		return err
	}
	if err := writeLast(ctx, w.catalog, c.Name); err != nil {
		return fmt.Errorf("write to the catalog: %w", err)
	}
	object := c.Encode()
	if err := w.catalog.Store.Put(ctx, c.Name.Key(), bytes.NewReader(object), int64(len(object))); err != nil {
		return fmt.Errorf("upload a point: %w", err)
	}
	if c.Name.Number == 0 {
		if err := w.index.add(ctx, c.Name); err != nil {
			return fmt.Errorf("write to the catalog: %w", err)
		}
		w.series.began = w.o.Elapsed()
	}
	w.series.unsent, w.before = nil, &uploaded{c.Name, w.series.last.ranges}
	w.publish(c)
	return nil
}

// publish shows an uploaded point to the checker and to health.
func (w *writer) publish(c *point.Change) {
	latest, img := &written{Name: c.Name, first: w.series.first, cause: w.failures.cause}, w.o.Image()
	for k := range c.Stale {
		if t := img.TopicByID(k.TopicID); t != nil {
			latest.stale = append(latest.stale, t.Name)
		}
	}
	slices.Sort(latest.stale)
	for _, p := range c.Partitions {
		for _, piece := range p.Pieces {
			w.packed.Add(piece.Size)
		}
	}
	w.latest.Store(latest)
}
