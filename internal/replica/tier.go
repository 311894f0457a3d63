package replica

import (
	"context"
	"errors"
	"fmt"

	"ottla/internal/storage"
)

// Tier reads the records of partitions from the bucket (package tier).
type Tier interface {
	// Read returns whole batches from o.Offset and below upTo, and never blocks. After ErrDownloading
	// it calls p.Downloaded when another try is worthwhile. Damage is a *logfile.CorruptError. If it
	// returns neither records nor an error, and next is above o.Offset, compaction has left nothing
	// before next. The caller then reads again from there.
	Read(p *Partition, o ReadOptions, upTo int64) (records storage.Slice, aborted []storage.AbortedTxn, next int64, err error)
	// OffsetForTimestamp searches [from, upTo) until ctx ends. timestamp may be MaxTimestamp.
	OffsetForTimestamp(ctx context.Context, p *Partition, timestamp, from, upTo int64) (storage.TimestampOffset, bool, error)
	// End returns the offset after the last record in the bucket. If the bucket has none, end is at
	// most the log start.
	End(p *Partition) (end int64, known bool)
	// FetchBytes limits the bytes from Read in one response. A response must not wait while it holds
	// any, because they pin the cache.
	FetchBytes() int
	// StartAt returns the state with which a follower begins its log, at the first possible offset that
	// is not below from. If from is math.MaxInt64, the log begins at End. It blocks.
	StartAt(ctx context.Context, p *Partition, from int64) (storage.Evicted, error)
}

// UseTier sets the Tier of all partitions, before the first Apply.
func (m *Manager) UseTier(t Tier) { m.options.tier = t }

// ErrDownloading means that Tier.Read has no records yet.
var ErrDownloading = errors.New("the records are being downloaded")

var errNoBucket = fmt.Errorf("%w: the records are in the bucket, and this broker has no ottla.bucket.url", storage.ErrStorage)

// Downloaded wakes the readers that got Read.Downloading.
func (p *Partition) Downloaded() {
	p.downloads.Add(1)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range p.watches {
		if one.isolation != LogEnd {
			one.report(true)
		}
	}
}

// readEvicted continues a read that met storage.ErrEvicted.
func (p *Partition) readEvicted(r *Read, o ReadOptions) (err error) {
	tier, limit := p.options.tier, r.Limit(o.Isolation)
	if tier == nil {
		return errNoBucket
	}
	for err = storage.ErrEvicted; errors.Is(err, storage.ErrEvicted); {
		r.Evicted = true
		if o.EvictedBytes >= tier.FetchBytes() {
			return nil
		}
		var next int64
		r.Records, r.Aborted, next, err = tier.Read(p, o, limit)
		r.Downloading = errors.Is(err, ErrDownloading)
		if r.Downloading {
			return nil
		}
		if err != nil || r.Records.Len() > 0 || next <= o.Offset {
			return err
		}
		o.Offset, r.Evicted = next, false
		err = p.readLocal(r, o)
	}
	return err
}

// RaiseStart moves the log start up, at most to the high watermark. Unlike DeleteRecords it
// works on followers, and with every cleanup.policy.
func (p *Partition) RaiseStart(to int64) error {
	if err := p.Log().IncrementStartOffset(min(to, p.hw.Load())); err != nil {
		return err
	}
	p.wake(ReadUncommitted)
	return nil
}

// tieredOffset answers LatestTiered (KIP-1005) and EarliestPendingUpload (KIP-1023).
func (p *Partition) tieredOffset(timestamp, logStart int64) Offset {
	if !p.tiered() {
		return noOffset
	}
	end, known := p.options.tier.End(p)
	switch {
	case timestamp == LatestTiered && known && end > logStart:
		return p.offsetAt(end - 1)
	case timestamp == LatestTiered:
	case known:
		return p.offsetAt(max(end, logStart))
	case !p.Log().HasEvicted():
		return p.offsetAt(logStart)
	}
	return noOffset
}

func (p *Partition) tiered() bool { return p.options.tier != nil && p.Log().Config().Remote.Enable }

// mayBeEvicted tells whether another replica may have evicted an offset.
func (p *Partition) mayBeEvicted(offset int64) bool {
	if !p.tiered() {
		return false
	}
	end, known := p.options.tier.End(p)
	return !known || offset < end
}

// SearchOffset is ListOffset that also searches the evicted records, until ctx ends.
func (p *Partition) SearchOffset(ctx context.Context, timestamp int64, i Isolation, currentLeaderEpoch int32) (Offset, error) {
	return p.listOffset(timestamp, i, currentLeaderEpoch, func(timestamp int64) (storage.TimestampOffset, bool, error) {
		// Search the disk first. Records that are evicted meanwhile are then found in the bucket.
		local, isLocal, localErr := p.searchDisk(timestamp)
		if !p.Log().HasEvicted() {
			return local, isLocal, localErr
		}
		if p.options.tier == nil {
			return local, false, errNoBucket
		}
		search := func(timestamp int64) (storage.TimestampOffset, bool, error) {
			return p.options.tier.OffsetForTimestamp(ctx, p, timestamp, p.Log().StartOffset(), p.Log().LocalStartOffset())
		}
		if timestamp == MaxTimestamp && isLocal { // usually the bucket has no later record, which is cheap to find out
			if _, later, err := search(local.Timestamp); !later {
				return local, true, err
			}
		}
		found, ok, err := search(timestamp)
		if err != nil || ok && (timestamp != MaxTimestamp || localErr == nil && (!isLocal || found.Timestamp >= local.Timestamp)) {
			return found, ok, err
		}
		return local, isLocal, localErr
	})
}

// ReadCopy is Read that waits for the bucket until ctx ends. It returns a copy in place of Read.Records.
func (p *Partition) ReadCopy(ctx context.Context, o ReadOptions) ([]byte, Read, error) {
	w := NewWaiter()
	defer w.Close()
	w.Subscribe(p, 0, ReadUncommitted)
	for ctx.Err() == nil {
		r, err := p.Read(o)
		if !r.Downloading {
			batches := make([]byte, r.Records.Len())
			if len(batches) > 0 {
				_, err = r.Records.ReadAt(batches, 0)
			}
			r.Records.Release()
			return batches, r, err
		}
		select {
		case <-w.C:
		case <-ctx.Done():
		}
	}
	return nil, Read{}, ctx.Err()
}

// FindStart is Tier.StartAt. It changes nothing, so any goroutine may call it.
func (f *Follower) FindStart(ctx context.Context, from int64) (storage.Evicted, error) {
	p := f.Partition
	if p.options.tier == nil {
		return storage.Evicted{}, errNoBucket
	}
	return p.options.tier.StartAt(ctx, p, from)
}

// StartEvicted begins the log again with the result of FindStart. It is for a follower whose Position
// the leader has evicted.
func (f *Follower) StartEvicted(e storage.Evicted) error {
	return f.write(func(log *storage.Log) error {
		if end := log.EndOffset(); e.LocalStart <= end {
			return fmt.Errorf("the leader has evicted offset %d, but the records in the bucket end at %d", end, e.LocalStart)
		}
		return log.StartEvicted(e)
	})
}
