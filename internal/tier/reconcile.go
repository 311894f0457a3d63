package tier

import (
	"bytes"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
)

// reconcile makes head and log fit. They differ after an unclean election, or a power loss without
// fsync. If they have two histories, the log wins: it sets the head aside, and with one commit
//
//  1. keeps the extents that match,
//  2. rewrites the next ones as far as the log has evicted the same batches, because their
//     transactions may have ended otherwise, and
//  3. copies the local log.
//
// If that leaves a hole, the log begins after it.
func (l *leader) reconcile() error {
	if err := l.MayWrite(); err != nil {
		return err
	}
	old := *l.claimed
	if done, err := l.findEvicted(old); done || err != nil {
		return err
	}
	if done, err := l.resumeTruncated(old); done || err != nil {
		return err
	}
	if len(old.Refs) > 0 {
		if done, err := l.resume(old); done || err != nil {
			return err
		}
	} else if old.Tiered && l.log().EndOffset() < old.End && l.log().StartOffset() == l.log().EndOffset() {
		// All has expired, but offsets must not repeat.
		if done, err := l.skip(old, extent.State{}); err != nil {
			return err
		} else if done {
			return l.commit(old)
		}
	}
	l.partition.EndRecovery(l.epoch)
	return l.replace(old)
}

func (l *leader) replace(old extent.Head) error {
	log := l.log()
	if err := l.partition.RaiseStart(min(old.Start, log.LocalStartOffset())); err != nil {
		return err
	}
	if len(old.Refs) == 0 {
		return l.restart(old)
	}
	if err := l.setAsideIfOther(old); err != nil {
		return err
	}
	reach := min(old.End, l.endAtClaim)
	if l.partition.LastStableOffset() < reach {
		return errLater
	}
	kept, err := l.matching(old)
	if err != nil {
		return err
	}
	d, err := l.newDraft(kept)
	if err == nil {
		err = d.salvage(old.Refs)
	}
	if err != nil {
		return err
	}
	if d.head.End < log.LocalStartOffset() {
		return l.restart(old)
	}
	if err := d.copyAll(reach); err != nil {
		return err
	}
	if old.Floor > kept.End {
		d.head.Floor = d.head.End
	}
	return d.commit()
}

// setAsideIfOther sets a head aside unless the log has all its records.
func (l *leader) setAsideIfOther(h extent.Head) error {
	log := l.log()
	last, _ := h.Last()
	if h.End <= log.StartOffset() && log.LocalStartOffset() == log.StartOffset() && last.Epoch <= extent.EpochBefore(log, log.EndOffset()) {
		return nil // retention has passed it
	}
	if log.LocalStartOffset() == log.StartOffset() && log.EndOffset() >= h.End {
		_, state, err := l.objects(&h).FooterAndState(l.ctx, last)
		if err == nil && l.agrees(&state, h.End) || err != nil && !extent.IsDamage(err) {
			return err
		}
	}
	return l.setAsideOnce(h)
}

func (l *leader) setAsideOnce(h extent.Head) error {
	last, _ := h.Last()
	if l.lastAside == last.Name {
		return nil
	}
	err := l.setAside(h)
	if err == nil {
		l.lastAside = last.Name
	}
	return err
}

// restart gives up all extents, and the evicted offsets with them.
func (l *leader) restart(old extent.Head) error {
	start, local := l.log().StartOffset(), l.log().LocalStartOffset()
	if start < local {
		l.options.Log.Error("the bucket no longer has all records that this replica evicted: the log start rises",
			"topic", old.Topic, "partition", old.Partition, "from", start, "to", local)
	}
	if err := l.partition.RaiseStart(local); err != nil {
		return err
	}
	h := emptied(old, local)
	h.Tiered = false // a compacted log needs its first copy again
	return l.commit(h)
}

// matching does step 1. Nothing is kept of a log that its replicas compacted themselves, and that
// is still whole on this one.
func (l *leader) matching(h extent.Head) (extent.Head, error) {
	log := l.log()
	start := log.StartOffset()
	if cleaned, _ := log.Cleaning(); log.LocalStartOffset() == start && (log.Config().Compact || cleaned > 0) {
		return emptied(h, start), nil
	}
	return l.keeping(h, start, func(r *extent.Ref) bool { return r.Matches(log) })
}

// keeping returns a head with the extents up to the last one that is right, for a log from start on.
func (l *leader) keeping(h extent.Head, start int64, right func(*extent.Ref) bool) (extent.Head, error) {
	objects, refs := l.objects(&h), h.Refs
	for len(refs) > 0 {
		last := refs[len(refs)-1]
		if last.Level == 0 && right(&last) {
			break
		}
		if refs = refs[:len(refs)-1]; last.Level > 0 {
			inner, err := objects.Page(l.ctx, last)
			if err != nil {
				return h, err
			}
			refs = slices.Concat(refs, inner)
		}
		h.Dropped++
	}
	if len(refs) == 0 || refs[len(refs)-1].End <= start {
		return emptied(h, start), nil
	}
	h.Refs, h.End = refs, refs[len(refs)-1].End
	if h.Cleaned > h.End {
		h.Cleaned = h.End
		h.CleanBytes, _ = h.Size()
	}
	return h, nil
}

// salvage does step 2.
func (d *draft) salvage(old []extent.Ref) error {
	l, upTo := d.leader, d.log.LocalStartOffset()
	if d.head.End >= upTo {
		return nil
	}
	if err := acquire(l.ctx, l.rewriting); err != nil {
		return err
	}
	defer func() { <-l.rewriting }()
	for ref, err := range l.objects(&d.head).Extents(l.ctx, old, d.head.End) {
		if err != nil || ref.Base > d.head.End || d.head.End >= upTo {
			return err
		}
		if err := d.salvageExtent(ref, min(upTo, ref.End)); err != nil {
			return err
		}
	}
	return nil
}

// salvageExtent appends the batches of an extent below upTo, unless they are of other epochs.
func (d *draft) salvageExtent(old extent.Ref, upTo int64) error {
	l, objects := d.leader, d.leader.objects(&d.head)
	footer, err := objects.Footer(l.ctx, old)
	if err != nil {
		return err
	}
	var data []byte
	w := l.newBuilder(d.head.End)
	for b, err := range objects.Batches(l.ctx, old, footer, w.Base) {
		if err != nil {
			return err
		}
		if b.BaseOffset() >= upTo {
			break
		}
		if b.NextOffset() > upTo || max(0, b.LeaderEpoch()) != extent.EpochBefore(d.log, b.NextOffset()) {
			return nil
		}
		if err := d.add(w, b); err != nil {
			return err
		}
		data = append(data, b...)
	}
	local, err := d.log.AbortedBetween(w.Base, upTo)
	if err != nil {
		return err
	}
	markerIsLocal := func(t logfile.AbortedTxn) bool { return t.Last >= d.log.LocalStartOffset() }
	local = slices.DeleteFunc(local, func(t logfile.AbortedTxn) bool { return !markerIsLocal(t) })
	w.End, w.Aborted = upTo, append(slices.DeleteFunc(footer.Aborted, markerIsLocal), local...)
	ref, tail, producers := d.finish(w)
	if err := l.put(&ref, bytes.NewReader(append(data, tail...))); err != nil {
		return err
	}
	d.append(ref, producers)
	return nil
}
