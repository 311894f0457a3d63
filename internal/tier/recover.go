package tier

import (
	"errors"
	"slices"
	"time"

	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
)

// recoveryTimeout limits how long a leader that may lack records refuses clients. If it then
// takes records, those in the bucket are set aside.
const recoveryTimeout = 30 * time.Second

// resume makes head and log fit if they have one history, and one of them is only shorter. The
// transactions that are open at the tiered end are ended as the bucket says, since their markers
// may be lost. It tells whether it has done so.
func (l *leader) resume(h extent.Head) (bool, error) {
	log := l.log()
	last, _ := h.Last()
	if cleaned, _ := log.Cleaning(); log.LocalStartOffset() > h.End || !h.Tiered && (log.Config().Compact || cleaned > 0) {
		return false, nil
	}
	footer, state, err := l.objects(&h).FooterAndState(l.ctx, last)
	if extent.IsDamage(err) {
		return false, nil
	} else if err != nil || !l.agrees(&state, min(log.EndOffset(), h.End)) {
		return false, err
	}
	if log.EndOffset() < h.End {
		if skipped, err := l.skip(h, state); !skipped {
			return false, err
		}
	}
	for _, open := range log.OpenTransactions() {
		if open.TxnFirstOffset < h.End {
			if err := l.partition.EndTransaction(l.epoch, open, footer.Committed(h.End, open.ProducerID), l.options.Now().UnixMilli()); err != nil {
				return false, err
			}
		}
	}
	last.Decided, last.Epoch = h.End, extent.EpochBefore(log, h.End)
	h.Refs = append(slices.Clone(h.Refs[:len(h.Refs)-1]), last)
	return true, l.commit(h)
}

// agrees tells whether the log has the history of the bucket below an offset.
func (l *leader) agrees(state *extent.State, offset int64) bool {
	log := l.log()
	switch {
	case len(state.Epochs) == 0:
		return false
	case log.StartOffset() == log.EndOffset():
		return true
	case offset <= state.Epochs[0].Start: // the bucket has deleted what the log has
		return extent.EpochBefore(log, log.EndOffset()) <= state.Epochs[0].Epoch
	}
	return extent.EpochBefore(log, offset) == state.EpochBefore(offset)
}

// skip lets the log continue behind the tiered end.
func (l *leader) skip(h extent.Head, state extent.State) (bool, error) {
	end := l.log().EndOffset()
	if !h.Tiered || state.EpochBefore(h.End) >= l.epoch || l.partition.Truncation().Covers(state.EpochBefore(h.End), h.End) {
		return false, nil
	}
	start := max(h.Start, l.log().StartOffset())
	err := l.partition.SkipTo(l.epoch, storage.Evicted{LogStart: start, LocalStart: h.End, Epochs: state.Epochs, Producers: state.Producers}, nil)
	if errors.Is(err, replica.ErrWritten) {
		return false, nil
	} else if err != nil {
		l.partition.EndRecovery(l.epoch)
		return false, err
	}
	l.endRecoveryLater()
	l.options.Log.Warn("the new leader lacks records that the bucket has, so its log continues at the end of the bucket's records", "topic", h.Topic, "partition", h.Partition, "had", end, "continues", h.End)
	return true, nil
}

// endRecoveryLater applies recoveryTimeout.
func (l *leader) endRecoveryLater() {
	if l.partition.Recovering() {
		time.AfterFunc(recoveryTimeout, func() { l.partition.EndRecovery(l.epoch) })
	}
}

// findEvicted extends a head that lacks offsets which the log has evicted. Then the catalog has
// lost its newest records. It tells whether the head has grown.
func (l *leader) findEvicted(h extent.Head) (bool, error) {
	log, objects := l.log(), l.objects(&h)
	wasRetired := h.End == 0 && h.Dropped > 0
	if log.LocalStartOffset() <= max(h.End, log.StartOffset()) || wasRetired || len(h.Refs) > 0 && !h.Matches(log) {
		return false, nil
	}
	sizes, err := objects.List(l.ctx)
	if err != nil {
		return false, err
	}
	found, err := objects.Scan(l.ctx, sizes)
	if err != nil || found.End < log.LocalStartOffset() || found.Start > max(h.End, log.StartOffset()) {
		return false, err
	}
	if len(h.Refs) == 0 {
		h.Start = max(h.Start, found.Start)
		h.End = h.Start
	}
	if h.Refs, err = objects.ExpandEnds(l.ctx, slices.Concat(h.Refs, extent.Between(found.Refs, h.End, found.End))); err != nil {
		return false, err
	}
	if h.End, h.Tiered = found.End, true; !h.Matches(log) {
		return false, nil
	}
	l.options.Log.Warn("the catalog lacked records that are in the bucket, and has them again", "topic", h.Topic, "partition", h.Partition, "to", h.End)
	if found.Claim > h.Claim {
		h.Claim, l.sequence = found.Claim, 0
		l.claimed = new(*l.claimed)
		l.claimed.Claim = h.Claim
	}
	return true, l.commitAs(opScanned, h)
}
