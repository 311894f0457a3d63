package restore

import (
	"cmp"
	"context"
	"slices"

	"ottla/internal/backup/point"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
)

// Loss is a range of offsets whose records are lost.
type Loss struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	First     int64  `json:"first_offset"`
	Last      int64  `json:"last_offset"`
}

func (r *restorer) losses() []Loss {
	losses := []Loss{}
	for _, k := range point.SortedKeys(r.gaps) {
		for _, g := range r.gaps[k] {
			losses = append(losses, Loss{r.point.Image.TopicByID(k.TopicID).Name, k.Partition, g.base, g.end - 1})
		}
	}
	slices.SortStableFunc(losses, func(a, b Loss) int { return cmp.Compare(a.Topic, b.Topic) })
	return losses
}

func (r *restorer) isLost(object string, pos int64) bool {
	_, lost := slices.BinarySearch(r.Plan.Lost, lossID(object, pos))
	return lost
}

func (r *restorer) lostRef(k extent.Key, ref extent.Ref) bool {
	return r.isLost(object{k, ref}.path(), wholeObject)
}

// skipLost takes what the plan gives up out of the point, and notes the gaps.
func (r *restorer) skipLost(ctx context.Context) error {
	if len(r.Plan.Lost) == 0 {
		return nil
	}
	for _, k := range r.point.Keys() {
		refs, from := neededRefs(r.point, r.tiered, k)
		refs, faulty, err := r.exposeLost(ctx, k, refs, from)
		if err != nil {
			return err
		}
		if faulty {
			r.skipRefs(k, refs)
		}
		r.skipPieces(k)
		if _, stays := r.tiered[k]; stays && (faulty || len(r.gaps[k]) > 0) {
			if err := r.mendHead(ctx, k, refs); err != nil {
				return err
			}
		}
	}
	if len(r.gaps) > 0 {
		r.warnf("Consumers skip the lost offsets. A transaction that was open at such a gap is aborted, unless the bucket knows its end, " +
			"and may be only partly restored. In a compacted or internal topic, a lost key has its earlier value.")
	}
	return nil
}

// exposeLost replaces each page that lists a lost object by its Refs.
func (r *restorer) exposeLost(ctx context.Context, k extent.Key, refs []extent.Ref, from int64) (exposed []extent.Ref, faulty bool, _ error) {
	for _, ref := range refs[extent.Search(refs, from):] {
		stands, lost := []extent.Ref{ref}, r.lostRef(k, ref)
		if ref.Level > 0 && !lost {
			inner, err := extent.Objects{Store: r.Source, Key: k}.Page(ctx, ref)
			if err == nil {
				inner, lost, err = r.exposeLost(ctx, k, inner, from)
			}
			if err != nil {
				return nil, false, err
			}
			if lost {
				stands = inner
			}
		}
		exposed, faulty = append(exposed, stands...), faulty || lost
	}
	return exposed, faulty, nil
}

func (r *restorer) skipRefs(k extent.Key, refs []extent.Ref) {
	head := r.point.Heads[k]
	head.Refs = nil
	for _, ref := range refs {
		if r.lostRef(k, ref) {
			r.addGap(k, max(ref.Base, r.point.Partitions[k].Start), ref.End)
		} else {
			head.Refs = append(head.Refs, ref)
		}
	}
	r.point.Heads[k] = head
}

func (r *restorer) skipPieces(k extent.Key) {
	part, pieces := r.point.Partitions[k], r.point.Partitions[k].Pieces
	part.Pieces = nil
	for _, p := range pieces {
		if pack := r.point.Name.Series.PackKey(p.Pack); r.isLost(pack, wholeObject) || r.isLost(pack, p.Pos) {
			r.addGap(k, max(p.Base, part.Tail), p.End)
		} else {
			part.Pieces = append(part.Pieces, p)
		}
	}
	r.point.Partitions[k] = part
}

func (r *restorer) addGap(k extent.Key, base, end int64) {
	switch gaps := r.gaps[k]; {
	case base >= end:
	case len(gaps) > 0 && gaps[len(gaps)-1].end == base:
		gaps[len(gaps)-1].end = end
	default:
		r.gaps[k] = append(gaps, gap{base, end})
	}
}

// mendHead lets a tiered head end with a whole extent, from whose state the log continues, and
// puts fillers in the place of the lost objects before it.
func (r *restorer) mendHead(ctx context.Context, k extent.Key, refs []extent.Ref) error {
	refs, state, err := r.cutLostEnd(ctx, k, refs)
	if err != nil {
		return err
	}
	if len(refs) == 0 || refs[len(refs)-1].End <= r.point.Partitions[k].Start {
		delete(r.tiered, k)
		return nil
	}
	for i, ref := range refs {
		if r.lostRef(k, ref) {
			if refs[i], err = r.newFiller(k, ref, state); err != nil {
				return err
			}
		}
	}
	head, last := r.tiered[k], &refs[len(refs)-1]
	last.Decided, last.Epoch = last.End, state.EpochBefore(last.End) // the log may lack what it was compared with
	head.Refs, head.End, head.Floor, head.Cleaned = refs, last.End, min(head.Floor, last.End), min(head.Cleaned, last.End)
	r.tiered[k] = head
	return head.Check()
}

// cutLostEnd returns a copy of refs up to the last extent whose state can be used, and that state.
func (r *restorer) cutLostEnd(ctx context.Context, k extent.Key, refs []extent.Ref) ([]extent.Ref, extent.State, error) {
	objects := extent.Objects{Store: r.Source, Key: k}
	for ; len(refs) > 0; refs = refs[:len(refs)-1] {
		last := refs[len(refs)-1]
		if r.lostRef(k, last) {
			continue
		}
		var err error
		if refs, _, err = objects.Expand(ctx, refs, last.End-1); err != nil {
			return nil, extent.State{}, err
		}
		if footer, state, err := objects.FooterAndState(ctx, refs[len(refs)-1]); err != nil || footer.End == last.End {
			return slices.Clone(refs), state, err
		}
	}
	return nil, extent.State{}, nil
}

// newFiller makes an extent without records. All nodes make the same bytes. later is the state of
// a later extent.
func (r *restorer) newFiller(k extent.Key, lost extent.Ref, later extent.State) (extent.Ref, error) {
	epoch := later.EpochBefore(lost.End)
	batches, err := emptyBatches(lost.Base, lost.End, epoch)
	if err != nil {
		return lost, err
	}
	w := extent.Builder{Footer: extent.Footer{Key: k, Topic: r.tiered[k].Topic, Base: lost.Base}, Codecs: r.codecs}
	for _, b := range extent.Split(batches) {
		if err := w.Add(b); err != nil {
			return lost, err
		}
	}
	epochs := slices.DeleteFunc(slices.Clone(later.Epochs), func(e logfile.EpochEntry) bool { return e.Start >= lost.End })
	ref, tail := w.Finish(extent.State{Epochs: epochs}, lost.Time)
	ref.Name, ref.Decided, ref.Epoch = extent.Name{Sequence: lost.Base, Random: 1}, lost.End, epoch // no leader has claim 0
	r.fillers[object{k, ref}.path()] = append(batches, tail...)
	return ref, nil
}
