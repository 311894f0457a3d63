package tier

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/tier/extent"
)

// A head whose records a new leader does not have is set aside. It is an object, from which it
// can be restored, and a value of the catalog. Until an operator deletes it, the sweep keeps all
// objects of the partition that are older.
const asideValue = "aside "

func asideRecord(h *extent.Head) coordinator.Record {
	return valueRecord(asideValue+extent.AsideName(h), h.Append(nil))
}

// applyAside takes a value of the catalog.
func (m *machine) applyAside(name string, value []byte) error {
	if value == nil {
		delete(m.asides, name)
		return nil
	}
	h, err := extent.ParseHead(value)
	m.asides[name] = &h
	return err
}

// setAside keeps the records of a head that is about to be replaced.
func (l *leader) setAside(h extent.Head) error {
	if err := extent.WriteAside(l.ctx, l.Store(), &h); err != nil {
		return err
	}
	heads, err := l.ask(l.ctx, request{op: opAside, items: []item{{Key: h.Key}}, head: &h})
	if err != nil {
		return err
	}
	if heads[0] == nil {
		l.claimed = nil
		return errFenced
	}
	name := extent.AsideName(&h)
	l.options.Log.Warn("the new leader does not have all records of the bucket, so the bucket's copy is set aside until you restore or delete it", "topic", h.Topic, "partition", h.Partition,
		"from", h.Start, "to", h.End, "remedy", AsideRemedy(name))
	return nil
}

// AsideRemedy tells an operator what to do with a history that is set aside.
func AsideRemedy(name string) string {
	return fmt.Sprintf("copy it to a new topic with 'ottla restore -c FILE --set-aside %[1]s --as TOPIC', or delete it with 'ottla bucket delete --set-aside %[1]s --execute'", name)
}

// loadAsides reads the histories that are set aside, for Asides too.
func (c *Catalog) loadAsides(ctx context.Context) ([]*extent.Head, error) {
	asides, err := view(ctx, c, func(m *machine) (asides []*extent.Head) {
		for _, name := range slices.Sorted(maps.Keys(m.asides)) {
			asides = append(asides, m.asides[name])
		}
		return asides
	})
	if err == nil {
		c.asides.Store(&asides)
	}
	return asides, err
}

// Asides returns the histories that are set aside, as of the last round of the sweep. It does no I/O.
func (c *Catalog) Asides() []*extent.Head {
	if asides := c.asides.Load(); asides != nil {
		return *asides
	}
	return nil
}

// DeleteAside gives up a history that is set aside. The next sweep deletes its objects.
func (c *Catalog) DeleteAside(ctx context.Context, name string, dryRun bool) error {
	known, err := view(ctx, c, func(m *machine) bool { return m.asides[name] != nil })
	if err != nil {
		return err
	}
	if !known {
		return fmt.Errorf("no history %q is set aside: 'ottla cluster health' has the names", name)
	}
	if err := c.service.MayWrite(); err != nil || dryRun {
		return err
	}
	if err := c.Store.Delete(ctx, extent.Asides+name); err != nil {
		return err
	}
	if err := c.SetValue(ctx, asideValue+name, nil); err != nil {
		return err
	}
	_, err = c.loadAsides(ctx)
	return errors.Join(err, c.SweepSoon(ctx))
}

func (c *Catalog) adoptAsides(ctx context.Context) error {
	for o, err := range c.Store.List(ctx, extent.Asides) {
		if err != nil {
			return err
		}
		h, err := extent.ReadAside(ctx, c.Store, strings.TrimPrefix(o.Key, extent.Asides))
		if err == nil {
			err = c.write(ctx, func(*machine, *metadata.Image) []coordinator.Record { return []coordinator.Record{asideRecord(&h)} })
		}
		if extent.IsDamage(err) {
			c.service.options.Log.Error("records that were set aside in the bucket are damaged, and cannot be restored", "error", err)
		} else if err != nil {
			return err
		}
	}
	_, err := c.loadAsides(ctx)
	return err
}
