package mirror

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/zeebo/xxh3"

	"ottla/internal/record"
	"ottla/internal/replica"
)

const compareBytes = 1 << 20

// comparison compares batches of the source, in their order, with a log that this broker leads.
// Compaction may have removed other records on each side.
type comparison struct {
	partition *replica.Partition
	codecs    *record.Codecs
	// ownMarkers allows for the markers of route.closeGap. A source that has crashed may show again what they replace.
	ownMarkers bool
	// ahead are the batches of the log that were read and not passed yet.
	ahead []byte
	// equal counts the records that both have. missing counts those that only the source has, from firstMissing on.
	equal, missing, firstMissing int64
}

// add returns a divergence for a record that both have, and that differs.
func (c *comparison) add(ctx context.Context, theirs record.Batch) error {
	if err := theirs.CheckCRC(); err != nil {
		return fmt.Errorf("the source's batch at offset %d: %w", theirs.BaseOffset(), err)
	}
	start, _ := c.partition.Bounds()
	digests := map[int64]uint64{}
	for at := max(start, theirs.BaseOffset()); at < theirs.NextOffset(); {
		ours, err := c.batchAt(ctx, at)
		if err != nil {
			return fmt.Errorf("offset %d cannot be read here: %w", at, err)
		}
		if ours == nil || ours.BaseOffset() >= theirs.NextOffset() {
			break
		}
		if ours.BaseOffset() == theirs.BaseOffset() && ours.CRC() == theirs.CRC() && len(ours) == len(theirs) {
			c.equal += int64(theirs.Count())
			return nil
		}
		for r, err := range ours.Records(c.codecs) {
			if err != nil {
				return err
			}
			if !c.ownMarkers || !ours.IsControl() {
				digests[r.Offset] = digest(ours, &r)
			}
		}
		at = ours.NextOffset()
	}
	return c.addRecords(theirs, digests, start)
}

func (c *comparison) addRecords(theirs record.Batch, digests map[int64]uint64, start int64) error {
	for r, err := range theirs.Records(c.codecs) {
		switch ours, has := digests[r.Offset]; {
		case err != nil:
			return fmt.Errorf("the source's batch at offset %d: %w", theirs.BaseOffset(), err)
		case has && ours != digest(theirs, &r):
			return divergence{r.Offset}
		case has:
			c.equal++
		case r.Offset >= start:
			c.missing++
			if c.missing == 1 {
				c.firstMissing = r.Offset
			}
		}
	}
	return nil
}

// batchAt returns the first batch of the log that ends above an offset, or nil.
func (c *comparison) batchAt(ctx context.Context, offset int64) (record.Batch, error) {
	for read := false; ; read = true {
		for batch, rest, err := record.Next(c.ahead); err == nil; batch, rest, err = record.Next(c.ahead) {
			if batch.NextOffset() > offset {
				return batch, nil
			}
			c.ahead = rest
		}
		if _, end := c.partition.Bounds(); offset >= end {
			return nil, nil
		} else if read {
			return nil, errUnconfirmed
		}
		o := replica.ReadOptions{Offset: offset, MaxBytes: compareBytes, MinOne: true, CurrentLeaderEpoch: replica.NoEpoch, LastFetchedEpoch: replica.NoEpoch}
		if offset >= c.partition.HighWatermark() {
			o.Isolation = replica.LogEnd
		}
		var err error
		if c.ahead, _, err = c.partition.ReadCopy(ctx, o); err != nil {
			return nil, err
		}
	}
}

// digest covers what compaction keeps of a record.
func digest(b record.Batch, r *record.Record) uint64 {
	head := kbin.AppendBool(binary.BigEndian.AppendUint64(nil, uint64(r.Timestamp)), b.IsControl())
	data := kbin.AppendVarintBytes(kbin.AppendVarintBytes(kbin.AppendInt64(head, b.ProducerID()), r.Key), r.Value)
	for _, h := range r.Headers {
		data = kbin.AppendVarintBytes(kbin.AppendVarintBytes(data, h.Key), h.Value)
	}
	return xxh3.Hash(data)
}
