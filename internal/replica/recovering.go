package replica

import (
	"errors"
	"fmt"
	"iter"

	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/storage"
)

// errRecovering refuses clients and followers of a leader whose log may end below the records in the
// bucket. A write would reuse offsets that the bucket has for other records. Clients and followers
// retry after this error.
var errRecovering = fmt.Errorf("%w: the new leader compares its log with the bucket", ErrNotLeader)

// mayLackRecords tells whether a new leader was elected uncleanly, or may have lost or given up its log.
func (p *Partition) mayLackRecords(m *metadata.Partition) bool {
	return p.options.tier != nil && (m.Recovering || m.LeaderEpoch > 0 && p.Log().EndOffset() == 0 || p.emptiedByTruncation())
}

// waitsForTier tells whether the leader must still compare its log with the bucket. Called with mu
// held.
func (p *Partition) waitsForTier() bool { return p.role.is(comparing) && p.state.config.Remote.Enable }

// Recovering tells whether this node leads, and serves nobody before EndRecovery.
func (p *Partition) Recovering() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waitsForTier()
}

// EndRecovery lets the leader of an epoch serve.
func (p *Partition) EndRecovery(leaderEpoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state.leaderEpoch == leaderEpoch && !p.role.is(skipping) {
		p.role &^= comparing
	}
}

// ErrWritten is the error of SkipTo after a write in the leader epoch.
var ErrWritten = errors.New("the leader has taken records")

// SkipTo makes the leader's log begin again after the records that only the bucket has. It then appends
// the batches of further, which may be nil. All these records count as committed. The caller must then
// call EndRecovery.
func (p *Partition) SkipTo(leaderEpoch int32, e storage.Evicted, further iter.Seq2[record.Batch, error]) error {
	if err := p.beginSkip(leaderEpoch); err != nil {
		return err
	}
	log := p.Log()
	err := log.StartEvicted(e)
	if err == nil && further != nil {
		err = appendCommitted(log, further)
	}
	log.AssignEpoch(leaderEpoch, log.EndOffset())
	p.mu.Lock()
	defer p.mu.Unlock()
	next := *p.state
	next.epochStart = log.EndOffset()
	p.state, p.counting = &next, next.epochStart
	p.role &^= skipping
	p.hw.Store(log.HighWatermark())
	p.endWrite()
	return err
}

func appendCommitted(log *storage.Log, batches iter.Seq2[record.Batch, error]) (err error) {
	for b, failed := range batches {
		if err = failed; err == nil && b.BaseOffset() >= log.EndOffset() { // the first one may begin before the log start
			err = log.AppendAsFollower(b)
		}
		if err != nil {
			break
		}
	}
	err = errors.Join(err, log.Flush())
	log.SetHighWatermark(log.FlushedOffset())
	return err
}

func (p *Partition) beginSkip(leaderEpoch int32) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.awaitPromotion()
	if err := p.checkLeading(leaderEpoch); err != nil {
		return err
	}
	if p.appending > 0 || p.Log().EndOffset() != p.state.epochStart {
		return ErrWritten
	}
	p.role |= comparing | skipping
	p.beginWrite()
	return nil
}

// EndTransaction writes the marker of an open transaction whose end the log has lost, also
// before EndRecovery.
func (p *Partition) EndTransaction(leaderEpoch int32, open storage.ProducerState, commit bool, nowMs int64) error {
	producer := record.ProducerInfo{ID: open.ProducerID, Epoch: open.Epoch, BaseSequence: record.NoSequence}
	marker, err := record.EndTxnBatch(record.BuilderOptions{Producer: &producer}, nowMs,
		record.EndTxnMarker{Commit: commit, CoordinatorEpoch: max(open.CoordinatorEpoch, 0)})
	if err != nil {
		return err
	}
	p.mu.Lock()
	p.awaitPromotion()
	if err = p.checkLeading(leaderEpoch); err == nil {
		p.beginWrite()
	}
	p.mu.Unlock()
	if err != nil {
		return err
	}
	appended, err := p.Log().AppendAsLeader(marker, storage.AppendOptions{LeaderEpoch: leaderEpoch, Origin: record.Coordinator, Txn: storage.TxnCheck{Ending: true}})
	p.endAppend(appended, err == nil)
	return err
}
