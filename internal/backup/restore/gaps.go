package restore

import (
	"cmp"
	"math"
	"slices"

	"ottla/internal/backup/point"
	"ottla/internal/record"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
	"ottla/internal/tier/extent"
)

// gap has the lost offsets from base up to end.
//
// Any of them may have been the marker of an open transaction, and the producer's next commit must
// not take its records along. So the gap gets markers that abort, and then batches without records.
// All follows from the log and the gaps, so an interrupted restore writes the same bytes.
type gap struct{ base, end int64 }

// localGaps leaves out those of fillers. The extents around them know how their transactions ended.
func (r *restorer) localGaps(k extent.Key) []gap {
	gaps := r.gaps[k]
	for len(gaps) > 0 && gaps[0].end <= r.tiered[k].End {
		gaps = gaps[1:]
	}
	return gaps
}

// appendPast is append for a log with gaps.
func (r *restorer) appendPast(log *storage.Log, gaps []gap, batches []byte) error {
	for _, b := range extent.Split(batches) {
		if err := fillGaps(log, gaps, b.BaseOffset()); err != nil {
			return err
		}
		b, err := r.abortInstead(log, gaps, b)
		if err != nil {
			return err
		}
		if err := log.AppendFetched(b, math.MaxInt32); err != nil {
			return err
		}
	}
	return nil
}

// fillGaps fills those that end at or below an offset.
func fillGaps(log *storage.Log, gaps []gap, upTo int64) error {
	for _, g := range gaps {
		if g.end <= upTo && log.EndOffset() < g.end {
			if err := g.fill(log); err != nil {
				return err
			}
		}
	}
	return nil
}

func (g gap) fill(log *storage.Log) error {
	next := max(g.base, log.EndOffset())
	for _, open := range log.OpenTransactions() {
		if err := appendMarker(log, next, open, false); err != nil {
			return err
		}
		next++
		if next == g.end {
			return nil // abortInstead and endTransactions end the others
		}
	}
	batches, err := emptyBatches(next, g.end, max(log.LatestEpoch(), 0))
	if err != nil {
		return err
	}
	return log.AppendAsFollower(batches)
}

// abortInstead replaces the marker of a transaction that a short gap had no room to abort.
func (r *restorer) abortInstead(log *storage.Log, gaps []gap, b record.Batch) (record.Batch, error) {
	if !b.IsControl() || !slices.ContainsFunc(log.OpenTransactions(), func(open storage.ProducerState) bool {
		return open.ProducerID == b.ProducerID() && spansGap(open, gaps, b.BaseOffset())
	}) {
		return b, nil
	}
	marker, timestamp, err := logfile.EndTxnMarker(b, r.codecs)
	if marker == nil || err != nil {
		return b, err
	}
	same := storage.ProducerState{ProducerID: b.ProducerID(), Epoch: b.ProducerEpoch(), LastTimestamp: timestamp, CoordinatorEpoch: marker.CoordinatorEpoch}
	return point.Marker(b.BaseOffset(), b.LeaderEpoch(), same, false)
}

// spansGap tells whether there is a gap between the beginning of a transaction and an offset.
func spansGap(open storage.ProducerState, gaps []gap, offset int64) bool {
	return slices.ContainsFunc(gaps, func(g gap) bool { return open.TxnFirstOffset < g.base && g.end <= offset })
}

func appendMarker(log *storage.Log, offset int64, open storage.ProducerState, commit bool) error {
	marker, err := point.Marker(offset, max(log.LatestEpoch(), 0), open, commit)
	return cmp.Or(err, log.AppendAsFollower(marker))
}

// emptyBatches cover the offsets from base up to end. Each fits into a segment.
func emptyBatches(base, end int64, leaderEpoch int32) (batches []byte, _ error) {
	const maxOffsets = 1 << 30
	var b record.Builder
	for ; base < end; base += maxOffsets {
		b.Reset(record.BuilderOptions{BaseOffset: base, LastOffsetDelta: int32(min(end-base, maxOffsets) - 1), LeaderEpoch: leaderEpoch, MaxTimestamp: record.NoTimestamp})
		batch, err := b.Build()
		if err != nil {
			return nil, err
		}
		batches = append(batches, batch...)
	}
	return batches, nil
}
