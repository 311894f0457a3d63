package replica

import (
	"context"
	"errors"
	"fmt"

	"ottla/internal/storage"
)

// Tier reads the records of partitions from the bucket (package tier).
type Tier interface {
	// Read returns whole batches from o.Offset and below upTo, and never blocks. After
	// ErrDownloading it calls p.Downloaded when another try is worthwhile. Damage is a
	// *logfile.CorruptError. Without records and error, and with next above o.Offset, the read
	// goes on at next: compaction has left nothing before.
	Read(p *Partition, o ReadOptions, upTo int64) (records storage.Slice, aborted []storage.AbortedTxn, next int64, err error)
	// OffsetForTimestamp searches [from, upTo) until ctx ends. timestamp may be MaxTimestamp.
	OffsetForTimestamp(ctx context.Context, p *Partition, timestamp, from, upTo int64) (storage.TimestampOffset, bool, error)
	// End returns the offset after the last one in the bucket; at most the log start for none.
	End(p *Partition) (end int64, known bool)
	// FetchBytes is the number of bytes from Read at which a response takes no more. A
	// response must not wait while it holds any, because they pin the cache.
	FetchBytes() int
	// StartAt returns the state for a follower at the first possible offset from from on, or
	// at End for math.MaxInt64. It blocks.
	StartAt(ctx context.Context, p *Partition, from int64) (storage.Evicted, error)
}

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
	tier, limit := p.options.Tier, r.Limit(o.Isolation)
	if tier == nil {
		return errNoBucket
	}
	for err = storage.ErrEvicted; errors.Is(err, storage.ErrEvicted); {
		if r.Evicted = true; o.EvictedBytes >= tier.FetchBytes() {
			return nil
		}
		var next int64
		r.Records, r.Aborted, next, err = tier.Read(p, o, limit)
		if r.Downloading = errors.Is(err, ErrDownloading); r.Downloading {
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
