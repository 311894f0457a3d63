package tier

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"slices"

	"ottla/internal/config"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
)

// compaction is one pass over the extents of a tiered, compacted partition:
//
//  1. It reads the keys of the extents above Head.Cleaned.
//  2. It filters all extents up to there, and merges those that fit into one.
//  3. It commits each result, the oldest first. So a tombstone or a marker goes only after all
//     that it cancels, wherever the pass is interrupted.
//
// A node runs one pass at a time, with one extent in memory.
type compaction struct {
	*leader
	rules  *storage.Compaction
	stored extent.Objects
	// The current group: its old extents, the footer of the last one, and the result.
	old     []extent.Ref
	footer  *extent.Footer
	builder *extent.Builder
	data    []byte
	changed bool
	// clean is the size of the results so far.
	clean int64
}

func (l *leader) compact() error {
	c, h, logs := l.log().Config(), l.claimed, &l.options.Config().Logs
	if !c.Compact || !c.Remote.Enable || !h.Tiered || h.Cleaned >= h.End || !logs.CleanerEnable || logs.CleanerThreads == 0 {
		return nil
	}
	select {
	case l.rewriting <- struct{}{}:
		defer func() { <-l.rewriting }()
	default:
		l.next = 0 // it asks again soon
		return nil
	}
	upTo, err := l.compactionEnd(&c)
	if err != nil || upTo == 0 {
		return err
	}
	pass := &compaction{leader: l, rules: l.log().NewCompaction(logs, max(h.Cleaned, h.Start)), stored: l.objects(h)}
	if err := pass.noteKeys(upTo); err != nil {
		return err
	}
	return pass.filter()
}

// compactionEnd returns the end of the pass that is due, or 0.
func (l *leader) compactionEnd(c *config.Topic) (upTo int64, err error) {
	now, configsKnown := l.options.Expiry()
	if !configsKnown || c.CompactionPaused {
		return 0, nil
	}
	h := l.claimed
	due := func(dirty, oldest int64) bool { return l.needsPass(c, h, dirty, oldest) }
	first := extent.Search(h.Refs, h.Cleaned)
	if first == len(h.Refs) {
		return 0, nil
	}
	// A page knows only its newest time, and is not read in vain in each round.
	oldest := h.Refs[max(0, first-1)].Time
	if total, _ := h.Size(); !due(total-h.CleanBytes, min(oldest, h.Refs[first].Time)) {
		return 0, nil
	}
	var dirty int64
	oldest = math.MaxInt64
	for ref, err := range l.objects(h).Extents(l.ctx, h.Refs, h.Cleaned) {
		if err != nil {
			return 0, err
		}
		if c.MinCompactionLagMs > 0 && ref.Time > now-c.MinCompactionLagMs {
			break
		}
		upTo, dirty, oldest = ref.End, dirty+ref.Bytes, min(oldest, ref.Time)
	}
	if !due(dirty, oldest) {
		return 0, nil
	}
	return upTo, nil
}

// needsPass takes the bytes and the oldest time of the extents that a pass could compact.
func (l *leader) needsPass(c *config.Topic, h *extent.Head, dirty, oldest int64) bool {
	overdue := l.options.Now().UnixMilli() - c.MaxCompactionLagMs // also by a clock in doubt
	return float64(dirty) > c.MinCleanableRatio*float64(dirty+h.CleanBytes) || oldest < overdue
}

// compactionGoal is at most compactionEnd. It reads no page, so it counts only whole Refs.
func (l *leader) compactionGoal(h *extent.Head) (upTo int64) {
	c := l.log().Config()
	now, configsKnown := l.options.Expiry()
	if !configsKnown || !c.Compact || c.CompactionPaused || !h.Tiered {
		return 0
	}
	dirty, oldest := int64(0), int64(math.MaxInt64)
	for _, ref := range h.Refs {
		if c.MinCompactionLagMs > 0 && ref.Time > now-c.MinCompactionLagMs {
			break
		}
		if ref.Base >= h.Cleaned {
			upTo, dirty, oldest = ref.End, dirty+ref.Bytes, min(oldest, ref.Time)
		}
	}
	if !l.needsPass(&c, h, dirty, oldest) {
		return 0
	}
	return upTo
}

// each visits the extents from one offset up to another. Uploads go on between them.
func (p *compaction) each(from, upTo int64, visit func(extent.Ref, *extent.Footer) error) error {
	for from < upTo {
		for more := true; more; {
			var err error
			if more, err = p.upload(); err != nil {
				return err
			}
		}
		// A commit may have replaced the pages, so each extent is looked up anew.
		refs, i, err := p.stored.Expand(p.ctx, p.claimed.Refs, from)
		if err != nil {
			return err
		}
		if !p.claimed.Tiered || !p.log().Config().Compact || i == len(refs) {
			return errLater
		}
		footer, err := p.stored.Footer(p.ctx, refs[i])
		if err == nil {
			err = visit(refs[i], footer)
		}
		if err != nil {
			return err
		}
		from = refs[i].End
	}
	return nil
}

var errKeysFull = errors.New("the map of keys is full")

// noteKeys does step 1.
func (p *compaction) noteKeys(upTo int64) error {
	err := p.each(p.rules.End(), upTo, func(ref extent.Ref, footer *extent.Footer) error {
		p.rules.BeginNotes(footer.Aborted)
		for b, err := range p.stored.Batches(p.ctx, ref, footer, ref.Base) {
			if err != nil {
				return err
			}
			if full, err := p.rules.Note(b); err != nil {
				return err
			} else if full {
				return errKeysFull
			}
		}
		p.rules.Noted(ref.End)
		return nil
	})
	if errors.Is(err, errKeysFull) {
		return nil
	}
	return err
}

// filter does steps 2 and 3.
func (p *compaction) filter() error {
	err := p.each(p.claimed.Start, p.rules.End(), func(ref extent.Ref, footer *extent.Footer) error {
		if len(p.old) > 0 && int64(len(p.data))+ref.Bytes > p.options.Config().Bucket.ExtentBytes {
			if err := p.swap(); err != nil {
				return err
			}
		}
		return p.filterExtent(ref, footer)
	})
	if err == nil {
		err = p.swap()
	}
	if err != nil {
		return err
	}
	h := *p.claimed
	h.Cleaned, h.CleanBytes = p.rules.End(), p.clean
	return p.commit(h)
}

func (p *compaction) filterExtent(ref extent.Ref, footer *extent.Footer) error {
	if len(p.old) == 0 {
		p.builder, p.data, p.changed = p.newBuilder(ref.Base), p.data[:0], false
	}
	p.old, p.footer, p.data = append(p.old, ref), footer, slices.Grow(p.data, int(ref.ObjectSize()))
	p.rules.BeginFilter(footer.Aborted)
	for b, err := range p.stored.Batches(p.ctx, ref, footer, ref.Base) {
		if err != nil {
			return err
		}
		out, aborted, err := p.rules.Filter(b, b.NextOffset() == ref.End)
		if p.changed = p.changed || !bytes.Equal(out, b); err == nil && out != nil {
			err = p.keep(out, aborted)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// keep adds a batch to the result. An aborted transaction stays listed only while a batch of it
// is left: then its marker stays too, without which a consumer would skip later records.
func (p *compaction) keep(b record.Batch, aborted *logfile.AbortedTxn) error {
	if aborted != nil {
		p.builder.Aborted = append(p.builder.Aborted, *aborted)
	}
	p.data = append(p.data, b...)
	return p.builder.Add(b)
}

// swap replaces the extents of the group by its result.
func (p *compaction) swap() error {
	old := p.old
	if p.old = nil; len(old) == 0 {
		return nil
	}
	last := old[len(old)-1]
	if last.End <= p.rules.End() {
		p.clean += int64(len(p.data))
	}
	if len(old) == 1 && !p.changed {
		return nil
	}
	ref, err := p.putResult(last)
	if err != nil {
		return err
	}
	h := *p.claimed
	refs, i, err := p.stored.Expand(p.ctx, h.Refs, ref.Base)
	if err != nil {
		return err
	}
	refs, j, err := p.stored.Expand(p.ctx, refs, ref.End-1)
	if err != nil {
		return err
	}
	h.Refs, h.Dropped, h.Floor = slices.Concat(refs[:i], []extent.Ref{ref}, refs[j+1:]), h.Dropped+int64(len(old)), max(h.Floor, ref.End)
	return p.commit(h)
}

// putResult uploads the result, which ends like the last extent of its group.
func (p *compaction) putResult(last extent.Ref) (extent.Ref, error) {
	state, err := p.stored.State(p.ctx, last, p.footer)
	if err != nil {
		return last, err
	}
	w := p.builder
	slices.SortFunc(w.Aborted, func(a, b logfile.AbortedTxn) int { return cmp.Compare(a.Last, b.Last) })
	w.End, w.Aborted = last.End, slices.Compact(w.Aborted)
	ref, tail := w.Finish(state, last.Time)
	ref.Name, ref.Decided, ref.Epoch = p.newName(), last.Decided, last.Epoch
	if err := p.pace(ref.Bytes); err != nil {
		return ref, err
	}
	return ref, p.put(&ref, bytes.NewReader(append(p.data, tail...)))
}
