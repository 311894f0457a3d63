package replica

import (
	"errors"
	"fmt"

	"ottla/internal/iosched"
	"ottla/internal/storage"
)

// Isolation determines up to which offset a reader may read.
type Isolation int8

// The isolations. The first two are a consumer's isolation.level.
const (
	// ReadUncommitted reads below the high watermark.
	ReadUncommitted Isolation = 0
	// ReadCommitted reads below the last stable offset and gets the list of
	// aborted transactions.
	ReadCommitted Isolation = 1
	// LogEnd reads everything; for replicas.
	LogEnd Isolation = 2
	// Debugging is LogEnd on any replica. Only ListOffset and SearchOffset take it.
	Debugging Isolation = 3
)

// NoEpoch means that a request gives no leader epoch.
const NoEpoch int32 = -1

// Progress is the set of a partition's offsets at one moment: logStart ≤ LSO ≤
// HW ≤ LEO (P1).
type Progress struct {
	LogStart, LastStable, HighWatermark, LogEnd int64
	LeaderEpoch                                 int32

	downloads uint32
}

// ReadOptions are the options of Read.
type ReadOptions struct {
	Offset int64
	// MaxBytes limits the answer. MinOne allows the first batch to exceed the
	// limit, so that a reader always makes progress.
	MaxBytes  int
	MinOne    bool
	Isolation Isolation
	// CurrentLeaderEpoch is the leader epoch known to the reader, or NoEpoch.
	CurrentLeaderEpoch int32
	// LastFetchedEpoch is the epoch of the record before Offset in a replica's
	// log, or NoEpoch.
	LastFetchedEpoch int32
	// AnyReplica allows a follower in the ISR to answer (KIP-392).
	AnyReplica bool
	// WholeLog allows any follower to answer a ReadUncommitted, from all that it stores. It is for tools and repairs.
	WholeLog bool
	// SkipEmpty leaves out batches that compaction has emptied; see storage.Log.SkipEmpty.
	SkipEmpty bool
	// EvictedBytes is what the response already holds of evicted records; see Tier.FetchBytes.
	EvictedBytes int
}

// Read is the result of Partition.Read.
type Read struct {
	Progress
	// Records is a region of the log, empty if there are no records for the
	// reader yet. The caller must release it.
	Records storage.Slice
	// Aborted are the aborted transactions that overlap the region, and
	// possibly a few that begin shortly after it, for ReadCommitted.
	Aborted []storage.AbortedTxn
	// Diverging is set, and Records empty, if the reader's log diverges from
	// this one below Offset. The reader must truncate to Diverging.
	Diverging *EpochEnd
	// skipped is true if SkipEmpty has ended Records early.
	skipped bool
	// Evicted is true if the offset is only in the bucket. The caller must not wait while it holds such
	// Records.
	Evicted bool
	// Downloading is true if those records have not arrived yet. A Waiter learns when they have.
	Downloading bool
}

// Final tells whether waiting would add nothing to Records, although more batches may follow them. A fetch
// is then answered below its MinBytes, as in Kafka.
func (r *Read) Final() bool {
	return r.Records.Len() > 0 && (r.skipped || r.Evicted || r.Records.Older())
}

// Read returns a region of the log from o.Offset, without copying.
//
// Divergence is checked first: a reader beyond the log end gets Diverging if
// its epoch shows where to truncate. Otherwise an offset below the log start or
// above the log end is storage.ErrOffsetOutOfRange; Progress is set in this
// case, too. An offset above the limit of the isolation, but not above the log
// end, reads nothing yet. If the epoch is not the leader's, the error is
// ErrFencedLeaderEpoch or ErrUnknownLeaderEpoch; if this node does not lead, it
// is ErrNotLeader. With the isolation LogEnd an evicted offset is storage.ErrEvicted.
func (p *Partition) Read(o ReadOptions) (Read, error) {
	s, err := p.checkLeader(o.CurrentLeaderEpoch)
	switch {
	case err == nil && s.config.Restoring && o.Isolation != LogEnd:
		return Read{}, errRestoring
	case err == nil:
		r, err := p.read(s.leaderEpoch, o)
		if errors.Is(err, storage.ErrEvicted) && o.Isolation != LogEnd {
			err = p.readEvicted(&r, o)
		}
		return r, err
	case (o.WholeLog || o.AnyReplica) && errors.Is(err, ErrNotLeader):
		return p.readAsFollower(o)
	}
	return Read{}, err
}

// readAsFollower reads below the follower's high watermark (R15). Only the leader may say that an offset
// does not exist, because the reader then gives up its position. Only the leader reads the bucket.
//
// WholeLog also reads above the high watermark, which may be old, and tells if the log lacks the offset.
// A repair must learn either before it gives records up.
func (p *Partition) readAsFollower(o ReadOptions) (Read, error) {
	f, whole := p.Follower(), o.WholeLog && o.Isolation == ReadUncommitted
	if f == nil || p.current().config.Restoring || !whole && (!o.AnyReplica || !f.InSync()) {
		return Read{}, p.notLeader()
	}
	if whole {
		o.Isolation = LogEnd
	}
	r, err := p.read(f.Epoch, o)
	lacks := r.Diverging != nil || errors.Is(err, storage.ErrOffsetOutOfRange)
	if lacks && !whole || errors.Is(err, storage.ErrEvicted) {
		return Read{}, p.notLeader()
	}
	return r, err
}

func (p *Partition) read(epoch int32, o ReadOptions) (r Read, err error) {
	r.Progress = p.progress(epoch)
	if o.LastFetchedEpoch != NoEpoch {
		if r.Diverging, err = p.diverging(o); err != nil || r.Diverging != nil {
			return r, err
		}
	}
	if o.Offset < r.LogStart || o.Offset > r.LogEnd {
		return r, fmt.Errorf("%w: %d is not in [%d, %d] of %s-%d", storage.ErrOffsetOutOfRange, o.Offset, r.LogStart, r.LogEnd, p.tp.Topic, p.tp.Partition)
	}
	err = p.readLocal(&r, o)
	return r, err
}

func (p *Partition) readLocal(r *Read, o ReadOptions) (err error) {
	limit := r.Limit(o.Isolation)
	if o.Offset >= limit || o.MaxBytes <= 0 && !o.MinOne { // a full response opens no more files
		return nil
	}
	if o.SkipEmpty {
		o.Offset, limit, r.skipped = p.Log().SkipEmpty(o.Offset, limit)
	}
	if o.Isolation == ReadCommitted {
		r.Records, r.Aborted, err = p.Log().ReadCommitted(o.Offset, limit, o.MaxBytes, o.MinOne)
		return err
	}
	kind := iosched.Read
	if o.Isolation == LogEnd {
		kind = iosched.Replication
	}
	r.Records, err = p.Log().ReadFor(kind, o.Offset, limit, o.MaxBytes, o.MinOne)
	return err
}

// progress reads the offsets in an order that preserves P1 during concurrent
// appends, flushes and retention: of two growing offsets, the one that must not
// be smaller is read later.
func (p *Partition) progress(epoch int32) Progress {
	r := Progress{LeaderEpoch: epoch, downloads: p.downloads.Load()}
	r.LogStart = p.Log().StartOffset()
	r.HighWatermark = max(p.hw.Load(), r.LogStart)
	r.LastStable = min(max(p.Log().LastStableOffset(r.HighWatermark), r.LogStart), r.HighWatermark)
	r.LogEnd = max(p.Log().EndOffset(), r.HighWatermark)
	return r
}

// Limit returns the offset below which the isolation may read.
func (r *Progress) Limit(i Isolation) int64 {
	switch i {
	case ReadCommitted:
		return r.LastStable
	case LogEnd:
		return r.LogEnd
	}
	return r.HighWatermark
}

// diverging compares a replica's last epoch with this log (KIP-595).
func (p *Partition) diverging(o ReadOptions) (*EpochEnd, error) {
	epoch, end := p.Log().EpochEnd(o.LastFetchedEpoch)
	if epoch < 0 || end < 0 {
		return nil, fmt.Errorf("%w: the end of epoch %d is unknown in %s-%d", storage.ErrOffsetOutOfRange, o.LastFetchedEpoch, p.tp.Topic, p.tp.Partition)
	}
	if epoch < o.LastFetchedEpoch || end < o.Offset {
		return &EpochEnd{LeaderEpoch: epoch, EndOffset: end}, nil
	}
	return nil, nil
}
