package table

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/files"
	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
	"ottla/internal/fetch"
)

// remaining is the newest record before a position that compaction has left. A restore changes
// a log from some offset on. So if the table has this record, it has all earlier ones that are left.
type remaining struct {
	offset, micros int64
	checksum       uint32
}

var errNoRow = fmt.Errorf("its owner may have deleted that: %w", errUnverified)

// verifyRemaining compares the remaining records with the table's rows. It removes from gone the positions that they prove.
func (d Destination) verifyRemaining(ctx context.Context, t topic, gone positions) error {
	wanted := map[int32]remaining{}
	for number, p := range gone {
		r, err := d.newestBefore(ctx, t, number, p.Offset)
		if err != nil {
			return fmt.Errorf("reading partition %d of %s: %w", number, t.name, err)
		}
		if r != nil {
			wanted[number] = remaining{r.Offset, r.Timestamp.UnixMicro(), rows.Checksum(r)}
		}
	}
	compared := slices.Collect(maps.Keys(wanted))
	for _, byTime := range []bool{true, false} { // few files have the time, but a row that differs may have another
		if err := d.compareRows(ctx, wanted, byTime); err != nil {
			return err
		}
	}
	for _, number := range compared {
		if _, lacksRow := wanted[number]; !lacksRow {
			delete(gone, number)
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	number := slices.Min(slices.Collect(maps.Keys(wanted)))
	return stopf("the table has no row with a checksum for offset %d of partition %d; %w", wanted[number].offset, number, errNoRow)
}

// newestBefore returns a committed record, or nil. It goes back in growing steps, and then bisects.
func (c Cluster) newestBefore(ctx context.Context, t topic, partition int32, end int64) (newest *kgo.Record, _ error) {
	for low, high := t.bounds[partition].Start, end; low < high; {
		from := high - min(end-high+1, (high-low+1)/2)
		switch r, err := c.recordBetween(ctx, t, partition, from, high); {
		case err != nil:
			return nil, err
		case r == nil:
			high = from
		default:
			newest, low = r, r.Offset+1
		}
	}
	return newest, nil
}

// recordBetween returns any committed record of a range, or nil.
func (c Cluster) recordBetween(ctx context.Context, t topic, partition int32, from, until int64) (*kgo.Record, error) {
	for from < until {
		batch, err := c.batchAt(ctx, t, &fetch.Scan{Partition: partition, End: until}, from, true)
		if err != nil {
			return nil, err
		}
		for _, r := range slices.Backward(batch.Records) {
			if !r.Attrs.IsControl() {
				return r, nil
			}
		}
		from = batch.After
	}
	return nil, nil
}

// compareRows removes the records from wanted whose rows it finds.
func (d Destination) compareRows(ctx context.Context, wanted map[int32]remaining, byTime bool) error {
	if len(wanted) == 0 {
		return nil
	}
	table, err := d.Catalog.Load(ctx, d.Table, iceberg.RefSnapshots)
	if err != nil {
		return err
	}
	root, err := table.Columns()
	if err != nil {
		return err
	}
	ids := rows.FieldIDsOf(root)
	return d.Storage.EachParquetFile(ctx, table.Current(), func(f iceberg.ListedFile) error {
		for number, r := range wanted {
			if f.MayHave(ids.Partition, int64(number)) && f.MayHave(ids.Offset, r.offset) && f.MayHave(ids.Timestamp, r.micros) == byTime {
				return d.compareFile(ctx, f, ids, wanted)
			}
		}
		return nil
	})
}

func (d Destination) compareFile(ctx context.Context, f iceberg.ListedFile, ids rows.FieldIDs, wanted map[int32]remaining) (differs error) {
	err := files.ReadIntegers(d.Storage.Reader(ctx, f), []int{ids.Partition, ids.Offset, ids.Checksum}, func(row []int64) {
		number, offset, checksum := int32(row[0]), row[1], uint32(row[2])
		switch r, ok := wanted[number]; {
		case !ok || r.offset != offset:
		case r.checksum == checksum:
			delete(wanted, number)
		default:
			differs = truncated(number, position{Offset: offset + 1})
		}
	})
	if err != nil {
		return fmt.Errorf("reading %s: %w", f.Location(), err)
	}
	return differs
}
