package share

import (
	"slices"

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
	c.builder.Reset(copyOptions(header))
	copying := m.bytes.Load()+int64(len(c.batches)) < m.memory()
	err := c.p.eachCachedRecord(header, stored, len(offsets), func(r *record.Record) bool {
		if r.Offset < offsets[0] {
			return true
		}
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
