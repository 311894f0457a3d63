package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"ottla/internal/controller"
	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

// parallelScans is the number of partitions whose objects are read at once.
const parallelScans = 8

// isBlank tells whether the catalog has never been in touch with the bucket: it is new, or lost.
func (m *machine) isBlank() bool {
	return len(m.values[markerValue])+len(m.values[ownersValue]) == 0
}

// open rebuilds a lost catalog, and gives the bucket a marker.
func (c *Catalog) open(ctx context.Context) error {
	blank, err := view(ctx, c, (*machine).isBlank)
	if err != nil {
		return err
	}
	if blank {
		owners, err := c.listOwners(ctx)
		if err != nil {
			return err
		}
		if len(owners) > 0 {
			c.service.options.Log.Warn("the topic " + metadata.TierTopic + " has lost its records: rebuilding it from the bucket")
			return c.adopt(ctx, true)
		}
	}
	return c.keepMarker(ctx)
}

// Adopt ends the state that Shared reports, on the word of an operator.
func (c *Catalog) Adopt(ctx context.Context, dryRun bool) error {
	if c.Shared() == nil {
		return errors.New("there is nothing to adopt: the cluster knows of no other writer in its bucket")
	}
	if err := c.service.MayWrite(); err != nil || dryRun {
		return err
	}
	if c.adopting.Swap(true) {
		return errors.New("the bucket is being adopted already")
	}
	defer c.adopting.Store(false)
	return c.adopt(ctx, false)
}

// adopt makes all that the bucket has the cluster's own. It deletes nothing, and can be repeated.
//
//  1. If the catalog is lost, the objects of each partition become its head. Otherwise the heads
//     stay, and objects that tell another history are set aside.
//  2. It takes the histories that were set aside before, and the restore points.
//  3. It takes the names of the other owner, and writes a new marker for the leaders to notice.
func (c *Catalog) adopt(ctx context.Context, lost bool) error {
	owners, err := c.listOwners(ctx)
	if err != nil {
		return err
	}
	if err := c.adoptPartitions(ctx, lost); err != nil {
		return err
	}
	if err := c.adoptAsides(ctx); err != nil {
		return err
	}
	if backup := c.service.options.Backup; backup != nil {
		if err := backup.Adopt(ctx, c); err != nil {
			return err
		}
	}
	known, err := c.owners(ctx)
	if err != nil {
		return err
	}
	c.since.Store(int64(c.service.options.Elapsed()))
	if err := c.setOwners(ctx, slices.Compact(slices.Sorted(slices.Values(append(known, owners...))))); err != nil {
		return err
	}
	c.otherOwner.Store(nil)
	c.otherPoints.Store(nil)
	c.service.options.Log.Info("the cluster has adopted its folder in the bucket")
	return c.newMarker(ctx)
}

func (c *Catalog) adoptPartitions(ctx context.Context, lost bool) error {
	scans, ctx := errgroup.WithContext(ctx)
	scans.SetLimit(parallelScans)
	for l, err := range extent.ListObjects(ctx, c.Store, extent.Data) {
		if err != nil {
			return errors.Join(scans.Wait(), err)
		}
		scans.Go(func() error {
			if lost {
				return c.rebuildHead(ctx, l)
			}
			return c.keepHead(ctx, l)
		})
	}
	return scans.Wait()
}

func (c *Catalog) rebuildHead(ctx context.Context, l extent.Listing) error {
	found, err := extent.Objects{Store: c.Store, Key: l.Key}.Rebuild(ctx, l.Sizes)
	if err != nil {
		return fmt.Errorf("%s: %w", l.Key.Prefix(), err)
	}
	return c.write(ctx, func(m *machine, img *metadata.Image) []coordinator.Record {
		if t := img.TopicByID(l.Key.TopicID); t != nil {
			found.Topic, found.Tiered = t.Name, controller.Tiered(img, t.Name)
		}
		return []coordinator.Record{HeadRecord(m.above(found, found.Claim))}
	})
}

// above returns h as the successor of the current head, under a claim that no leader has.
func (m *machine) above(h extent.Head, claim int64) extent.Head {
	old := m.heads[h.Key]
	if old == nil {
		old = &extent.Head{}
	}
	h.Claim, h.Version, h.Sequence = max(claim, old.Claim+1), old.Version+1, 0
	return h
}

// keepHead sets the other history of a tiered partition aside. That of another one is in the points.
func (c *Catalog) keepHead(ctx context.Context, l extent.Listing) error {
	own, err := view(ctx, c, func(m *machine) *extent.Head { return m.heads[l.Key] })
	if err != nil {
		return err
	}
	var claim int64
	for name := range l.Sizes {
		claim = max(claim, name.Claim+1)
	}
	if own == nil || own.Tiered {
		if err := c.setOtherAside(ctx, l, own, claim); err != nil {
			return err
		}
	}
	return c.write(ctx, func(m *machine, _ *metadata.Image) []coordinator.Record {
		h := extent.Head{Key: l.Key}
		if old := m.heads[l.Key]; old != nil {
			h = *old
		}
		return []coordinator.Record{HeadRecord(m.above(h, claim))}
	})
}

func (c *Catalog) setOtherAside(ctx context.Context, l extent.Listing, own *extent.Head, claim int64) error {
	objects, named := extent.Objects{Store: c.Store, Key: l.Key}, map[extent.Name]bool{}
	if own != nil {
		for r, err := range objects.Walk(ctx, own.Refs, -1) {
			if err != nil && !extent.IsDamage(err) {
				return err
			}
			if named[r.Name] = true; r.Name.Claim == own.Claim { // uploaded since the histories have parted
				delete(l.Sizes, r.Name)
			}
		}
	}
	other, err := objects.Scan(ctx, l.Sizes)
	if last, ok := other.Last(); err != nil || !ok || named[last.Name] {
		return err
	}
	other.Claim = claim
	if err := extent.WriteAside(ctx, c.Store, &other); err != nil {
		return err
	}
	return c.write(ctx, func(*machine, *metadata.Image) []coordinator.Record { return []coordinator.Record{asideRecord(&other)} })
}
