package point

import (
	"context"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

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
	// Range has the partitions that are checked. The others count as intact.
	Range extent.Range

	mu sync.Mutex
	// intact has the verdicts on what heads name. That on a page includes what it lists.
	intact map[span]bool
}

// span is the part of an object that a Ref names. Only that part of a page is checked.
type span struct {
	path      string
	base, end int64
}

const (
	// checkers is the number of concurrent probes. Each may download a large object.
	checkers = 4
	// pageReaders is the number of further goroutines that read pages. A page is small, so it costs a round trip and little else.
	pageReaders = 32
)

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
	keys = slices.DeleteFunc(slices.Clone(keys), func(k extent.Key) bool { return !c.Range.Has(k) })
	w := walk{c, make(chan struct{}, checkers), make(chan struct{}, pageReaders)}
	return broken, xsync.Each(ctx, checkers, keys, func(ctx context.Context, k extent.Key) error {
		intact, err := w.refs(ctx, extent.Objects{Store: c.Root, Key: k}, p.Refs(k), true)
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

// walk descends from heads to their extents. Its channels have a token for each probe and each reader of pages.
type walk struct {
	*Checker
	probes, readers chan struct{}
}

// refs hands pages to other goroutines while some are free, so that a long history does not take a round trip for each page.
func (w walk) refs(ctx context.Context, o extent.Objects, refs []extent.Ref, ofHead bool) (all bool, _ error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var broken atomic.Bool
	check := func(ref extent.Ref) {
		if intact, err := w.ref(ctx, o, ref, ofHead); err != nil {
			fail(err)
		} else if !intact {
			broken.Store(true)
		}
	}
	var others sync.WaitGroup
	for i := 0; i < len(refs) && ctx.Err() == nil; i++ {
		readers := w.readers
		if refs[i].Level == 0 || i == len(refs)-1 { // after the last, this goroutine would only wait
			readers = nil
		}
		select {
		case readers <- struct{}{}:
			others.Go(func() {
				check(refs[i])
				<-readers
			})
		default:
			check(refs[i])
		}
	}
	others.Wait()
	err := context.Cause(ctx)
	return err == nil && !broken.Load(), err
}

// ref remembers no verdicts on the extents of a page, so that a long history takes little memory.
func (w walk) ref(ctx context.Context, o extent.Objects, ref extent.Ref, ofHead bool) (bool, error) {
	s := span{o.Path(ref.Name), ref.Base, ref.End}
	w.mu.Lock()
	intact, known := w.intact[s]
	w.mu.Unlock()
	if known {
		return intact, nil
	}
	intact, err := w.object(ctx, o, ref)
	if err == nil && (ofHead || ref.Level > 0) {
		w.remember(s, intact)
	}
	return intact, err
}

func (c *Checker) remember(s span, intact bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.intact == nil {
		c.intact = map[span]bool{}
	}
	c.intact[s] = intact
}

func (w walk) object(ctx context.Context, o extent.Objects, ref extent.Ref) (intact bool, _ error) {
	w.probes <- struct{}{}
	err := w.Probe(ctx, o.Path(ref.Name), ref.ObjectSize(), func(ctx context.Context) error {
		_, err := o.Verify(ctx, ref, io.Discard)
		return err
	})
	<-w.probes
	if err != nil || ref.Level == 0 {
		return err == nil, w.note(err)
	}
	inner, err := o.Page(ctx, ref)
	if err != nil {
		return false, w.note(err)
	}
	return w.refs(ctx, o, inner, false)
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
