package tier

import (
	"errors"
	"iter"

	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
)

// resumeTruncated is for a log that a mirror has truncated among its evicted records, which has
// emptied it. It tells whether the log ends as the truncation says, or as far as the bucket reaches.
//
//  1. The head is set aside, as any other history.
//  2. The extents stay whose transactions are decided before the truncation.
//  3. The log continues behind them, with the other batches from before the truncation.
func (l *leader) resumeTruncated(old extent.Head) (bool, error) {
	t, log := l.partition.Truncation(), l.log()
	last, _ := old.Last()
	if len(old.Refs) == 0 || last.Epoch >= t.Epoch || !old.Tiered || old.Start >= t.End || old.Cleaned > t.End ||
		log.StartOffset() < log.EndOffset() || log.EndOffset() >= min(old.End, t.End) {
		return false, nil
	}
	kept, err := l.keeping(old, old.Start, func(r *extent.Ref) bool { return r.Decided <= t.End })
	if err != nil {
		return false, err
	}
	from, err := l.stateAfter(kept)
	if err == nil && kept.End < old.End {
		err = l.setAsideOnce(old)
	}
	if err != nil {
		return false, err
	}
	err = l.partition.SkipTo(l.epoch, from, l.batchesBetween(old, kept.End, t.End))
	if errors.Is(err, replica.ErrWritten) {
		return false, nil
	} else if err != nil {
		l.partition.EndRecovery(l.epoch)
		return false, err
	}
	l.endRecoveryLater()
	kept.Floor = min(kept.Floor, kept.End)
	return true, l.commit(kept)
}

// stateAfter returns that of a log which has evicted all of a head.
func (l *leader) stateAfter(h extent.Head) (storage.Evicted, error) {
	e := storage.Evicted{LogStart: max(h.Start, l.log().StartOffset()), LocalStart: h.End}
	last, found := h.Last()
	if !found {
		e.LocalStart = e.LogStart
		return e, nil
	}
	_, state, err := l.objects(&h).FooterAndState(l.ctx, last)
	e.LogStart, e.Epochs, e.Producers = min(e.LogStart, h.End), state.Epochs, state.Producers
	return e, err
}

// batchesBetween yields the whole batches of a head within two offsets.
func (l *leader) batchesBetween(h extent.Head, from, upTo int64) iter.Seq2[record.Batch, error] {
	objects := l.objects(&h)
	return func(yield func(record.Batch, error) bool) {
		for ref, err := range objects.Extents(l.ctx, h.Refs, from) {
			var footer *extent.Footer
			if err == nil {
				footer, err = objects.Footer(l.ctx, ref)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			for b, err := range objects.Batches(l.ctx, ref, footer, max(from, ref.Base)) {
				if err == nil && b.NextOffset() > upTo || !yield(b, err) || err != nil {
					return
				}
			}
		}
	}
}
