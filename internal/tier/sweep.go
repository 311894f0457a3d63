package tier

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strconv"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

const (
	// sweepRatio is the number of extents that a sweep may list for each one that it deletes.
	// Less garbage waits for the full sweep.
	sweepRatio = 64
	// retireAfter is the number of full sweeps for which a topic may be absent if nobody saw its
	// deletion. Metadata that was lost must not take the records with it at once (M13).
	retireAfter = 3
	// forgetAfter is the number of full sweeps that look for late uploads of a deleted topic.
	forgetAfter = 2
	// fullSweepValue has the time of the last full sweep.
	fullSweepValue = "full sweep"
	// scannedValue has the last version of a head that has taken objects from a scan. These may
	// be failed uploads, which are garbage to all earlier versions.
	scannedValue = "scanned "
)

// sweep deletes garbage: the objects that a committed head does not name, and that no later
// head can add. That holds for ever, so a deposed leader and a late request do no harm.
// The exception is a repair, after which the earlier heads no longer count.
//
// Rejected: lists of garbage in the heads. Failed uploads need a listing anyway.
func (c *Catalog) sweep(ctx context.Context) {
	const subject = "deleting objects"
	defer c.service.report(subject, nil)
	var pending map[extent.Key]bool
	_, _ = c.loadAsides(ctx) // each round does it again
	for xsync.Sleep(ctx, c.service.interval()) {
		if err := c.sweepRound(ctx, &pending); !errors.Is(err, ErrTooEarly) {
			c.service.report(subject, err)
		}
	}
}

// sweepRound sweeps the partitions with much garbage, and those that the full sweep has not
// reached yet, which are pending.
func (c *Catalog) sweepRound(ctx context.Context, pending *map[extent.Key]bool) error {
	horizon, err := c.horizon(ctx)
	if err != nil {
		return err
	}
	heads := horizon.Heads
	full, err := c.fullSweepDue(ctx)
	if err != nil {
		return err
	}
	if full {
		*pending = map[extent.Key]bool{}
		for i := range heads {
			(*pending)[heads[i].Key] = true
		}
	}
	heads, err = view(ctx, c, func(m *machine) []extent.Head {
		return slices.DeleteFunc(slices.Clone(heads), func(h extent.Head) bool {
			due := (*pending)[h.Key] || m.hasGarbage(&h)
			return !due || m.heads[h.Key] == nil || m.scannedAfter(&h)
		})
	})
	if err != nil || len(heads) == 0 {
		return err
	}
	if err := c.MayDelete(ctx); err != nil {
		return err
	}
	if full {
		if err := c.SetValue(ctx, fullSweepValue, strconv.AppendInt(nil, c.service.options.Now().UnixMilli(), 10)); err != nil {
			return err
		}
	}
	return c.sweepEach(ctx, Horizon{heads, horizon.Keep}, *pending)
}

// horizon retires the heads that are no longer wanted, and returns what to sweep by.
func (c *Catalog) horizon(ctx context.Context) (h Horizon, err error) {
	if err := c.write(ctx, (*machine).retireUnused); err != nil {
		return h, err
	}
	if h.Heads, err = c.Heads(ctx); err != nil {
		return h, err
	}
	asides, err := c.loadAsides(ctx) // after the heads, which drop only what was set aside before
	if backup := c.service.options.Backup; err == nil && backup != nil {
		h, err = backup.Horizon(ctx, c, h.Heads)
	}
	h.Keep = slices.Concat(h.Keep, asides)
	return h, err
}

// SweepSoon makes the next sweep a full one.
func (c *Catalog) SweepSoon(ctx context.Context) error { return c.SetValue(ctx, fullSweepValue, nil) }

func (c *Catalog) fullSweepDue(ctx context.Context) (bool, error) {
	value, err := c.Value(ctx, fullSweepValue)
	last, _ := strconv.ParseInt(string(value), 10, 64) // 0 before the first
	age := c.service.options.Now().UnixMilli() - last
	return max(age, -age) >= c.service.options.Config().Bucket.SweepInterval.Milliseconds(), err
}

// maxFailedSweeps is the number of partitions in a row that may fail before a round ends.
const maxFailedSweeps = 8

// inTurn calls do for the numbers below n, beginning at first, and goes on after a failure. It returns the last error.
func inTurn(n, first int, do func(i int) error) (failed error) {
	for i, inARow := 0, 0; i < n && inARow < maxFailedSweeps; i++ {
		if err := do((first + i) % n); err != nil {
			failed, inARow = err, inARow+1
		} else {
			inARow = 0
		}
	}
	return failed
}

// sweepEach begins each round at another partition, so that even many failing partitions keep no other from its turn.
func (c *Catalog) sweepEach(ctx context.Context, horizon Horizon, pending map[extent.Key]bool) error {
	keep := map[extent.Key][]*extent.Head{}
	for _, h := range horizon.Keep {
		keep[h.Key] = append(keep[h.Key], h)
	}
	return inTurn(len(horizon.Heads), int(c.service.random()%uint64(len(horizon.Heads))), func(i int) error {
		h := &horizon.Heads[i]
		objects := c.service.objects(h)
		err := objstore.DeleteAll(ctx, objects.Store, garbage(ctx, objects, h, keep[h.Key]))
		if extent.IsDamage(err) { // what the page names is unknown, so all stays; the check reports it
			return nil
		}
		if err == nil {
			last := pending[h.Key] && len(keep[h.Key]) == 0
			err = c.write(ctx, func(m *machine, img *metadata.Image) []coordinator.Record { return m.noteSwept(img, h, last) })
		}
		if err == nil {
			delete(pending, h.Key)
		}
		return err
	})
}

// garbage iterates over the keys of a partition's objects that may go. An error ends the loop.
func garbage(ctx context.Context, objects extent.Objects, h *extent.Head, keep []*extent.Head) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		sizes, newest, err := unnamed(ctx, objects, h)
		if err != nil {
			yield("", err)
			return
		}
		for _, name := range slices.SortedFunc(maps.Keys(sizes), extent.Name.Compare) {
			kept := slices.ContainsFunc(keep, func(k *extent.Head) bool { return k.Settled(name) })
			goes := h.Settled(name) && !kept
			if goes && h.Tiered && name.Compare(newest) > 0 {
				goes, err = endsBelow(ctx, objects, name, sizes[name], h.End)
			}
			if (goes || err != nil) && (!yield(objects.Path(name), err) || err != nil) {
				return
			}
		}
	}
}

// unnamed lists the objects that a head does not name, and returns the newest that it does.
// It lists none while a named one is missing: any other may be the last copy of its records.
func unnamed(ctx context.Context, objects extent.Objects, h *extent.Head) (sizes map[extent.Name]int64, newest extent.Name, err error) {
	named := map[extent.Name]bool{}
	for r, err := range objects.Walk(ctx, h.Refs, -1) {
		if err != nil {
			return nil, newest, err
		}
		if named[r.Name] = true; r.Name.Compare(newest) > 0 {
			newest = r.Name
		}
	}
	if sizes, err = objects.List(ctx); err != nil {
		return nil, newest, err
	}
	for name := range named {
		if _, exists := sizes[name]; !exists {
			return nil, newest, nil
		}
		delete(sizes, name)
	}
	return sizes, newest, nil
}

// endsBelow is false for what may be a commit that the catalog has lost. Replicas may have evicted it.
func endsBelow(ctx context.Context, objects extent.Objects, name extent.Name, size, end int64) (bool, error) {
	ref, err := objects.Trailer(ctx, name, size)
	footer := &extent.Footer{}
	if err == nil && ref.Level == 0 {
		footer, err = objects.Footer(ctx, ref)
	}
	if extent.IsDamage(err) {
		return false, nil
	}
	return err == nil && footer.End <= end, err
}

func scannedRecord(h *extent.Head) coordinator.Record {
	return valueRecord(scannedValue+h.Prefix(), strconv.AppendInt(nil, h.Version, 10))
}

// scannedAfter tells whether a later head has taken objects from a scan.
func (m *machine) scannedAfter(h *extent.Head) bool {
	version, _ := strconv.ParseInt(string(m.values[scannedValue+h.Prefix()]), 10, 64) // 0 without one
	return h.Version < version
}

func (m *machine) hasGarbage(h *extent.Head) bool {
	_, extents := h.Size()
	return (h.Dropped-m.swept[h.Key].dropped)*sweepRatio > extents
}

func (m *machine) retireUnused(img *metadata.Image) (records []coordinator.Record) {
	for key, h := range m.heads {
		if t := img.TopicByID(key.TopicID); !h.Retired && (t == nil && m.swept[key].absent >= retireAfter || t != nil && !usesBucket(img, t.Name)) {
			records = append(records, m.retire(h)...)
		}
	}
	return records
}

// noteSwept records a sweep by h, which may be an older head.
func (m *machine) noteSwept(img *metadata.Image, h *extent.Head, full bool) []coordinator.Record {
	now := swept{h.Dropped, m.swept[h.Key].absent}
	if img.TopicByID(h.TopicID) != nil {
		now.absent = 0
	} else if full && h.Version == m.heads[h.Key].Version {
		now.absent++
	}
	switch {
	case h.Retired && now.absent >= forgetAfter:
		return []coordinator.Record{{Key: recordKey(sweptType, h.Key)}, {Key: recordKey(headType, h.Key)}}
	case now != m.swept[h.Key]:
		return []coordinator.Record{sweptRecord(h.Key, now)}
	}
	return nil
}
