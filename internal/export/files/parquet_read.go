package files

import (
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"
)

// ReadIntegers visits some int or long columns of a Parquet file by their field ids.
// It leaves out the rows that lack one of them.
func ReadIntegers(r *io.SectionReader, ids []int, visit func([]int64)) error {
	file, err := parquet.OpenFile(r, r.Size(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.ReadBufferSize(1<<20))
	if err != nil {
		return err
	}
	columns := file.Root().Columns()
	for _, group := range file.RowGroups() {
		var chunks []parquet.ColumnChunk
		for _, id := range ids {
			i := slices.IndexFunc(columns, func(c *parquet.Column) bool { return c.Leaf() && c.ID() == id })
			if i < 0 {
				return nil
			}
			chunks = append(chunks, group.ColumnChunks()[columns[i].Index()])
		}
		if err := readChunks(chunks, visit); err != nil {
			return err
		}
	}
	return nil
}

func readChunks(chunks []parquet.ColumnChunk, visit func([]int64)) error {
	reader := parquet.NewColumnChunkRowReader(chunks)
	defer func() { _ = reader.Close() }()
	var values []int64
	_, err := parquet.CopyRows(parquet.RowWriterFunc(func(rows []parquet.Row) (int, error) {
		for _, row := range rows {
			if slices.ContainsFunc(row, parquet.Value.IsNull) {
				continue
			}
			values = values[:0]
			for _, v := range row {
				values = append(values, v.Int64())
			}
			visit(values)
		}
		return len(rows), nil
	}), reader)
	return err
}
