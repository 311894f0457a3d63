package table

import (
	"context"
	"errors"
	"fmt"

	"ottla/internal/export/files"
	"ottla/internal/export/iceberg"
	"ottla/internal/export/rows"
)

// rowID names the record of a row.
type rowID struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

var errNoOffsets = errors.New("the table lacks the columns of partition and offset")

// findRows reports the rows of the current snapshot at or after some positions. The function found
// may delete positions, to end the search for them.
func (v version) findRows(ctx context.Context, storage *iceberg.Storage, from positions, found func(rowID)) error {
	root, err := v.Columns()
	if err != nil {
		return err
	}
	ids := rows.FieldIDsOf(root)
	if ids.Partition == 0 || ids.Offset == 0 {
		return errNoOffsets
	}
	visit := func(row []int64) {
		id := rowID{int32(row[0]), row[1]}
		if p, wanted := from[id.Partition]; wanted && id.Offset >= p.Offset {
			found(id)
		}
	}
	return storage.EachParquetFile(ctx, v.Current(), func(f iceberg.ListedFile) error {
		if !mayReach(f, ids, from) {
			return nil
		}
		if err := files.ReadIntegers(storage.Reader(ctx, f), []int{ids.Partition, ids.Offset}, visit); err != nil {
			return fmt.Errorf("reading %s: %w", f.Location(), err)
		}
		return nil
	})
}

func mayReach(f iceberg.ListedFile, ids rows.FieldIDs, from positions) bool {
	for number, p := range from {
		if f.MayHave(ids.Partition, int64(number)) && f.MayReach(ids.Offset, p.Offset) {
			return true
		}
	}
	return false
}
