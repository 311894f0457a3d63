package replica

import (
	"errors"
	"fmt"

	"ottla/internal/config"
	"ottla/internal/metrics"
	"ottla/internal/record"
	"ottla/internal/storage"
)

// The acks of a produce request.
const (
	AcksNone   int16 = 0
	AcksLeader int16 = 1
	AcksAll    int16 = -1
)

// AppendOptions are the options of Append.
type AppendOptions struct {
	// Acks is AcksNone, AcksLeader or AcksAll.
	Acks   int16
	Origin record.Origin
	// Txn is what the log checks about a transactional batch or a marker.
	Txn storage.TxnCheck
}

// Append writes the batches of records to the end of the log. It changes their
// headers. It returns when they are written. For AcksAll the caller must then
// wait for LastOffset+1 with a Pending, also if the batch was a duplicate.
//
// Errors: ErrNotLeader, ErrNotEnoughReplicas (nothing is written), the reason why the partition is
// closed, and the errors of storage.Log.AppendAsLeader.
func (p *Partition) Append(records []byte, o AppendOptions) (storage.Appended, error) {
	return p.AppendInEpoch(NoEpoch, records, o)
}

// AppendInEpoch is like Append, but writes nothing unless this node leads in leaderEpoch. A coordinator
// needs that, because its state covers only what was written before that epoch and by itself.
// Additional errors: ErrFencedLeaderEpoch, ErrUnknownLeaderEpoch.
func (p *Partition) AppendInEpoch(leaderEpoch int32, records []byte, o AppendOptions) (storage.Appended, error) {
	epoch, err := p.beginAppend(leaderEpoch, o.Acks, writerOf(records, o))
	if err != nil {
		p.countAppend(0, 0, err)
		return storage.Appended{}, err
	}
	appended, err := p.Log().AppendAsLeader(records, storage.AppendOptions{LeaderEpoch: epoch, Origin: o.Origin, Txn: o.Txn, AwaitsFlush: o.Acks == AcksAll})
	p.endAppend(appended, err == nil)
	switch {
	case err != nil:
		p.countAppend(0, 0, err)
		p.leaveIfFull(err)
	case appended.Duplicate:
		p.countAppend(0, 0, nil)
	default:
		p.countAppend(len(records), appended.LastOffset-appended.BaseOffset+1, nil)
	}
	return appended, err
}

// SchemaValidation returns what the topic's config requires to be checked against the schema registry.
func (p *Partition) SchemaValidation() config.SchemaValidation { return p.Log().SchemaValidation() }

// TakesDeadLetters tells whether the topic's config allows share groups to write dead letters to it.
func (p *Partition) TakesDeadLetters() bool { return p.Log().Config().DeadLetters }

// Size is the size of the log on this node's disk, in bytes.
func (p *Partition) Size() int64 { return p.Log().Size() }

// Overhead is what the log takes on this node's disk besides Size.
func (p *Partition) Overhead() int64 { return p.Log().Overhead() }

// SpaceIsScarce is storage.Log.SpaceIsScarce.
func (p *Partition) SpaceIsScarce() bool { return p.Log().SpaceIsScarce() }

// SizeFrom is Size from an offset on, or from the log start if that is higher.
func (p *Partition) SizeFrom(offset int64) int64 { return p.Log().SizeFrom(offset) }

// countAppend counts an append request and the written data.
func (p *Partition) countAppend(bytes int, messages int64, err error) {
	for _, t := range [...]*metrics.Topic{p.topic, p.all} {
		t.ProduceRequests.Add(1)
		if err == nil {
			t.BytesIn.Add(int64(bytes))
			t.MessagesIn.Add(messages)
		} else if countsAsFailed(err) {
			t.FailedProduce.Add(1)
		}
	}
}

// countsAsFailed follows Kafka's FailedProduceRequestsPerSec, which leaves out these refusals.
func countsAsFailed(err error) bool {
	invalid, isInvalid := errors.AsType[*record.InvalidError](err)
	return !errors.Is(err, ErrNotLeader) && !errors.Is(err, storage.ErrBatchTooLarge) && (!isInvalid || invalid.Kind != record.TooLarge)
}

// CountFetch counts a read request and the bytes of its response.
func (p *Partition) CountFetch(bytes int, ok bool) {
	for _, t := range [...]*metrics.Topic{p.topic, p.all} {
		t.FetchRequests.Add(1)
		if !ok {
			t.FailedFetch.Add(1)
			continue
		}
		t.BytesOut.Add(int64(bytes))
	}
}

// beginAppend starts an append if this node leads in the wanted epoch, or in
// any epoch if none is given.
func (p *Partition) beginAppend(wanted int32, acks int16, by writer) (epoch int32, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.awaitPromotion()
	if err := p.checkLeading(wanted); err != nil {
		return 0, err
	}
	switch {
	case p.waitsForTier():
		return 0, errRecovering
	case p.role.is(inheriting) && by != byProducer, p.role.is(rewinding) && (by == byProducer || by == byTransaction):
		return 0, errRewinding
	case (by == byRestore) != p.state.config.Restoring:
		return 0, errRestoring
	case !by.mayWrite(p.state.config.Mirror):
		return 0, by.refusal()
	case p.state.underMinISR() && (acks == AcksAll || acks == AcksLeader && p.mayBePassedOver()):
		return 0, fmt.Errorf("%w: %d of at least %d for %s-%d", ErrNotEnoughReplicas, len(p.state.isr), p.state.minISR(), p.tp.Topic, p.tp.Partition)
	}
	p.beginWrite()
	return p.state.leaderEpoch, nil
}

// endAppend ends an append. The written records count at once for the high
// watermark, unless they must be flushed first.
func (p *Partition) endAppend(appended storage.Appended, written bool) {
	p.mu.Lock()
	counts := written && !p.durable.Load()
	p.endWrite()
	if counts {
		p.counting = max(p.counting, appended.LastOffset+1)
	}
	p.mu.Unlock()
	if counts {
		p.advance()
	}
	if written {
		p.wake(LogEnd)
	}
}

// beginWrite counts a change of the log as in flight, so that a change of leadership waits for it.
// Called with mu held.
func (p *Partition) beginWrite() {
	p.appending++
	p.watchDisk()
}

// endWrite ends a change of the log by a leader or a follower. Called with mu
// held.
func (p *Partition) endWrite() {
	p.appended++
	p.appending--
	if p.appending == 0 && p.idle != nil {
		close(p.idle)
		p.idle = nil
	}
}
