package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/rows"
	"ottla/internal/fetch"
)

// verifyRecords compares the records before some positions. Where those are gone, it compares the
// records that remain, or else the checkpoints of some writers' groups. A cluster that starts from an
// older copy of its disks repeats its leader epochs, so those cannot tell.
func (d Destination) verifyRecords(ctx context.Context, t topic, at positions, groups []string) error {
	gone := positions{}
	for number, p := range at {
		switch r, err := d.lastRecord(ctx, t, number, p); {
		case err != nil:
			return fmt.Errorf("reading partition %d of %s: %w", number, t.name, err)
		case r != nil && rows.Checksum(r) != p.Checksum:
			return truncated(number, p)
		case r == nil && (p.followsRecord() || t.retainsBefore(number, p)):
			gone[number] = p
		}
	}
	err := d.verifyRemaining(ctx, t, gone)
	if err != nil && !errors.Is(err, errNoRow) {
		return err
	}
	return cmp.Or(d.verifyCheckpoints(ctx, t, gone, groups), err)
}

// lastRecord returns nil if the one before a position is gone, or was not read.
func (c Cluster) lastRecord(ctx context.Context, t topic, partition int32, p position) (*kgo.Record, error) {
	if !p.followsRecord() || !t.retainsBefore(partition, p) {
		return nil, nil
	}
	batch, err := c.batchAt(ctx, t, &fetch.Scan{Partition: partition, End: p.Offset}, p.Offset-1, false)
	if len(batch.Records) == 0 {
		return nil, err
	}
	return batch.Records[0], nil
}

// batchAt returns the records and markers of one batch from an offset on. It fails if t is outdated.
func (c Cluster) batchAt(ctx context.Context, t topic, s *fetch.Scan, offset int64, committed bool) (fetch.Chunk, error) {
	log := fetch.Log{Client: c.Client, Topic: t.name, ID: t.id, Leaders: t.leaders, Pinned: true, Committed: committed, FetchBytes: 1, Timeout: c.Timeout}
	batch, err := log.ReadFrom(ctx, s, offset)
	if batch.Removed {
		return batch, kerr.OffsetOutOfRange
	}
	return batch, err
}

// moveTo lets a state continue in a topic with the same offsets, such as a promoted mirror.
// One of its last records must be there. The caller then verifies all partitions.
func (c Cluster) moveTo(ctx context.Context, t topic, s *state) error {
	found := false
	for number, p := range s.Positions {
		b := t.bounds[number]
		if b == nil || p.Offset > b.End {
			return stopf("partition %d ends before offset %d, up to which the table has it: let the copy catch up, or write to a new table", number, p.Offset)
		}
		if s.Positions[number] = (position{Offset: p.Offset, Epoch: -1}); !p.followsRecord() || !t.retainsBefore(number, p) {
			continue
		}
		switch r, err := c.lastRecord(ctx, t, number, p); {
		case err != nil:
			return fmt.Errorf("reading partition %d of %s: %w", number, t.name, err)
		case r == nil:
			return stopf("partition %d has no record at offset %d that could be compared with the table's last: write to a new table", number, p.Offset-1)
		default:
			s.Positions[number], found = position{p.Offset, r.LeaderEpoch, p.Checksum}, true
		}
	}
	if !found {
		return stopf("topic %s has none of the table's last records, so nothing shows that it is a copy: write to a new table", t.name)
	}
	s.origin = t.origin()
	return nil
}
