package share

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/storage"
)

const (
	// maxDecoders is how many record batches a node decompresses at once for groups that keep keys in order.
	maxDecoders = 8
	// A partition caches the batches of at least minCachedBatch, up to maxCachedBytes without compression.
	// It drops a batch that no fetch has used for cacheTime.
	minCachedBatch = 32 << 10
	maxCachedBytes = 16 << 20
	cacheTime      = time.Second
)

// batchCache has large batches without their compression. Many small polls take their records from
// one such batch, and each would otherwise read and decompress all of it.
type batchCache struct {
	entries []cachedBatch
	bytes   int64
}

type cachedBatch struct {
	plain record.Batch
	crc   uint32 // of the stored batch, which compaction may replace
	used  time.Duration
}

func (c *batchCache) find(header record.Batch, now time.Duration) record.Batch {
	for i := range c.entries {
		if e := &c.entries[i]; e.plain.BaseOffset() == header.BaseOffset() && e.crc == header.CRC() {
			e.used = now
			return e.plain
		}
	}
	return nil
}

func (c *batchCache) dropUnused(now time.Duration) {
	c.entries = slices.DeleteFunc(c.entries, func(e cachedBatch) bool { return now-e.used > cacheTime })
	c.bytes = 0
	for _, e := range c.entries {
		c.bytes += int64(cap(e.plain))
	}
}

// eachCachedRecord is eachRecord for a poll that wants only some records of a batch.
func (p *partition) eachCachedRecord(header record.Batch, stored Region, wanted int, visit func(*record.Record) bool) error {
	now := p.m.options.Elapsed()
	plain := p.cache.find(header, now)
	if plain == nil && stored.length >= minCachedBatch && int(header.Count()) > 4*wanted {
		plain = p.cacheBatch(header, stored, now)
	}
	if plain == nil {
		return p.eachRecord(stored, visit)
	}
	return p.eachRecordOf(plain, visit)
}

// cacheBatch returns nil if the batch does not fit. The caches leave three quarters of the memory to keys and sessions.
func (p *partition) cacheBatch(header record.Batch, stored Region, now time.Duration) record.Batch {
	room := min(maxCachedBytes-p.cache.bytes, p.m.memory()/4-p.m.bytes.Load())
	if room < int64(stored.length) {
		return nil
	}
	b := record.NewBuilder(copyOptions(header))
	if err := p.eachRecord(stored, func(r *record.Record) bool {
		b.AppendAt(r.OffsetDelta, r.Timestamp, r.Key, r.Value, r.Headers...)
		return int64(b.Size()) <= room
	}); err != nil || int64(b.Size()) > room {
		return nil // the caller meets the error again
	}
	plain, err := b.Build()
	if err != nil {
		return nil
	}
	p.cache.entries, p.cache.bytes = append(p.cache.entries, cachedBatch{plain, header.CRC(), now}), p.cache.bytes+int64(cap(plain))
	return plain
}

// copyOptions are those of a batch without compression that has records of another one.
func copyOptions(header record.Batch) record.BuilderOptions {
	o := record.OptionsOf(header)
	o.MaxTimestamp = header.MaxTimestamp()
	return o
}

var batchBuffers = sync.Pool{New: func() any { return new([]byte) }}

// eachRecord calls visit for the records of a stored batch, until visit returns false. It
// checks the CRC, because a copy would give damaged records a valid one.
func (p *partition) eachRecord(stored Region, visit func(*record.Record) bool) error {
	buffer, _ := batchBuffers.Get().(*[]byte)
	defer batchBuffers.Put(buffer)
	*buffer = slices.Grow((*buffer)[:0], stored.length)[:stored.length]
	if n, err := stored.slice.ReadAt(*buffer, int64(stored.pos)); n < stored.length {
		return fmt.Errorf("%w: %w", storage.ErrStorage, err)
	}
	batch := record.Batch(*buffer)
	if err := batch.CheckCRC(); err != nil {
		return p.unreadable(batch, err)
	}
	if batch.Compression() != record.None {
		p.m.decoders <- struct{}{}
		defer func() { <-p.m.decoders }()
	}
	return p.eachRecordOf(batch, visit)
}

func (p *partition) eachRecordOf(batch record.Batch, visit func(*record.Record) bool) error {
	var current record.Record // one for all, because it escapes
	for r, err := range batch.Records(p.m.options.Codecs) {
		if err != nil {
			return p.unreadable(batch, err)
		}
		if current = r; !visit(&current) {
			break
		}
	}
	return nil
}

// unreadable logs a batch whose records cannot be read, and returns the error for the members.
func (p *partition) unreadable(batch record.Batch, cause error) error {
	const remedy = "Repair the log, or stop the members and reset the group's offset past the batch."
	p.m.options.Log.Warn("a share group that keeps keys in order cannot pass an unreadable record batch", "group", p.key.Group,
		"topic", p.replica.TopicPartition().Topic, "partition", p.key.Partition, "offset", batch.BaseOffset(), "error", cause, "remedy", remedy)
	return protocol.Errorf(protocol.CorruptMessage, "The keys of the offsets %d to %d cannot be read: %v. %s", batch.BaseOffset(), batch.LastOffset(), cause, remedy)
}
