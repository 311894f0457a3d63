package tier

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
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
)

// sweep deletes garbage: the objects that a committed head does not name, and that no later
// head can add. That holds for ever, so a deposed leader and a late request do no harm.
//
// Rejected: lists of garbage in the heads. Failed uploads need a listing anyway.
func (c *Catalog) sweep(ctx context.Context) {
	const subject = "deleting objects"
	defer c.service.report(subject, nil)
	var pending map[extent.Key]bool
	for sleep(ctx, c.service.interval()) == nil {
		if err := c.sweepRound(ctx, &pending); !errors.Is(err, ErrTooEarly) {
			c.service.report(subject, err)
		}
	}
}

// sweepRound sweeps the partitions with much garbage, and those that the full sweep has not
// reached yet, which are pending.
func (c *Catalog) sweepRound(ctx context.Context, pending *map[extent.Key]bool) error {
	heads, err := c.horizon(ctx)
	if err != nil {
		return err
	}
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
		return slices.DeleteFunc(slices.Clone(heads), func(h extent.Head) bool { return m.heads[h.Key] == nil || !(*pending)[h.Key] && !m.hasGarbage(&h) })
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
	return c.sweepEach(ctx, heads, *pending)
}

// horizon retires the heads that are no longer wanted, and returns those to sweep by.
func (c *Catalog) horizon(ctx context.Context) ([]extent.Head, error) {
	if err := c.write(ctx, (*machine).retireUnused); err != nil {
		return nil, err
	}
	heads, err := c.Heads(ctx)
	if backup := c.service.options.Backup; err == nil && backup != nil {
		return backup.Horizon(ctx, c, heads)
	}
	return heads, err
}

func (c *Catalog) fullSweepDue(ctx context.Context) (bool, error) {
	value, err := c.Value(ctx, fullSweepValue)
	last, _ := strconv.ParseInt(string(value), 10, 64) // 0 before the first
	age := c.service.options.Now().UnixMilli() - last
	return max(age, -age) >= c.service.options.Config().Bucket.SweepInterval.Milliseconds(), err
}

func (c *Catalog) sweepEach(ctx context.Context, heads []extent.Head, pending map[extent.Key]bool) (damage error) {
	for i := range heads {
		h := &heads[i]
		err := sweepPartition(ctx, c.service.objects(h), h)
		if extent.IsDamage(err) { // what the page names is unknown, so all stays
			damage = cmp.Or(damage, err)
			continue
		}
		if err == nil {
			err = c.write(ctx, func(m *machine, img *metadata.Image) []coordinator.Record { return m.noteSwept(img, h, pending[h.Key]) })
		}
		if err != nil {
			return err
		}
		delete(pending, h.Key)
	}
	return damage
}

func sweepPartition(ctx context.Context, objects extent.Objects, h *extent.Head) error {
	named := map[extent.Name]bool{}
	for r, err := range objects.Walk(ctx, h.Refs, -1) {
		if err != nil {
			return err
		}
		named[r.Name] = true
	}
	for o, err := range objects.Store.List(ctx, h.Prefix()) {
		if err != nil {
			return err
		}
		if name, ours := extent.ParseName(strings.TrimPrefix(o.Key, h.Prefix())); ours && h.Settled(name) && !named[name] {
			if err := objects.Store.Delete(ctx, o.Key); err != nil {
				return err
			}
		}
	}
	return nil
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
