package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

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
	if _, err := o.read(ctx, from, data); err != nil {
		return err
	}
	if err := to.Put(ctx, o.path(), bytes.NewReader(data.Bytes()), int64(data.Len())); err != nil {
		return fmt.Errorf("copy %s for the new cluster: %w", o.path(), err)
	}
	return nil
}

// read verifies all bytes of the object, and writes them to w. The footer of a page is empty.
func (o object) read(ctx context.Context, root objstore.Store, w io.Writer) (footer *extent.Footer, err error) {
	objects, footer := extent.Objects{Store: root, Key: o.key}, &extent.Footer{}
	var parts []extent.Part
	if o.Level == 0 {
		if footer, err = objects.Footer(ctx, o.Ref); err != nil {
			return nil, err
		}
		if footer.Key != o.key {
			return nil, &extent.DamageError{Object: o.path(), Pos: o.Index.Pos, Err: errors.New("it belongs to " + footer.Prefix())}
		}
		for _, b := range footer.Blocks {
			parts = append(parts, b.Part)
		}
		parts = append(parts, footer.State)
	}
	reader := objects.Open(o.Name, o.ObjectSize())
	defer reader.Close()
	var buf []byte
	for _, part := range append(parts, o.Index, o.Trailer()) {
		buf = slices.Grow(buf[:0], int(part.Size))[:part.Size]
		if err := reader.Read(ctx, part, buf); err != nil {
			return nil, err
		}
		if _, err := w.Write(buf); err != nil {
			return nil, err
		}
	}
	return footer, nil
}
