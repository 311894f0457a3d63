package restore

import (
	"bytes"
	"context"
	"fmt"

	"ottla/internal/backup/point"
	"ottla/internal/objstore"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
)

// object is an extent or a page.
type object struct {
	key extent.Key
	extent.Ref
}

func (o object) path() string { return extent.Objects{Key: o.key}.Path(o.Name) }

// copyObjects copies what the heads of tiered topics name, unless an earlier attempt has.
func (r *restorer) copyObjects(ctx context.Context) error {
	if len(r.tiered) == 0 || r.Config.NodeID != r.Plan.First {
		return nil
	}
	target, copied := objstore.Prefixed(r.Target, tier.Root(r.clusterID(), r.catalogID())), map[string]bool{}
	for o, err := range target.List(ctx, "") {
		if err != nil {
			return err
		}
		copied[o.Key] = true
	}
	var objects []object
	for _, k := range point.SortedKeys(r.tiered) {
		for ref, err := range (extent.Objects{Store: r.Source, Key: k}).Walk(ctx, r.tiered[k].Refs, -1) {
			if err != nil {
				return err
			}
			objects = append(objects, object{k, ref})
		}
	}
	return inParallel(ctx, objects, func(ctx context.Context, o object) (err error) {
		if !copied[o.path()] {
			err = o.copy(ctx, r.Source, target)
		}
		if o.Level == 0 && err == nil {
			r.done.Add(o.Bytes)
		}
		return err
	})
}

func (o object) copy(ctx context.Context, from, to objstore.Store) error {
	data := bytes.NewBuffer(make([]byte, 0, o.ObjectSize()))
	if _, err := (extent.Objects{Store: from, Key: o.key}).Verify(ctx, o.Ref, data); err != nil {
		return err
	}
	if err := to.Put(ctx, o.path(), bytes.NewReader(data.Bytes()), int64(data.Len())); err != nil {
		return fmt.Errorf("copy %s for the new cluster: %w", o.path(), err)
	}
	return nil
}
