package sim

import (
	"bytes"
	"context"
	"math"
	"path"
	"strings"

	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/record"
	"ottla/internal/testkit/workload"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
)

// catalog is the fold of the committed heads.
type catalog struct {
	root       string                      // empty until the catalog exists
	partitions map[string]*storedPartition // by the prefix of their objects
}

func newCatalog() catalog { return catalog{partitions: map[string]*storedPartition{}} }

// storedPartition is a partition in the bucket.
type storedPartition struct {
	head    extent.Head // without a Topic before the first
	objects map[extent.Name]*storedObject
	// unchecked is set by a new head, a deletion or an eviction.
	unchecked bool
	// evicted is the highest local start that an inspection has seen since the last check.
	evicted int64
	// retired is set if it has ever left the bucket.
	retired, wasTiered bool
}

// storedObject is an extent or a page that exists.
type storedObject struct {
	verified bool
	refs     []extent.Ref // of a page
	// series is the highest series of points that names it.
	series int64
	// orphan is set if it arrived when the catalog may have forgotten its deleted topic.
	orphan bool
}

func (c *catalog) partition(prefix string) *storedPartition {
	if c.partitions[prefix] == nil {
		c.partitions[prefix] = &storedPartition{objects: map[extent.Name]*storedObject{}}
	}
	return c.partitions[prefix]
}

// rootStore is the cluster's part of the bucket, without faults.
func (b *bucket) rootStore() objstore.Store { return objstore.Prefixed(b.mem, b.root) }

func keyOf(id partitionID) extent.Key {
	return extent.Key{TopicID: id.TopicID, Partition: id.Partition}
}

// changed notes a put or a deletion that has taken effect.
func (w *world) changed(c objstore.Call) {
	b, names := w.bucket, strings.SplitAfterN(c.Key, "/", 3)
	if b.root == "" {
		b.root = names[0] + names[1]
	}
	w.check("O2", strings.HasPrefix(c.Key, b.root), "%s of %s, outside the root %s", c.Op, c.Key, b.root)
	delete(b.lost, c.Key)
	key, name, isExtent := extent.ParsePath(names[2])
	if !isExtent {
		w.pointsChanged(c.Op, names[2])
		return
	}
	p := b.partition(key.Prefix())
	switch o := p.objects[name]; {
	case c.Op == objstore.OpPut && o == nil:
		p.objects[name] = &storedObject{orphan: w.metadata.newest.TopicByID(p.head.TopicID) == nil}
	case c.Op == objstore.OpDelete && o != nil:
		w.reach("object-swept")
		w.check("O2", o.series < b.oldest, "%s is deleted, and a point of series %d names it", c.Key, o.series)
		delete(p.objects, name)
		p.unchecked = true
	}
}

// noteRead counts the downloads of records that only consumers cause.
func (w *world) noteRead(c objstore.Call) {
	prefix, base := path.Split(strings.TrimPrefix(c.Key, w.bucket.root))
	if p := w.bucket.partitions[prefix]; c.Op == objstore.OpGet && c.Pos == 0 && p != nil && p.head.Topic == workload.Topic {
		if name, _ := extent.ParseName(base); p.objects[name] != nil && p.objects[name].refs == nil {
			w.reach("cold-read")
		}
	}
}

// foldCatalog takes a committed batch of the catalog's topic, once.
func (w *world) foldCatalog(log *committedLog, b record.Batch) {
	if b.NextOffset() <= log.folded {
		return
	}
	log.folded = b.NextOffset()
	headType := tier.HeadRecord(extent.Head{}).Key[:2]
	for r, err := range b.Records(w.codecs) {
		var h extent.Head
		if err == nil && r.Value != nil && bytes.HasPrefix(r.Key, headType) {
			if h, err = extent.ParseHead(r.Value); err == nil {
				w.newHead(h)
			}
		}
		if err != nil {
			w.fail("O2", "offset %d of the catalog: %v", r.Offset, err)
		}
	}
}

func (w *world) newHead(h extent.Head) {
	p := w.bucket.partition(h.Prefix())
	was := p.head
	w.logf("head of %s-%d: claim %d, version %d, offsets %d to %d, floor %d, tiered %t, retired %t",
		h.Topic, h.Partition, h.Claim, h.Version, h.Start, h.End, h.Floor, h.Tiered, h.Retired)
	w.check("O3", h.Claim >= was.Claim && h.Version > was.Version || bytes.Equal(h.Append(nil), was.Append(nil)),
		"%s-%d has claim %d and version %d after %d and %d", h.Topic, h.Partition, h.Claim, h.Version, was.Claim, was.Version)
	p.head, p.unchecked, p.retired = h, true, p.retired || h.Retired || was.Tiered && !h.Tiered
	p.wasTiered = p.wasTiered || h.Tiered
	switch {
	case h.Retired:
		w.reach("head-retired")
	case h.End < was.End:
		w.reach("head-cut")
	case h.Start == was.Start && h.End == was.End && h.Dropped > was.Dropped && len(w.bucket.lost) > 0:
		w.reach("head-repaired")
	case h.Start > was.Start:
		w.reach("head-start-raised")
	case h.Dropped > was.Dropped && was.Tiered:
		w.reach("extents-swapped")
	case h.Dropped > was.Dropped || h.Floor > was.Floor:
		w.reach("copied-afresh")
	}
}

// checkStarts checks the log start of a replica, and notes its local start for checkHeads.
func (m *machine) checkStarts(v *replicaView, start, local int64) {
	id := v.partition.TopicPartition()
	v.committed.start = max(v.committed.start, start)
	if local > max(start, v.localStart) {
		switch {
		case v.checked == [len(v.checked)]int64{}: // the first inspection
		case local > v.end:
			m.reach("follower-began-in-bucket")
		default:
			m.reach("evicted")
		}
		p := m.bucket.partition(keyOf(id).Prefix())
		p.evicted, p.unchecked = max(p.evicted, local), true
	}
	v.localStart = local
}

// checkHeads checks the changed partitions if the fold has reached the end of the leader's
// catalog. Otherwise nodes may have acted on heads that it lacks.
func (m *machine) checkHeads(catalog *replicaView) {
	if catalog.compared != catalog.partition.Log().EndOffset() || m.leaderOf(metadata.TierTopic) != m.id {
		return
	}
	for _, p := range m.bucket.partitions {
		h := &p.head
		if !p.unchecked || m.catalogLost && h.Version == 0 || m.metadata.newest.TopicByID(h.TopicID) == nil {
			continue
		}
		log := m.committedLog(partitionID{Topic: h.Topic, TopicID: h.TopicID, Partition: h.Partition})
		mayLose := h.Topic == workload.UncleanTopic || p.retired && !workload.KeepsRecords(h.Topic)
		end := h.WholeEnd(log.start)
		m.check("O1", p.evicted <= max(end, log.start) || mayLose, "a replica has evicted %s-%d up to %d, and its head is whole up to %d", h.Topic, h.Partition, p.evicted, end)
		m.check("O1", h.Start == 0 || !workload.KeepsRecords(h.Topic), "the head of %s-%d starts at %d", h.Topic, h.Partition, h.Start)
		m.checkRefs(p, h, h.Refs, func(*storedObject) {})
		if h.Topic == workload.ErasedTopic && !hasGap(h) {
			m.checkCompacted("O1", log, h.Start, h.End, m.bucket.batches(h, h.Refs))
		}
		p.evicted, p.unchecked = 0, false
	}
}

func hasGap(h *extent.Head) bool { return h.WholeEnd(h.Start) < h.End }

// checkRefs checks that objects exist, and visits them. Each is read once.
func (w *world) checkRefs(p *storedPartition, h *extent.Head, refs []extent.Ref, visit func(*storedObject)) {
	for i := range refs {
		o := p.objects[refs[i].Name]
		if refs[i].IsLost() && w.catalogLost {
			continue // failed uploads leave gaps in a rebuilt head; O4 demands their repair
		}
		if o == nil {
			w.check("O2", false, "version %d of %s-%d names %s%s, which is missing", h.Version, h.Topic, h.Partition, h.Prefix(), refs[i].Name)
			return
		}
		if !o.verified {
			err := w.verify(h, refs[i], o)
			w.check("O2", err == nil, "version %d of %s-%d, object %s: %v", h.Version, h.Topic, h.Partition, refs[i].Name, err)
		}
		visit(o)
		w.checkRefs(p, h, extent.Between(o.refs, refs[i].Base, refs[i].End), visit)
	}
}

func (w *world) verify(h *extent.Head, ref extent.Ref, o *storedObject) (err error) {
	if o.verified = true; ref.Level > 0 {
		w.reach("page-written")
		ref.Base, ref.End = 0, math.MaxInt64 // a head may name only a part of it
		o.refs, err = extent.Objects{Store: w.bucket.rootStore(), Key: h.Key}.Page(context.Background(), ref)
		return err
	}
	log := w.committedLog(partitionID{Topic: h.Topic, TopicID: h.TopicID, Partition: h.Partition})
	return log.compare(ref.Base, ref.End, w.bucket.batches(h, []extent.Ref{ref}))
}

// batches reads extents and pages of a head.
func (b *bucket) batches(h *extent.Head, refs []extent.Ref) batches {
	return func(yield func(record.Batch, error) bool) {
		ctx, objects := context.Background(), extent.Objects{Store: b.rootStore(), Key: h.Key}
		for ref, err := range objects.Extents(ctx, refs, -1) {
			var footer *extent.Footer
			if err == nil {
				footer, err = objects.Footer(ctx, ref)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			for batch, err := range objects.Batches(ctx, ref, footer, ref.Base) {
				if !yield(batch, err) {
					return
				}
			}
		}
	}
}
