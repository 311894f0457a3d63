package point

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"

	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// Probe judges an object that must have at least so many bytes. read downloads and verifies it.
// An *extent.DamageError is a fault of the object, and any other error ends the check. Several
// goroutines call it at once.
type Probe func(ctx context.Context, object string, size int64, read func(context.Context) error) error

// Checker finds the points and heads that need a missing or damaged object. It reads all points
// and pages, and asks Probe about the other objects.
type Checker struct {
	Root  objstore.Store
	Probe Probe
	// Fault is called with each *extent.DamageError, never by two goroutines at once.
	Fault func(error)

	mu sync.Mutex
	// intact has the verdicts on what heads name. That on a page includes what it lists.
	intact map[string]bool
}

// checkers is the number of concurrent requests.
const checkers = 4

// Series returns the points of one series that can be restored.
func (c *Checker) Series(ctx context.Context, names []Name) (whole []Name, _ error) {
	badPacks, broken := map[int64]bool{}, map[extent.Key]bool{}
	for p, err := range Replay(ctx, c.Root, names) {
		if err != nil {
			return whole, c.note(err)
		}
		if err := c.packs(ctx, p.Name.Series, p.Change.Partitions, badPacks); err != nil {
			return nil, err
		}
		changed := slices.Concat(SortedKeys(p.Change.Partitions), SortedKeys(p.Change.Heads), SortedKeys(broken))
		slices.SortFunc(changed, extent.Key.Compare)
		if broken, err = c.partitions(ctx, p, slices.Compact(changed), badPacks); err != nil {
			return nil, err
		}
		if len(broken) == 0 {
			whole = append(whole, p.Name)
		}
	}
	return whole, nil
}

// Point returns the partitions of a point that cannot be restored, in order.
func (c *Checker) Point(ctx context.Context, p *Point) ([]extent.Key, error) {
	badPacks := map[int64]bool{}
	if err := c.packs(ctx, p.Name.Series, p.Partitions, badPacks); err != nil {
		return nil, err
	}
	broken, err := c.partitions(ctx, p, p.Keys(), badPacks)
	return SortedKeys(broken), err
}

func (c *Checker) partitions(ctx context.Context, p *Point, keys []extent.Key, badPacks map[int64]bool) (map[extent.Key]bool, error) {
	broken := map[extent.Key]bool{}
	return broken, xsync.Each(ctx, checkers, keys, func(ctx context.Context, k extent.Key) error {
		intact, err := c.refs(ctx, extent.Objects{Store: c.Root, Key: k}, p.Refs(k), true)
		c.mu.Lock()
		defer c.mu.Unlock()
		if !intact || slices.ContainsFunc(p.Partitions[k].Pieces, func(piece Piece) bool { return badPacks[piece.Pack] }) {
			broken[k] = true
		}
		return err
	})
}

// packs adds the packs with a faulty piece to bad.
func (c *Checker) packs(ctx context.Context, s Series, partitions map[extent.Key]Partition, bad map[int64]bool) error {
	packs, sizes := map[int64][]extent.Part{}, map[int64]int64{}
	for _, part := range partitions {
		for _, piece := range part.Pieces {
			packs[piece.Pack] = append(packs[piece.Pack], piece.Part)
			sizes[piece.Pack] = max(sizes[piece.Pack], piece.Pos+piece.Size)
		}
	}
	return xsync.Each(ctx, checkers, slices.Sorted(maps.Keys(packs)), func(ctx context.Context, pack int64) error {
		key := s.PackKey(pack)
		err := c.Probe(ctx, key, sizes[pack], func(ctx context.Context) error { return CheckParts(ctx, c.Root, key, packs[pack]) })
		c.mu.Lock()
		bad[pack] = bad[pack] || err != nil
		c.mu.Unlock()
		return c.note(err)
	})
}

// refs remembers no verdicts on the extents of a page, so that a long history takes little memory.
func (c *Checker) refs(ctx context.Context, o extent.Objects, refs []extent.Ref, ofHead bool) (all bool, err error) {
	all = true
	for _, ref := range refs {
		path := o.Path(ref.Name)
		c.mu.Lock()
		intact, known := c.intact[path]
		c.mu.Unlock()
		if !known {
			if intact, err = c.object(ctx, o, ref); err != nil {
				return false, err
			}
			if ofHead || ref.Level > 0 {
				c.remember(path, intact)
			}
		}
		all = all && intact
	}
	return all, nil
}

func (c *Checker) remember(path string, intact bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.intact == nil {
		c.intact = map[string]bool{}
	}
	c.intact[path] = intact
}

func (c *Checker) object(ctx context.Context, o extent.Objects, ref extent.Ref) (intact bool, _ error) {
	err := c.Probe(ctx, o.Path(ref.Name), ref.ObjectSize(), func(ctx context.Context) error {
		_, err := o.Verify(ctx, ref, io.Discard)
		return err
	})
	if err != nil || ref.Level == 0 {
		return err == nil, c.note(err)
	}
	inner, err := o.Page(ctx, ref)
	if err != nil {
		return false, c.note(err)
	}
	return c.refs(ctx, o, inner, false)
}

// note reports damage, and returns other errors.
func (c *Checker) note(err error) error {
	if !extent.IsDamage(err) {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Fault(err)
	return nil
}
