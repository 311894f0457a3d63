package files

import (
	"encoding/binary"
	"slices"

	"github.com/parquet-go/parquet-go"

	"ottla/internal/schemaregistry/column"
)

// Stats returns what the footer says of the columns, after Close.
func (w *ParquetWriter) Stats() (all []column.Stats) {
	for _, leaf := range w.leaves {
		if leaf.repetition == 0 {
			all = append(all, w.leafStats(leaf))
		}
	}
	return all
}

func (w *ParquetWriter) leafStats(leaf *parquetColumn) column.Stats {
	s, typ := column.Stats{Field: leaf.Field}, parquetNode(leaf.Field).Type()
	var bounds []parquet.Value
	known := true
	for _, group := range w.file.File().Metadata().RowGroups {
		chunk := &group.Columns[leaf.first].MetaData
		s.Nulls += chunk.Statistics.NullCount
		if low, high := chunk.Statistics.MinValue, chunk.Statistics.MaxValue; low != nil && high != nil {
			bounds = append(bounds, typ.Kind().Value(low), typ.Kind().Value(high))
		} else if chunk.Statistics.NullCount < chunk.NumValues {
			known = false
		}
	}
	if known && len(bounds) > 0 {
		s.Min = columnValue(leaf.Kind, slices.MinFunc(bounds, typ.Compare))
		s.Max = columnValue(leaf.Kind, slices.MaxFunc(bounds, typ.Compare))
	}
	return s
}

// columnValue is null for floating-point numbers, whose bounds leave out NaN.
func columnValue(kind column.Kind, v parquet.Value) column.Value {
	n := v.Int64()
	switch v.Kind() {
	case parquet.Float, parquet.Double:
		return column.Value{}
	case parquet.ByteArray, parquet.FixedLenByteArray:
		return column.BytesValue(v.Bytes())
	case parquet.Int32:
		n = int64(v.Int32())
	}
	if kind == column.Decimal {
		return column.BytesValue(binary.BigEndian.AppendUint64(nil, uint64(n)))
	}
	return column.IntValue(n)
}
