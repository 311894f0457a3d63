package backup

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup/point"
	"ottla/internal/tier"
	"ottla/internal/xsync"
)

// index is the catalog's record of the series. A series gets its number here before it reads any
// head, so its heads are not older than the first ones of any lower series in Firsts.
type index struct {
	bounds
	// Firsts has the first point of each series that is known to have one, in order.
	Firsts []point.Name
}

type bounds struct {
	// Series from Oldest up to Next may have points.
	Oldest, Next int64
	// Off is when the backup was switched off, in ms; 0 while it is on.
	Off int64
}

const (
	indexName    = "backup"
	indexVersion = 1
)

func (x *index) encode() []byte {
	return appendList(appendValue(kbin.AppendInt16(nil, indexVersion), x.bounds), x.Firsts)
}

func readIndex(ctx context.Context, c *tier.Catalog) (index, error) {
	value, err := c.Value(ctx, indexName)
	if err != nil || len(value) == 0 {
		return index{}, err
	}
	r := &kbin.Reader{Src: value}
	if v := r.Int16(); v != indexVersion {
		return index{}, fmt.Errorf("the catalog's list of points has version %d: use a newer Ottla", v)
	}
	return index{readValue[bounds](r), readList[point.Name](r)}, r.Complete()
}

// indexWriter changes the index, one change at a time.
type indexWriter struct {
	catalog *tier.Catalog
	mu      xsync.Mutex
}

func (w *indexWriter) update(ctx context.Context, change func(*index)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	x, err := readIndex(ctx, w.catalog)
	if err != nil {
		return err
	}
	before := x.encode()
	if change(&x); bytes.Equal(x.encode(), before) {
		return nil
	}
	return w.catalog.SetValue(ctx, indexName, x.encode())
}

// reserve returns the number of a new series. The clock keeps the order if a cluster starts from
// an older copy of its disks.
func (w *indexWriter) reserve(ctx context.Context, nowMs int64) (number int64, err error) {
	err = w.update(ctx, func(x *index) {
		number = max(x.Next, nowMs)
		x.Next, x.Off = number+1, 0
	})
	return number, err
}

func (w *indexWriter) add(ctx context.Context, first point.Name) error {
	return w.update(ctx, func(x *index) {
		if !slices.Contains(x.Firsts, first) {
			x.Firsts = append(x.Firsts, first)
		}
	})
}

func (w *indexWriter) switchOff(ctx context.Context, nowMs int64) error {
	return w.update(ctx, func(x *index) {
		if x.Oldest < x.Next && x.Off == 0 {
			x.Off = nowMs
		}
	})
}

func (w *indexWriter) expire(ctx context.Context, oldest int64) error {
	return w.update(ctx, func(x *index) {
		x.Oldest = oldest
		x.Firsts = slices.DeleteFunc(x.Firsts, func(n point.Name) bool { return n.Series.Number < oldest })
	})
}
