package backup

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/backup/point"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// checker finds out which point can be restored.
//
//  1. It lists the cluster's objects, a range of partitions at a time.
//  2. It compares the listing with the current heads, with the newest series, and with one older
//     series, each in turn. So its requests do not grow with the retention.
//  3. It reads a few of these objects whole, and all that were found damaged or unreadable before.
//  4. The leaders repair their heads. The writer leaves a series that has lost a point or a pack.
type checker struct {
	*leadership
	// next is the Elapsed of the next check. After a fault it comes after retry.
	next, retry time.Duration
	// turn is the older series of the last check. older counts the broken points of each.
	turn  int64
	older map[point.Series]int
	// wasFaulty is round.faulty of the last check.
	wasFaulty []extent.Key
}

const (
	// sampleSize is the number of objects that a check reads whole.
	sampleSize = 4
	// maxSearched is the number of series in which a check looks for a whole point. The next goes on.
	maxSearched = 8
)

// rangeSize is the number of listed objects that a check keeps in memory, at about 40 bytes each.
const rangeSize = 400_000

// checked is the result of a check.
type checked struct {
	at     time.Duration
	marker string
	// newest is the newest point at that time, whole the newest one that can be restored.
	newest, whole point.Name
	// fault is why newest is not whole, or why the next point will not be.
	fault  error
	series []Series
	// damagedAsides names the histories and points that are set aside, and have lost objects.
	damagedAsides []string
	// bytes are those of extents, pages and packs, when leadership.packed was packed.
	bytes, packed int64
}

// wholeSeries returns 0 if no point is whole.
func (c *checked) wholeSeries() int64 { return c.whole.Series.Number }

// from returns the result without the series that have expired.
func (c *checked) from(oldest int64) *checked {
	left := *c
	left.series = slices.DeleteFunc(slices.Clone(c.series), func(s Series) bool { return s.First.Series.Number < oldest })
	return &left
}

func (k *checker) isDue() bool {
	result, latest := k.result.Load(), k.latest.Load()
	marker, _ := k.tier.Marker()
	if result == nil || result.marker != marker || k.o.Elapsed() >= k.next {
		return true
	}
	// A new series may be whole.
	return latest != nil && latest.Series.Number > result.newest.Series.Number && (result.whole != result.newest || result.newest == point.Name{})
}

func (k *checker) run(ctx context.Context) (*checked, error) {
	result, err := k.check(ctx)
	if err != nil {
		k.failure.Store(&err)
		return nil, err
	}
	limit := k.o.Config.Bucket.CheckInterval
	if result.fault == nil {
		k.retry, k.next = 0, result.at+limit
	} else {
		k.retry = xsync.Backoff{First: k.o.Config.Backup.Interval, Max: limit}.After(k.retry)
		k.next = k.o.Elapsed() + k.retry
	}
	if before := k.result.Swap(result); result.fault != nil && (before == nil || before.fault == nil) {
		k.o.Log.Warn("the check of the bucket has found a missing or damaged object; records that a replica still has are uploaded again", "error", result.fault)
	}
	k.failure.Store(nil)
	return result, nil
}

// check repeats steps 2 and 3 once if the sample is damaged.
func (k *checker) check(ctx context.Context) (*checked, error) {
	if err := k.tier.MayWrite(); err != nil {
		return nil, err
	}
	marker, _ := k.tier.Marker()
	r := &round{checker: k, result: checked{at: k.o.Elapsed(), marker: marker, packed: k.packed.Load()}, verdicts: map[string]error{}}
	if err := r.list(ctx); err != nil {
		return nil, err
	}
	err := r.compare(ctx)
	if err == nil {
		err = r.readSample(ctx)
	}
	if extent.IsDamage(err) {
		err = r.compare(ctx)
	}
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(r.keepSuspects(ctx), r.checkAsides(ctx)); err != nil {
		return nil, err
	}
	r.repair(ctx)
	r.result.bytes += r.listing.DataBytes
	return &r.result, nil
}

// round is one check.
type round struct {
	*checker
	result  checked
	listing extent.Sizes
	series  [][]point.Name
	extra   int // the index of the older series, or -1
	// listedSuspects tells for each suspect whether EachRange has listed it.
	suspects       []string
	listedSuspects map[string]bool
	heads          []extent.Head
	// faulty are the partitions whose heads need a repair.
	faulty []extent.Key

	mu sync.Mutex
	// verdicts are those on the objects that were read. seen counts the others, of which sample has some.
	verdicts map[string]error
	seen     int
	sample   []sampled
}

type sampled struct {
	object string
	read   func(context.Context) error
}

// list is step 1. The objects of the points and heads are older than the listing.
func (r *round) list(ctx context.Context) (err error) {
	names, err := r.listPoints(ctx)
	if err != nil {
		return err
	}
	r.series, r.extra = point.BySeries(names), -1
	if n := len(r.series); n > 1 {
		r.extra = max(0, slices.IndexFunc(r.series[:n-1], func(s []point.Name) bool { return s[0].Series.Number > r.turn }))
		r.turn = r.series[r.extra][0].Series.Number
	}
	maps.DeleteFunc(r.older, func(s point.Series, _ int) bool { return len(names) == 0 || s.Number < names[0].Series.Number })
	if r.suspects, err = r.readSuspects(ctx); err != nil {
		return err
	}
	if r.heads, err = r.catalog.Heads(ctx); err != nil {
		return err
	}
	r.listedSuspects = map[string]bool{}
	for _, object := range r.suspects {
		r.listedSuspects[object] = false
	}
	r.listing.Root, r.listing.RangeSize, r.listing.Listed = r.catalog.Store, rangeSize, r.noteListed
	r.result.bytes, err = r.listing.Add(ctx, point.Packs)
	return err
}

func (r *round) noteListed(object string) {
	if _, suspect := r.listedSuspects[object]; suspect {
		r.listedSuspects[object] = true
	}
}

// eachRange calls check with a Checker for each range of the partitions. It ignores faults until check sets Fault.
func (r *round) eachRange(ctx context.Context, probe point.Probe, check func(*point.Checker) error) error {
	return r.listing.EachRange(ctx, func(partitions extent.Range) error {
		return check(&point.Checker{Root: r.catalog.Store, Probe: probe, Fault: func(error) {}, Range: partitions})
	})
}

// listPoints also returns points that the bucket should have, and does not list.
func (r *round) listPoints(ctx context.Context) ([]point.Name, error) {
	latest := r.latest.Load()
	x, err := readIndex(ctx, r.catalog)
	if err != nil || x.Oldest == x.Next {
		return nil, err
	}
	names, err := point.List(ctx, r.catalog.Store)
	if names = append(names, x.Firsts...); latest != nil {
		names = append(names, latest.Name)
	}
	names = slices.DeleteFunc(names, func(n point.Name) bool { return n.Series.Number < x.Oldest })
	slices.SortFunc(names, point.Name.Compare)
	return slices.Compact(names), err
}

// wholePoints has, by the index of a series, the points that are whole in all ranges so far.
type wholePoints map[int][]point.Name

func (w wholePoints) check(ctx context.Context, c *point.Checker, series [][]point.Name, i int) error {
	if i < 0 {
		return nil
	}
	whole, err := c.Series(ctx, series[i])
	if before, checked := w[i]; checked {
		whole = slices.DeleteFunc(whole, func(n point.Name) bool { return !slices.Contains(before, n) })
	}
	w[i] = whole
	return err
}

// compareUsual does what each check needs, with one listing. faults are those of the heads and the newest series.
func (r *round) compareUsual(ctx context.Context, whole wholePoints) (faults []error, err error) {
	r.faulty = nil
	heads := point.OfHeads(point.Name{}, nil, r.heads)
	err = r.eachRange(ctx, r.probe, func(c *point.Checker) error {
		ignore := c.Fault
		c.Fault = func(err error) { faults = append(faults[:min(len(faults), maxSuspects)], err) }
		faulty, err := c.Point(ctx, heads)
		if r.faulty = append(r.faulty, faulty...); err != nil {
			return err
		}
		if err := whole.check(ctx, c, r.series, len(r.series)-1); err != nil {
			return err
		}
		c.Fault = ignore
		return whole.check(ctx, c, r.series, r.extra)
	})
	return faults, err
}

// compare is step 2.
func (r *round) compare(ctx context.Context) error {
	whole := wholePoints{}
	faults, err := r.compareUsual(ctx, whole)
	if err != nil {
		return err
	}
	r.result.whole = point.Name{}
	searched := 0
	for i, names := range slices.Backward(r.series) {
		if _, usual := whole[i]; !usual {
			if r.result.whole != (point.Name{}) || searched >= maxSearched || r.older[names[0].Series] == len(names) {
				continue
			}
			if err := r.eachRange(ctx, r.probe, func(c *point.Checker) error { return whole.check(ctx, c, r.series, i) }); err != nil {
				return err
			}
		}
		searched++
		if r.older[names[0].Series] = len(names) - len(whole[i]); len(whole[i]) > 0 && r.result.whole == (point.Name{}) {
			r.result.whole = whole[i][len(whole[i])-1]
		}
		if i == len(r.series)-1 {
			r.judgeNewest(names[len(names)-1], faults)
		}
	}
	if len(r.series) == 0 {
		r.judgeNewest(point.Name{}, faults)
	}
	r.describeSeries()
	return nil
}

// judgeNewest takes the faults of the heads and of the newest series.
func (r *round) judgeNewest(newest point.Name, faults []error) {
	r.result.newest, r.result.fault = newest, nil
	if r.result.whole == newest && len(r.faulty) == 0 {
		return
	}
	r.result.fault = cmp.Or(faults...)
	ofSeries := func(err error) bool {
		damage, _ := errors.AsType[*extent.DamageError](err)
		return !strings.HasPrefix(damage.Object, extent.Data)
	}
	if r.result.whole != newest && slices.ContainsFunc(faults, ofSeries) {
		r.broken.Store(&newest.Series)
	}
}

func (r *round) describeSeries() {
	r.result.series = nil
	for _, names := range r.series {
		broken, isChecked := r.older[names[0].Series]
		r.result.series = append(r.result.series, Series{First: names[0], Last: names[len(names)-1], Checked: isChecked, Broken: broken})
	}
}

// probe is a point.Probe.
func (r *round) probe(ctx context.Context, object string, size int64, read func(context.Context) error) error {
	if err := r.listing.Probe(ctx, object, size, nil); err != nil {
		return err
	}
	r.mu.Lock()
	verdict, known := r.verdicts[object]
	r.mu.Unlock()
	if !known && slices.Contains(r.suspects, object) {
		return r.read(ctx, sampled{object, read})
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seen++
	if len(r.sample) < sampleSize {
		r.sample = append(r.sample, sampled{object, read})
	} else if i := r.random() % uint64(r.seen); i < sampleSize {
		r.sample[i] = sampled{object, read}
	}
	return verdict
}

func (r *round) read(ctx context.Context, s sampled) error {
	err := s.read(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.verdicts[s.object] = err
	return err
}

// readSample is step 3.
func (r *round) readSample(ctx context.Context) (damage error) {
	for _, s := range r.sample {
		if err := r.read(ctx, s); extent.IsDamage(err) {
			damage = err
		} else if err != nil {
			// No listing shows that an object is archived or its key disabled, and the next sample would miss it.
			return errors.Join(err, r.changeSuspects(ctx, func(known []string) []string { return append(known, s.object) }))
		}
	}
	return damage
}

// keepSuspects commits the damaged objects, since the next sample would miss them.
func (r *round) keepSuspects(ctx context.Context) error {
	return r.changeSuspects(ctx, func(suspects []string) []string {
		suspects = slices.DeleteFunc(suspects, func(object string) bool {
			verdict, read := r.verdicts[object]
			return slices.Contains(r.suspects, object) && (read && verdict == nil || !r.listing.Has(object) && !r.listedSuspects[object])
		})
		for object, verdict := range r.verdicts {
			if verdict != nil {
				suspects = append(suspects, object)
			}
		}
		return suspects
	})
}
