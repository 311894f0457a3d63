package backup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/backup/point"
	"ottla/internal/tier"
)

// index is the catalog's record of the series. A series gets its number here before it reads any
// head, so its heads are not older than the first ones of any lower series in Firsts.
type index struct {
	bounds
	// Firsts has the first point of each series that is known to have one, in order.
	Firsts []point.Name
	// The rest is a second value of the catalog.
	running
	Begins []begin
}

type bounds struct {
	// Series from Oldest up to Next may have points.
	Oldest, Next int64
	// Off is when the backup was switched off, in ms; 0 while it is on.
	Off int64
}

type running struct {
	// Ran counts the ms for which the catalog has had a leader. No clock can advance it.
	Ran int64
	// Series below Adopted may have other heads than this catalog has had.
	Adopted int64
}

// begin is Ran at the first point of a series.
type begin struct{ Series, Ran int64 }

// The names of the catalog's values.
const (
	indexName   = "backup"
	runningName = "backup time"
	lastName    = "backup last"
	damagedName = "backup damaged"
	keptName    = "backup kept"
)

const indexVersion = 1

func (x *index) encode() (first, second []byte) {
	version := kbin.AppendInt16(nil, indexVersion)
	return appendList(appendValue(slices.Clone(version), x.bounds), x.Firsts), appendList(appendValue(version, x.running), x.Begins)
}

// readVersioned calls read for a value of the catalog, unless it has none.
func readVersioned(ctx context.Context, c *tier.Catalog, name string, read func(*kbin.Reader)) error {
	value, err := c.Value(ctx, name)
	if err != nil || len(value) == 0 {
		return err
	}
	r := &kbin.Reader{Src: value}
	if v := r.Int16(); v != indexVersion {
		return fmt.Errorf("the catalog's list of points has version %d: use a newer Ottla", v)
	}
	read(r)
	return r.Complete()
}

func readIndex(ctx context.Context, c *tier.Catalog) (x index, _ error) {
	err := readVersioned(ctx, c, indexName, func(r *kbin.Reader) { x.bounds, x.Firsts = readValue[bounds](r), readList[point.Name](r) })
	if err == nil {
		err = readVersioned(ctx, c, runningName, func(r *kbin.Reader) { x.running, x.Begins = readValue[running](r), readList[begin](r) })
	}
	return x, err
}

// readLast returns the newest point whose upload has begun. Earlier releases do not record it.
func readLast(ctx context.Context, c *tier.Catalog) (last point.Name, err error) {
	err = readVersioned(ctx, c, lastName, func(r *kbin.Reader) { last = readValue[point.Name](r) })
	return last, err
}

func writeLast(ctx context.Context, c *tier.Catalog, last point.Name) error {
	return c.SetValue(ctx, lastName, appendValue(kbin.AppendInt16(nil, indexVersion), last))
}

// indexWriter changes the index, one change at a time.
type indexWriter struct {
	catalog *tier.Catalog
	// turn has a token while a change waits for the catalog.
	turn chan struct{}
}

func (w *indexWriter) update(ctx context.Context, change func(*index)) error {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	x, err := readIndex(ctx, w.catalog)
	if err != nil {
		return err
	}
	oldFirst, oldSecond := x.encode()
	change(&x)
	x.noteBegins()
	first, second := x.encode()
	if !bytes.Equal(second, oldSecond) {
		err = w.catalog.SetValue(ctx, runningName, second)
	}
	if err == nil && !bytes.Equal(first, oldFirst) {
		err = w.catalog.SetValue(ctx, indexName, first)
	}
	return err
}

// noteBegins gives Begins the series of Firsts. Those that it has not seen count as new.
func (x *index) noteBegins() {
	known := map[int64]int64{}
	for _, b := range x.Begins {
		known[b.Series] = b.Ran
	}
	x.Begins = nil
	for _, first := range x.Firsts {
		ran, ok := known[first.Series.Number]
		if !ok {
			ran = x.Ran
		}
		x.Begins = append(x.Begins, begin{first.Series.Number, ran})
	}
}

// reserve returns the number of a new series.
func (w *indexWriter) reserve(ctx context.Context, nowMs int64) (number int64, err error) {
	err = w.update(ctx, func(x *index) {
		number = max(x.Next, nowMs)
		x.Next, x.Off = number+1, 0
	})
	return number, err
}

func (w *indexWriter) add(ctx context.Context, first point.Name) error {
	return w.update(ctx, func(x *index) { x.add(first) })
}

func (x *index) add(first point.Name) {
	if !slices.Contains(x.Firsts, first) {
		x.Firsts = append(x.Firsts, first)
		slices.SortStableFunc(x.Firsts, func(a, b point.Name) int { return cmp.Compare(a.Series.Number, b.Series.Number) })
	}
}

func (w *indexWriter) switchOff(ctx context.Context, nowMs int64) error {
	return w.update(ctx, func(x *index) {
		if x.Oldest < x.Next && x.Off == 0 {
			x.Off = nowMs
		}
	})
}

func (x *index) expire(oldest int64) {
	x.Oldest = max(x.Oldest, oldest)
	x.Firsts = slices.DeleteFunc(x.Firsts, func(n point.Name) bool { return n.Series.Number < x.Oldest })
}
