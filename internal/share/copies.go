package share

import (
	"fmt"
	"slices"
	"sync"

	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/share/inflight"
	"ottla/internal/storage"
)

// recordCopies builds record batches that have only the records that a fetch has acquired.
type recordCopies struct {
	p       *partition
	builder record.Builder
	batches []byte
	slice   *storage.Slice // has the batches after finish
}

// acquire locks some offsets of a record batch, and returns what to send. That is a copy with gaps in
// its offsets, as after compaction. It is the stored batch if that is no larger, or if memory is short.
func (c *recordCopies) acquire(a *inflight.Acquisition, header record.Batch, stored Region, offsets []int64) (Region, error) {
	m, w, now := c.p.m, c.p.window, c.p.m.options.Elapsed()
	o := record.OptionsOf(header)
	o.MaxTimestamp = header.MaxTimestamp()
	c.builder.Reset(o)
	copying := m.bytes.Load()+int64(len(c.batches)) < m.memory()
	err := c.p.eachRecord(stored, func(r *record.Record) bool {
		if i, wanted := slices.BinarySearch(offsets, r.Offset); wanted {
			skipEach(w, offsets[:i])
			if offsets = offsets[i+1:]; w.AcquireRecord(a, r.Offset, now) && copying {
				c.builder.AppendAt(r.OffsetDelta, r.Timestamp, r.Key, r.Value, r.Headers...)
				copying = c.builder.Size() < stored.length
			}
		}
		return len(offsets) > 0
	})
	if err != nil {
		return stored, err
	}
	skipEach(w, offsets)
	if !copying {
		return stored, nil
	}
	batch, err := c.builder.Build()
	if err != nil {
		return stored, err
	}
	c.batches = append(c.batches, batch...)
	return Region{c.slice, len(c.batches) - len(batch), len(batch)}, nil
}

// skipEach archives offsets whose records compaction has removed since their keys were read.
func skipEach(w *inflight.Window, offsets []int64) {
	for _, offset := range offsets {
		w.Skip(offset, offset)
	}
}

// finish makes the copies readable. They count as memory of share groups until the response is sent.
func (c *recordCopies) finish() {
	m, bytes := c.p.m, int64(cap(c.batches))
	m.bytes.Add(bytes)
	*c.slice = storage.MemorySlice(c.batches, func() { m.bytes.Add(-bytes) })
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
