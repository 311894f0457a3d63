package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/controller"
	"ottla/internal/tier/extent"
)

// writer makes the points while this node leads the catalog. For each:
//
//  1. It reads the heads. Later ones might be compacted beyond the ends.
//  2. It asks for the log starts. Later ones might be above the committed offsets of step 3. If
//     nothing has changed since the last point, it stops here.
//  3. consistentEnds chooses the ends and the metadata.
//  4. The leaders pack what neither the heads nor earlier packs of the series have.
//  5. It uploads the point, again and again with the same bytes: a failed upload may still arrive.
//
// A new writer begins a new series, and so reads nothing. Rejected: continuing the packs of the
// last series. Each new leader would read all its points, and remember every piece.
type writer struct {
	*Service
	index  *indexWriter
	series *series // nil before the first point
	// hold is ottla.backup.hold.ms, or more while that is too short.
	hold time.Duration
}

const (
	// A series is continued for so many intervals, depending on the retention.
	minSeries, maxSeries = 6, 360
	// maxHold limits writer.hold, in multiples of ottla.backup.hold.ms.
	maxHold = 8
)

func (w *writer) run(ctx context.Context) {
	c := w.o.Config.Backup
	w.hold = c.Hold
	for pause, retry := time.Duration(0), c.Interval/8; sleep(ctx, pause); {
		began := w.o.Elapsed()
		if !controller.BackupEnabled(w.o.Image()) {
			w.series, pause = nil, c.Interval
			if err := w.index.switchOff(ctx, w.o.Now().UnixMilli()); err != nil {
				w.o.Log.Debug("the end of the backup is not recorded yet", "error", err)
			}
			continue
		}
		err := w.makePoint(ctx)
		if ctx.Err() != nil {
			return
		}
		w.announce(ctx, began, err)
		if err == nil {
			pause, retry, w.hold = began+c.Interval-w.o.Elapsed(), c.Interval/8, max(w.hold*7/8, c.Hold)
		} else if pause, retry = retry, min(2*retry, c.Interval); errors.Is(err, errHoldExpired) {
			w.hold = min(2*w.hold, maxHold*c.Hold)
		}
	}
}

func (w *writer) makePoint(ctx context.Context) error {
	if err := w.index.catalog.Shared(); err != nil {
		return err
	}
	if err := w.prepare(ctx); err != nil {
		return err
	}
	heads, err := w.index.catalog.Heads(ctx)
	if err != nil {
		return fmt.Errorf("read the catalog: %w", err)
	}
	cluster := &leaders{w.Service, w.o.Image(), w.hold}
	starts, err := cluster.sample(ctx, stepSurvey)
	if err != nil || w.series.last.equal(newState(cluster.img, heads, starts, starts)) {
		return err
	}
	ends, err := consistentEnds(ctx, cluster)
	if err != nil {
		return err
	}
	now, next := w.o.Now(), newState(cluster.img, heads, starts, ends)
	if err := w.pack(ctx, cluster.img, next); err != nil {
		return err
	}
	w.series.add(next, now.UnixMilli())
	return w.upload(ctx)
}

// prepare finishes the last point, and begins a series if one is due.
func (w *writer) prepare(ctx context.Context) error {
	if w.series != nil {
		if err := w.upload(ctx); err != nil || !w.endsWithin(0) {
			return err
		}
	}
	number, err := w.index.reserve(ctx, w.o.Now().UnixMilli())
	if err != nil {
		return fmt.Errorf("write to the catalog: %w", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.series = &series{name: point.Series{Number: number, Random: w.o.Random.Uint64()}, tails: map[extent.Key]*tail{}}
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
	object := c.Encode()
	if err := w.index.catalog.Store.Put(ctx, c.Name.Key(), bytes.NewReader(object), int64(len(object))); err != nil {
		return fmt.Errorf("upload a point: %w", err)
	}
	if c.Name.Number == 0 {
		if err := w.index.add(ctx, c.Name); err != nil {
			return fmt.Errorf("write to the catalog: %w", err)
		}
		w.series.began = w.o.Elapsed()
	}
	w.series.unsent = nil
	return nil
}
