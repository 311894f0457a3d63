package table

import (
	"context"
	"errors"
	"fmt"

	"ottla/internal/files"
	"ottla/internal/iceberg"
	"ottla/internal/rows"
)

// rowID names the record of a row.
type rowID struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

var errNoOffsets = errors.New("the table lacks the columns of partition and offset")

// findRow returns any row of the current snapshot at or after one of some positions, or nil.
func (v version) findRow(ctx context.Context, storage *iceberg.Storage, from positions) (found *rowID, _ error) {
	root, err := v.Columns()
	if err != nil {
		return nil, err
	}
	ids := rows.FieldIDsOf(root)
	if ids.Partition == 0 || ids.Offset == 0 {
		return nil, errNoOffsets
	}
	visit := func(row []int64) {
		id := rowID{int32(row[0]), row[1]}
		if p, wanted := from[id.Partition]; wanted && id.Offset >= p.Offset {
			found = new(id)
		}
	}
	err = storage.EachParquetFile(ctx, v.Current(), func(f iceberg.ListedFile) error {
		if found != nil || !mayReach(f, ids, from) {
			return nil
		}
		if err := files.ReadIntegers(storage.Reader(ctx, f), []int{ids.Partition, ids.Offset}, visit); err != nil {
			return fmt.Errorf("reading %s: %w", f.Location(), err)
		}
		return nil
	})
	return found, err
}

func mayReach(f iceberg.ListedFile, ids rows.FieldIDs, from positions) bool {
	for number, p := range from {
		if f.MayHave(ids.Partition, int64(number)) && f.MayReach(ids.Offset, p.Offset) {
			return true
		}
	}
	return false
}
