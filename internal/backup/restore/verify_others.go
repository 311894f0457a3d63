package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"ottla/internal/objstore"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// listed is an object for which no head is known.
type listed struct {
	object
	size  int64
	topic string
	err   error
}

// verifyOthers checks the objects that no point names, by their own checksums. Without heads a
// missing object shows only as a gap between others.
func (v *verifier) verifyOthers(ctx context.Context, findGaps bool) error {
	var others []*listed
	for entry, err := range v.root.List(ctx, extent.Data) {
		if err != nil {
			return err
		}
		if k, name, ok := extent.ParsePath(entry.Key); !ok {
			v.problems[fmt.Sprintf("object %q was not written by Ottla, which uses no such name", entry.Key)] = v.series
		} else if _, known := v.verdicts[entry.Key]; !known {
			others = append(others, &listed{object: object{k, extent.Ref{Name: name}}, size: entry.Size})
		}
	}
	err := xsync.Each(ctx, workers, others, func(ctx context.Context, l *listed) error {
		if l.err = l.verify(ctx, v.root); errors.Is(l.err, objstore.ErrNotFound) {
			return nil // the cluster has deleted it since the listing
		}
		v.judge(l.path(), l.size, l.err)
		if !extent.IsDamage(l.err) {
			return l.err
		}
		v.note(l.err)
		return nil
	})
	if err == nil && findGaps {
		v.findGaps(others)
	}
	return err
}

func (l *listed) verify(ctx context.Context, root objstore.Store) error {
	objects := extent.Objects{Store: root, Key: l.key}
	ref, err := objects.Trailer(ctx, l.Name, l.size)
	if err != nil {
		return err
	}
	l.Ref = ref
	footer, err := objects.Verify(ctx, ref, io.Discard)
	if err == nil {
		l.topic, l.Base, l.End = footer.Topic, footer.Base, footer.End
	}
	return err
}

// findGaps looks at the partitions whose objects could all be read.
func (v *verifier) findGaps(objects []*listed) {
	unsure, ends := map[extent.Key]bool{}, map[extent.Key]int64{}
	for _, l := range objects {
		unsure[l.key] = unsure[l.key] || l.err != nil
	}
	slices.SortFunc(objects, func(a, b *listed) int { return cmp.Compare(a.Base, b.Base) })
	for _, l := range objects {
		if end := ends[l.key]; end > 0 && l.Base > end && !unsure[l.key] {
			v.problems[fmt.Sprintf("no object in %s has the offsets %d to %d of %s-%d: they are missing, unless the log now starts above them",
				l.key.Prefix(), end, l.Base-1, l.topic, l.key.Partition)] = v.series
		}
		ends[l.key] = max(ends[l.key], l.End)
	}
}
