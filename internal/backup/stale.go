package backup

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

// A partition that fails for long must not stop the points of all others. It becomes stale: the
// points keep what the last one had of it, and name it. These are the waits for that, in intervals.
// An election takes less than the first, and a large upload often less than the second.
const (
	staleWithoutAnswer = 3
	staleWithoutPack   = 30
)

// failures has the partitions that have kept a point from being made.
type failures struct {
	since map[extent.Key]time.Duration
	// cause is the last error that was tolerated.
	cause error
}

// tolerates notes a failure of some partitions, and tells whether all have failed for long enough.
func (w *writer) tolerates(keys []extent.Key, intervals int, cause error) bool {
	now, all := w.o.Elapsed(), true
	for _, k := range keys {
		if _, known := w.failures.since[k]; !known {
			w.failures.since[k] = now
		}
		_, isStale := w.series.last.stale[k]
		all = all && (isStale || now-w.failures.since[k] >= time.Duration(intervals)*w.o.Config.Backup.Interval)
	}
	if all {
		w.failures.cause = cause
	}
	return all
}

// keepStale gives a state the earlier one of some partitions.
func (w *writer) keepStale(ctx context.Context, img *metadata.Image, next *state, keys []extent.Key) error {
	s := w.series
	var unknown []extent.Key
	for _, k := range keys {
		if _, known := s.last.ranges[k]; !known && s.carried[k] == nil {
			unknown = append(unknown, k)
		}
	}
	if err := w.carry(ctx, img, next, unknown); err != nil {
		return fmt.Errorf("copy the last records of partitions that cannot be reached: %w", err)
	}
	for _, k := range keys {
		r, known := s.last.ranges[k]
		head, hasHead := s.last.heads[k]
		time, wasStale := s.last.stale[k]
		if c := s.carried[k]; !known {
			r, head, hasHead, time = c.Range, c.head, c.head.Key == k, c.time
			s.tails[k] = &tail{Partition: point.Partition{Range: r, Pieces: slices.Clone(c.Pieces)}, epoch: -1}
		} else if !wasStale {
			time = s.lastTime
		}
		if next.ranges[k], next.stale[k] = r, time; hasHead {
			next.heads[k] = head
		} else {
			delete(next.heads, k)
		}
	}
	return nil
}

// carried is a stale partition in the first point that a series has of it.
type carried struct {
	point.Partition
	head extent.Head
	time int64
}

// carry takes for each partition its head, or the last point of the series before if that has more.
func (w *writer) carry(ctx context.Context, img *metadata.Image, next *state, keys []extent.Key) error {
	if len(keys) == 0 {
		return nil
	}
	before, err := w.pointBefore(ctx)
	if err != nil {
		return err
	}
	all, from := map[extent.Key]*carried{}, map[extent.Key]int64{}
	for _, k := range keys {
		r := rangeOf(img.TopicByID(k.TopicID).Partition(k.Partition), next.heads[k], 0, 0)
		r.End = r.Tail
		all[k] = &carried{Partition: point.Partition{Range: r}, head: next.heads[k]}
		if old, has := before.Partitions[k]; has {
			time, wasStale := before.Change.Stale[k]
			if !wasStale {
				time = before.Name.Time
			}
			if all[k].time = time; old.End > r.End {
				all[k].Range, all[k].head, from[k] = old.Range, before.Heads[k], old.Tail
			}
		}
	}
	if err := w.copyTails(ctx, before, from, all); extent.IsDamage(err) {
		w.o.Log.Warn("the next restore points lack the last records of partitions that cannot be reached", "error", err)
	} else if err != nil {
		return err
	}
	for k := range from { // it ends where the copy does
		if all[k].End = all[k].Tail; len(all[k].Pieces) > 0 {
			all[k].End = all[k].Pieces[len(all[k].Pieces)-1].End
		}
	}
	maps.Copy(w.series.carried, all)
	return nil
}

// pointBefore returns the last point of the series before the current one, or an empty point.
func (w *writer) pointBefore(ctx context.Context) (*point.Point, error) {
	x, err := readIndex(ctx, w.catalog)
	if err != nil || len(x.Firsts) == 0 || w.series.points > 0 {
		return &point.Point{}, err
	}
	first := x.Firsts[len(x.Firsts)-1]
	names, err := point.ListSeries(ctx, w.catalog.Store, first.Series)
	if err != nil {
		return nil, err
	}
	last := first
	for p, err := range point.Replay(ctx, w.catalog.Store, names) {
		switch {
		case extent.IsDamage(err):
		case err != nil || p.Name == names[len(names)-1]:
			return p, err
		default:
			last = p.Name
		}
	}
	p, err := point.Read(ctx, w.catalog.Store, names, last)
	if p == nil && (extent.IsDamage(err) || !slices.Contains(names, last)) {
		return &point.Point{}, nil
	}
	return p, err
}

// copyTails copies pieces into packs of the current series, which must need no other. After damage
// the partitions have the pieces before it.
func (w *writer) copyTails(ctx context.Context, before *point.Point, from map[extent.Key]int64, into map[extent.Key]*carried) error {
	var data []byte
	pack := w.series.requests.Add(1) * maxPacks
	upload := func() error {
		if len(data) == 0 {
			return nil
		}
		err := w.catalog.Store.Put(ctx, w.series.name.PackKey(pack), bytes.NewReader(data), int64(len(data)))
		data, pack = data[:0], w.series.requests.Add(1)*maxPacks
		return err
	}
	err := before.ReadTails(ctx, w.catalog.Store, from, func(k extent.Key, batches []byte) error {
		piece := point.Piece{Pack: pack, Base: into[k].Tail, Part: extent.Part{Pos: int64(len(data)), Size: int64(len(batches)), CRC: point.Checksum(batches)}}
		if n := len(into[k].Pieces); n > 0 {
			piece.Base = into[k].Pieces[n-1].End
		}
		for _, b := range extent.Split(batches) {
			piece.End = b.NextOffset()
		}
		if into[k].Pieces, data = append(into[k].Pieces, piece), append(data, batches...); int64(len(data)) < w.extents(1)/4 {
			return nil
		}
		return upload()
	})
	if err != nil && !extent.IsDamage(err) {
		return err
	}
	if failed := upload(); failed != nil {
		return failed
	}
	return err
}
