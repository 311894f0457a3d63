package restore

import (
	"bytes"
	"context"
	"fmt"

	"ottla/internal/backup/point"
	"ottla/internal/objstore"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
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
	named := map[string]bool{} // two Refs may cover parts of one object
	for _, k := range point.SortedKeys(r.tiered) {
		for ref, err := range (extent.Objects{Store: r.Source, Key: k}).Walk(ctx, r.tiered[k].Refs, -1) {
			if err != nil {
				return err
			}
			if o := (object{k, ref}); !named[o.path()] {
				objects, named[o.path()] = append(objects, o), true
			}
		}
	}
	return xsync.Each(ctx, workers, objects, func(ctx context.Context, o object) (err error) {
		if !copied[o.path()] {
			err = r.copy(ctx, o, target)
		}
		if o.Level == 0 && err == nil {
			r.done.Add(o.Bytes)
		}
		return err
	})
}

// copy leaves the work to the server where it can. Then only the index is verified here, and the
// blocks when they are read.
func (r *restorer) copy(ctx context.Context, o object, to objstore.Store) error {
	data, from := r.fillers[o.path()], extent.Objects{Store: r.Source, Key: o.key}
	if data == nil {
		if _, err := from.Read(ctx, o.Name, o.Index); err != nil {
			return err
		}
		if copied, err := objstore.Copy(ctx, r.Source, to, o.path(), o.ObjectSize()); copied || err != nil {
			return err
		}
		buf := bytes.NewBuffer(make([]byte, 0, o.ObjectSize()))
		if _, err := from.Verify(ctx, o.Ref, buf); err != nil {
			return err
		}
		data = buf.Bytes()
	}
	if err := to.Put(ctx, o.path(), bytes.NewReader(data), int64(len(data))); err != nil {
		return fmt.Errorf("copy %s for the new cluster: %w", o.path(), err)
	}
	return nil
}
