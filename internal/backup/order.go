package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup/point"
	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

// packRequest is followed by a list of orders. The answer has for each order whether it was
// done, and if so the leader epoch of its last offset and its pieces; then the first error's text.
type packRequest struct {
	Series point.Series
	// FirstPack is the first of maxPacks numbers that the broker may use.
	FirstPack int64
}

// order asks a leader to complete a partition of a point.
type order struct {
	Key extent.Key
	point.Range
	// The head is right for a log that has Head, and earlier packs for one that has Packed.
	Head, Packed position
}

// position is an offset, and the leader epoch of the one before.
type position struct {
	Offset int64
	Epoch  int32
}

// in tells whether the first offsets of a log, up to end, have the position.
func (p position) in(log extent.Log, end int64) bool {
	return p.Offset <= end && extent.EpochBefore(log, p.Offset) == p.Epoch
}

const (
	// maxOrders keeps a request below its frame limit.
	maxOrders = 40_000
	maxPacks  = 1000
)

// pack is step 4 of writer.
func (w *writer) pack(ctx context.Context, img *metadata.Image, next *state) error {
	err := w.order(ctx, img, next)
	if err == nil {
		return nil
	}
	failed := slices.DeleteFunc(point.SortedKeys(next.ranges), func(k extent.Key) bool {
		_, isStale := next.stale[k]
		return isStale || !w.series.tails[k].due
	})
	if len(failed) == 0 || !w.tolerates(failed, staleWithoutPack, err) {
		return err
	}
	return w.keepStale(ctx, img, next, failed)
}

func (w *writer) order(ctx context.Context, img *metadata.Image, next *state) error {
	orders := map[int32][]order{}
	for _, k := range point.SortedKeys(next.ranges) {
		if _, isStale := next.stale[k]; isStale {
			continue
		}
		o, head, t := order{Key: k, Range: next.ranges[k]}, next.heads[k], cmp.Or(w.series.tails[k], &tail{})
		if w.series.tails[k] = t; t.Range == o.Range && !t.due && sameHead(head, w.series.last.heads[k]) {
			continue
		}
		if last, ok := head.Last(); ok {
			o.Head = position{last.Decided, last.Epoch}
		}
		if t.Tail <= o.Tail {
			o.Packed = position{t.End, t.epoch}
		}
		t.due = true
		leader := img.TopicByID(k.TopicID).Partition(k.Partition).Leader
		orders[leader] = append(orders[leader], o)
	}
	return eachBroker(orders, func(broker int32, orders []order) (first error) {
		for orders := range slices.Chunk(orders, maxOrders) {
			req := packRequest{w.series.name, w.series.requests.Add(1) * maxPacks}
			r, err := w.ask(ctx, broker, PackTimeout, appendList(appendValue([]byte{kindPack}, req), orders))
			if err != nil {
				return err
			}
			first = cmp.Or(first, w.series.packed(orders, r))
		}
		return first
	})
}

// packed takes the answer to some orders. It changes only their tails.
func (s *series) packed(orders []order, r *kbin.Reader) error {
	for _, o := range orders {
		if !r.Bool() {
			continue
		}
		if t, epoch, pieces := s.tails[o.Key], r.Int32(), readList[point.Piece](r); r.Ok() {
			t.Range, t.epoch, t.due = o.Range, epoch, false
			t.Extend(pieces)
		}
	}
	if len(r.Src) > 0 {
		return errors.New(string(r.Src))
	}
	return r.Complete()
}
