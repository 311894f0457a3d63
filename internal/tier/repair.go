package tier

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/tier/extent"
	"ottla/internal/xsync"
)

// fault is a part of a head whose object is missing or damaged.
type fault struct {
	extent.Ref
	err error
	// spares are objects with some of its offsets that the head does not name.
	spares []extent.Ref
}

// Repair asks the leader of a partition to check its objects. It reads the suspects whole.
//
//  1. It finds the faults, by one listing.
//  2. It replaces each with new extents, as far as its own log or that of a follower has the
//     offsets. A missing page is replaced by the extents that it listed. The last resort is
//     a second copy in the bucket, which an earlier repair or a failed upload has left.
//  3. Problems names the rest, until another check finds it whole or the log starts above it.
func (s *Service) Repair(p *replica.Partition, suspects []string) {
	if l := s.leaderOf(p); l != nil {
		l.suspects.Store(&suspects)
		xsync.Signal(s.scheduleSoon)
	}
}

// isRepairing tells whether the log may have the only copy of what its head names.
func (l *leader) isRepairing() bool { return l.suspects.Load() != nil || l.repairing.Load() }

// repair does a part of the work, and tells whether more is left.
func (l *leader) repair() (more bool, err error) {
	if suspects := l.suspects.Load(); suspects != nil && len(l.faults) == 0 {
		if err := l.MayWrite(); err != nil {
			return false, err
		}
		if l.faults, err = l.findFaults(*suspects); err != nil {
			l.faults = nil
			return false, err
		}
		l.repairing.Store(true)
		l.suspects.CompareAndSwap(suspects, nil)
		l.unrepaired = nil
	} else if !l.repairing.Load() {
		return false, nil
	}
	if len(l.faults) > 0 {
		if err := l.repairFirst(); err != nil {
			return false, err
		}
	}
	if len(l.faults) == 0 {
		l.lost.Store(new(l.unrepaired))
		l.repairing.Store(false)
	}
	return len(l.faults) > 0, nil
}

// findFaults is step 1.
func (l *leader) findFaults(suspects []string) (faults []fault, _ error) {
	objects := l.objects(l.claimed)
	listing := extent.Sizes{Root: objects.Store}
	if _, err := listing.Add(l.ctx, objects.Key.Prefix()); err != nil {
		return nil, err
	}
	named := map[extent.Name]bool{}
	for todo := l.claimed.Refs; len(todo) > 0; {
		ref, path := todo[0], objects.Path(todo[0].Name)
		todo, named[ref.Name] = todo[1:], true
		err := listing.Probe(l.ctx, path, ref.ObjectSize(), nil)
		if err == nil && slices.Contains(suspects, path) {
			_, err = objects.Verify(l.ctx, ref, io.Discard)
		}
		if err == nil && ref.Level > 0 {
			var inner []extent.Ref
			if inner, err = objects.Page(l.ctx, ref); err == nil {
				todo = slices.Concat(inner, todo)
			}
		}
		if extent.IsDamage(err) {
			faults = append(faults, fault{Ref: ref, err: err})
		} else if err != nil {
			return nil, err
		}
	}
	return faults, l.findSpares(faults, named)
}

// findSpares fills in the spares of extents. In a compacted topic they could bring deleted keys back.
func (l *leader) findSpares(faults []fault, named map[extent.Name]bool) error {
	isExtent := func(f fault) bool { return f.Level == 0 && !f.IsLost() }
	if !slices.ContainsFunc(faults, isExtent) || l.log().Config().Compact {
		return nil
	}
	found, err := l.scan(func(name extent.Name) bool { return named[name] })
	for i, f := range faults {
		if isExtent(f) {
			otherHistory := func(r extent.Ref) bool { return r.IsLost() || !r.Matches(l.log()) }
			faults[i].spares = slices.DeleteFunc(extent.Between(found, f.Base, f.End), otherHistory)
		}
	}
	return err
}

// firstSpare returns a spare for some offsets of bad, or none.
func (f *fault) firstSpare(bad extent.Ref) []extent.Ref {
	spares := extent.Between(f.spares, bad.Base, bad.End)
	if len(spares) == 0 {
		return nil
	}
	spares[0].Decided, spares[0].Epoch = bad.Decided, bad.Epoch
	return spares[:1]
}

// repairFirst is step 2 for some offsets of the first fault.
func (l *leader) repairFirst() error {
	f, h := l.faults[0], *l.claimed
	refs, i, err := l.locateBad(f.Ref)
	if err != nil {
		return err
	}
	if i < 0 { // it has expired, or was replaced
		l.faults = l.faults[1:]
		return nil
	}
	found, err := l.replacement(refs[:i], refs[i])
	if errors.Is(err, errCompacted) {
		return l.copyAfresh(false)
	} else if err != nil {
		return err
	}
	if len(found) == 0 {
		found = f.firstSpare(refs[i])
	}
	if len(found) == 0 {
		l.faults, l.unrepaired = l.faults[1:], append(l.unrepaired, fault{Ref: refs[i], err: f.err})
		return nil
	}
	from, upTo := found[0].Base, found[len(found)-1].End
	before, after := extent.Between(refs[i:i+1], refs[i].Base, from), extent.Between(refs[i:i+1], upTo, refs[i].End)
	h.Refs, h.Dropped = slices.Concat(refs[:i], before, found, after, refs[i+1:]), h.Dropped+1
	op := opCommit
	if l.claimed.Settled(found[0].Name) {
		op = opScanned
	}
	if err := l.commitAs(op, h); err != nil {
		return err
	}
	l.options.Log.Warn("replaced a missing or damaged object in the bucket", "topic", h.Topic, "partition", h.Partition, "from", from, "to", upTo, "cause", f.err)
	l.faults = l.faults[1:]
	for _, rest := range slices.Concat(before, after) {
		l.faults = slices.Insert(l.faults, 0, fault{rest, f.err, f.spares})
	}
	return nil
}

// locateBad returns the Refs of the head, so far expanded that the one at index i is bad. i is -1 if
// the head no longer has it.
func (l *leader) locateBad(bad extent.Ref) (refs []extent.Ref, i int, _ error) {
	for refs = l.claimed.Refs; ; {
		i = extent.Search(refs, bad.End-1)
		switch {
		case bad.End <= l.claimed.Start || i == len(refs) || refs[i].Name != bad.Name && refs[i].Level == 0:
			return nil, -1, nil
		case refs[i].Name == bad.Name:
			return refs, i, nil
		}
		inner, err := l.objects(l.claimed).Page(l.ctx, refs[i])
		if extent.IsDamage(err) { // a fault of its own
			return nil, -1, nil
		} else if err != nil {
			return nil, -1, err
		}
		refs = slices.Concat(refs[:i], inner, refs[i+1:])
	}
}

// replacement returns extents for some offsets of a bad Ref, or none.
func (l *leader) replacement(before []extent.Ref, bad extent.Ref) ([]extent.Ref, error) {
	if cleaned, _ := l.log().Cleaning(); !l.claimed.Tiered && (l.log().Config().Compact || cleaned > 0) {
		return nil, errCompacted
	}
	if bad.Level > 0 || bad.IsLost() {
		if refs, err := l.scanFor(bad); err != nil || len(refs) > 0 {
			return refs, err
		}
	}
	order := *l.claimed
	order.Refs, order.Sequence = append(slices.Clone(before[max(0, len(before)-1):]), bad), l.sequence
	order.Start, order.End = order.Refs[0].Base, bad.End
	if refs, err := l.copyPart(order, parallelExtents); err != nil || len(refs) > 0 {
		return refs, err
	}
	return l.copyOnFollowers(order)
}

// scanFor finds the first run of objects that a page has listed, or that were put back. For the
// other offsets the head keeps bad, since its object may come back too.
func (l *leader) scanFor(bad extent.Ref) ([]extent.Ref, error) {
	found, err := l.scan(func(name extent.Name) bool { return !bad.IsLost() && name.Compare(bad.Name) >= 0 })
	var run []extent.Ref
	for _, ref := range extent.Between(found, bad.Base, bad.End) {
		if !ref.IsLost() {
			run = append(run, ref)
		} else if len(run) > 0 {
			break
		}
	}
	return run, err
}

// scan returns what the partition's objects cover, without those to skip.
func (l *leader) scan(skip func(extent.Name) bool) ([]extent.Ref, error) {
	objects := l.objects(l.claimed)
	sizes, err := objects.List(l.ctx)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(sizes, func(name extent.Name, _ int64) bool { return skip(name) })
	found, err := objects.Scan(l.ctx, sizes)
	return found.Refs, err
}

// copyPart uploads at most n extents with those offsets of the last Ref of order that the log has.
// The Ref before it, if any, has the state of the producers.
func (l *leader) copyPart(order extent.Head, n int) ([]extent.Ref, error) {
	bad, _ := order.Last()
	from := max(bad.Base, order.Floor, l.log().LocalStartOffset())
	if from >= bad.End || l.partition.HighWatermark() < bad.End || !bad.Matches(l.log()) {
		return nil, nil
	}
	order.Refs, order.End = order.Refs[:len(order.Refs)-1], from
	if from > bad.Base {
		order.Refs = nil
	}
	objects := l.objects(&order)
	refs, _, err := objects.Expand(l.ctx, order.Refs, from-1)
	if err != nil && !extent.IsDamage(err) {
		return nil, err
	}
	order.Refs = refs
	d, err := l.newDraft(order)
	if err != nil {
		return nil, err
	}
	d.original = !order.Tiered
	if err := d.copyExtents(bad.End, n); err != nil {
		return nil, err
	}
	copied := d.head.Refs[len(refs):]
	for i := range copied {
		copied[i].Decided, copied[i].Epoch = bad.Decided, bad.Epoch
	}
	return copied, nil
}

// copyOnFollowers lends a name to each follower in turn. They evict at other offsets than the leader.
func (l *leader) copyOnFollowers(order extent.Head) ([]extent.Ref, error) {
	t := l.image().TopicByID(order.TopicID)
	if t == nil || !order.Tiered {
		return nil, nil
	}
	for _, follower := range t.Partition(order.Partition).ISR {
		if follower == l.options.NodeID {
			continue
		}
		order.Sequence = l.newName().Sequence
		heads, err := l.askBroker(l.ctx, follower, request{op: opCopy, items: []item{{order.Key, l.epoch}}, head: &order})
		if err != nil {
			return nil, fmt.Errorf("broker %d: %w", follower, err)
		}
		if heads[0] != nil {
			return heads[0].Refs, nil
		}
	}
	return nil, nil
}

// copyFor answers copyOnFollowers with a head that has only the new extent, or nil.
func (s *Service) copyFor(ctx context.Context, order *extent.Head, epoch int32) (*extent.Head, error) {
	p, err := s.options.Replicas.Partition(order.Topic, order.Partition)
	if err != nil || len(order.Refs) == 0 || keyOf(p) != order.Key || p.LeaderEpoch() != epoch {
		return nil, errors.Join(protocol.NotLeaderOrFollower, err)
	}
	l := &leader{Service: s, partition: p, ctx: ctx, claimed: order, sequence: order.Sequence}
	refs, err := l.copyPart(*order, 1)
	if err != nil || len(refs) == 0 {
		return nil, err
	}
	return &extent.Head{Key: order.Key, Claim: order.Claim, Sequence: l.sequence, Start: refs[0].Base, End: refs[0].End, Refs: refs}, nil
}

// loss is step 3. It returns "" if nothing is lost.
func (l *leader) loss() string {
	lost, start := l.lost.Load(), l.log().StartOffset()
	if lost == nil {
		return ""
	}
	faults := slices.DeleteFunc(slices.Clone(*lost), func(f fault) bool { return f.End <= start })
	if len(faults) == 0 {
		return ""
	}
	first, end, more := faults[0], faults[0].End, ""
	for _, f := range faults {
		end = max(end, f.End)
	}
	if len(faults) > 1 {
		more = fmt.Sprintf(", and so are %d more up to offset %d", len(faults)-1, end-1)
	}
	return fmt.Sprintf("%s-%d: no replica has the offsets %d to %d, and below %s %v%s; %s",
		l.topic(), keyOf(l.partition).Partition, max(first.Base, start), first.End-1, l.root(), first.err, more, l.lossRemedy(end))
}

func (l *leader) lossRemedy(end int64) string {
	remedy := fmt.Sprintf("put it back, or copy it from a bucket that the cluster has had by mistake, and run 'ottla bucket repair', or give up all records up to there with 'ottla topic trim %s -p %d --before %d --execute'",
		l.topic(), keyOf(l.partition).Partition, end)
	if !l.log().Config().Delete {
		remedy += ", which needs cleanup.policy=compact,delete and retention.ms=-1"
	}
	return remedy
}
