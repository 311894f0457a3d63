package point

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"

	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
)

const (
	// attempts is how often a point must be wrong to count as damaged. The network can change bytes too.
	attempts = 3
	// readAhead is the number of points that are downloaded at once.
	readAhead = 8
)

// ReadChange reads the object of one point.
func ReadChange(ctx context.Context, root objstore.Store, name Name) (*Change, error) {
	for attempt := 1; ; attempt++ {
		data, err := download(ctx, root, name.Key())
		if err != nil {
			return nil, err
		}
		c, err := parseChange(name, data)
		if err == nil {
			return c, nil
		}
		if attempt == attempts {
			return nil, &extent.DamageError{Object: name.Key(), Err: err}
		}
	}
}

func download(ctx context.Context, root objstore.Store, key string) ([]byte, error) {
	body, err := root.Get(ctx, key, 0, -1)
	if errors.Is(err, objstore.ErrNotFound) {
		err = &extent.DamageError{Object: key, Err: err}
	}
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(body, maxObject))
	return data, cmp.Or(err, body.Close())
}

// Replay iterates over the points of a list. A point is valid until the next iteration. An error
// ends the loop. If topics are named, the points have only their partitions.
func Replay(ctx context.Context, root objstore.Store, names []Name, topics ...string) iter.Seq2[*Point, error] {
	return func(yield func(*Point, error) bool) {
		var p *Point
		for names := range slices.Chunk(names, readAhead) {
			changes, errs := make([]*Change, len(names)), make([]error, len(names))
			var reads sync.WaitGroup
			for i, name := range names {
				reads.Go(func() { changes[i], errs[i] = ReadChange(ctx, root, name) })
			}
			reads.Wait()
			for i, err := range errs {
				if err == nil {
					p, err = p.next(changes[i], topics)
				}
				if !yield(p, err) || err != nil {
					return
				}
			}
		}
	}
}

// next returns the point of a change. p is the point before, or nil.
func (p *Point) next(c *Change, topics []string) (*Point, error) {
	if p == nil || p.Name.Series != c.Name.Series {
		p = &Point{Name{Number: -1}, metadata.Empty(), map[extent.Key]extent.Head{}, map[extent.Key]Partition{}, nil}
	}
	if want := p.Name.Number + 1; c.Name.Number != want {
		return nil, &extent.DamageError{Object: fmt.Sprintf("%s%s/%06d-*", Points, c.Name.Series, want), Err: objstore.ErrNotFound}
	}
	if err := p.apply(c, topics); err != nil {
		return nil, &extent.DamageError{Object: c.Name.Key(), Err: err}
	}
	return p, nil
}

// ErrNoPoint means that a point is not in the list.
var ErrNoPoint = errors.New("it has expired, or is in another bucket")

// Read returns one point of a list, as Replay does.
func Read(ctx context.Context, root objstore.Store, names []Name, name Name, topics ...string) (*Point, error) {
	names = slices.DeleteFunc(slices.Clone(names), func(n Name) bool { return n.Series != name.Series || n.Number > name.Number })
	for p, err := range Replay(ctx, root, names, topics...) {
		if err != nil || p.Name == name {
			return p, err
		}
	}
	return nil, fmt.Errorf("there is no point %s: %w", name, ErrNoPoint)
}
