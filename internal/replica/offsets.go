package replica

import (
	"fmt"
	"slices"

	"ottla/internal/protocol"
	"ottla/internal/storage"
)

// The special timestamps of ListOffsets.
const (
	Latest                int64 = -1
	Earliest              int64 = -2
	MaxTimestamp          int64 = -3
	EarliestLocal         int64 = -4
	LatestTiered          int64 = -5
	EarliestPendingUpload int64 = -6
)

// Offset is an answer of ListOffsets. All fields are -1 if nothing was found.
type Offset struct {
	Offset, Timestamp int64
	LeaderEpoch       int32
}

// noOffset means that no record matches.
var noOffset = Offset{Offset: -1, Timestamp: -1, LeaderEpoch: NoEpoch}

// EpochEnd is the end of a leader epoch: the first offset of the next epoch.
// Both fields are -1 if the log has no epoch that is at most as high as the
// requested one.
type EpochEnd struct {
	LeaderEpoch int32
	EndOffset   int64
}

// ListOffset looks up an offset by timestamp (ms) or by one of the constants
// above. i is the reader's isolation; replicas use LogEnd, and tools Debugging.
//
// A record at or above the limit of the isolation counts as not found. While
// the high watermark is below the start of the leader's epoch, consumers get
// ErrOffsetNotAvailable for offsets in between (P10). A search by time in a log with
// evicted records is storage.ErrEvicted; see SearchOffset.
func (p *Partition) ListOffset(timestamp int64, i Isolation, currentLeaderEpoch int32) (Offset, error) {
	return p.listOffset(timestamp, i, currentLeaderEpoch, func(timestamp int64) (found storage.TimestampOffset, ok bool, err error) {
		if !p.Log().HasEvicted() {
			found, ok, err = p.searchDisk(timestamp)
		}
		if p.Log().HasEvicted() { // possibly since the search began
			err = storage.ErrEvicted
		}
		return found, ok, err
	})
}

func (p *Partition) listOffset(timestamp int64, i Isolation, currentLeaderEpoch int32, search func(int64) (storage.TimestampOffset, bool, error)) (Offset, error) {
	check := p.checkLeader
	if i == Debugging {
		check, i = p.checkReplica, LogEnd
	}
	s, err := check(currentLeaderEpoch)
	if err != nil {
		return noOffset, err
	}
	if s.config.Restoring && i != LogEnd {
		return noOffset, fmt.Errorf("%w: %s is being restored", ErrOffsetNotAvailable, p.tp.Topic)
	}
	at := p.progress(s.leaderEpoch)
	var behind error
	if i != LogEnd && at.HighWatermark < s.epochStart {
		behind = fmt.Errorf("%w: the high watermark %d of %s-%d is below the start %d of epoch %d", ErrOffsetNotAvailable, at.HighWatermark, p.tp.Topic, p.tp.Partition, s.epochStart, s.leaderEpoch)
	}
	switch timestamp {
	case Latest:
		if behind != nil {
			return noOffset, behind
		}
		if i == ReadCommitted && p.markerMayBeDamaged(at) {
			return noOffset, fmt.Errorf("%w: the marker of the transaction at %d of %s-%d may be damaged", ErrOffsetNotAvailable, at.LastStable, p.tp.Topic, p.tp.Partition)
		}
		return Offset{Offset: at.Limit(i), Timestamp: -1, LeaderEpoch: s.leaderEpoch}, nil
	case Earliest:
		return p.offsetAt(at.LogStart), nil
	case EarliestLocal:
		return p.offsetAt(p.Log().LocalStartOffset()), nil
	case protocol.CompactedUpTo:
		if upTo, known := p.Log().CompactedUpTo(); known {
			return Offset{Offset: upTo, Timestamp: timestamp, LeaderEpoch: s.leaderEpoch}, nil
		}
		return noOffset, nil
	case LatestTiered, EarliestPendingUpload:
		if found := p.tieredOffset(timestamp, at.LogStart); found.Offset < at.Limit(i) {
			return found, nil
		}
		return noOffset, behind
	}
	found, ok, err := search(timestamp)
	switch {
	case err != nil:
		return noOffset, err
	case !ok || found.Offset >= at.Limit(i):
		return noOffset, behind
	}
	return Offset{Offset: found.Offset, Timestamp: found.Timestamp, LeaderEpoch: found.LeaderEpoch}, nil
}

// markerMayBeDamaged tells whether the oldest open transaction may have ended in a damaged range.
// An earlier leader may then have listed a higher last stable offset (T10).
func (p *Partition) markerMayBeDamaged(at Progress) bool {
	return at.LastStable < at.HighWatermark && slices.ContainsFunc(p.Log().Damaged(), func(d storage.Damage) bool { return d.To > max(d.From, at.LastStable) })
}

func (p *Partition) offsetAt(offset int64) Offset {
	return Offset{Offset: offset, Timestamp: -1, LeaderEpoch: p.Log().EpochAt(offset)}
}

func (p *Partition) searchDisk(timestamp int64) (storage.TimestampOffset, bool, error) {
	if timestamp == MaxTimestamp {
		return p.Log().MaxTimestamp()
	}
	return p.Log().OffsetForTimestamp(timestamp)
}

// OffsetForLeaderEpoch returns the end of the given epoch, or of the highest
// lower epoch in the log (KIP-101, KIP-320).
func (p *Partition) OffsetForLeaderEpoch(epoch, currentLeaderEpoch int32) (EpochEnd, error) {
	if _, err := p.checkLeader(currentLeaderEpoch); err != nil {
		return EpochEnd{-1, -1}, err
	}
	found, end := p.Log().EpochEnd(epoch)
	return EpochEnd{LeaderEpoch: found, EndOffset: end}, nil
}

// Producers lists the idempotent producers with a state in this replica.
func (p *Partition) Producers() ([]storage.ProducerState, error) {
	if _, err := p.checkReplica(NoEpoch); err != nil {
		return nil, err
	}
	return p.Log().Producers(), nil
}

// DeleteRecords moves the log start up to offset, or to the high watermark for
// -1, and returns the new log start; see LowWatermark. It returns ErrPolicyViolation if the
// topic's cleanup.policy is not delete, and storage.ErrOffsetOutOfRange for an
// offset above the high watermark (P11).
func (p *Partition) DeleteRecords(offset int64) (lowWatermark int64, err error) {
	s, err := p.checkLeader(NoEpoch)
	if err != nil {
		return -1, err
	}
	if s.config.Mirror != "" {
		return -1, ErrMirrored
	}
	if !s.config.Delete {
		return -1, fmt.Errorf("%w: the cleanup.policy of %s does not allow to delete records", ErrPolicyViolation, p.tp.Topic)
	}
	hw := p.hw.Load()
	if offset == -1 {
		offset = hw
	}
	if offset < 0 || offset > hw {
		return -1, fmt.Errorf("%w: %d is above the high watermark %d of %s-%d", storage.ErrOffsetOutOfRange, offset, hw, p.tp.Topic, p.tp.Partition)
	}
	if err := p.incrementStart(offset); err != nil {
		return -1, err
	}
	p.wake(ReadUncommitted)
	return p.Log().StartOffset(), nil
}

// incrementStart raises the log start. It counts as a write, so that Promote does not replace the log
// meanwhile by a copy that has saved the old start.
func (p *Partition) incrementStart(offset int64) error {
	p.mu.Lock()
	p.awaitPromotion()
	p.beginWrite()
	p.mu.Unlock()
	err := p.Log().IncrementStartOffset(offset)
	p.mu.Lock()
	p.endWrite()
	p.mu.Unlock()
	return err
}

// LowWatermark returns the lowest durable log start of the leader and of the followers that are live or
// may be elected, -1 while one of them is unknown. It first makes the leader's log start durable; see
// storage.Log.SaveStartOffset.
func (p *Partition) LowWatermark() (int64, error) {
	if _, err := p.checkLeader(NoEpoch); err != nil {
		return -1, err
	}
	if err := p.Log().SaveStartOffset(); err != nil {
		return -1, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.role.is(leading) { // the leadership has ended since the check, and the followers with it
		return -1, p.notLeader()
	}
	low := p.Log().SavedStartOffset()
	for i := range p.followers {
		r, source := &p.followers[i], p.state.source
		if source.Electable(r.id) || p.options.image().ReplicaActive(source, r.id) {
			low = min(low, r.logStart)
		}
	}
	return low, nil
}
