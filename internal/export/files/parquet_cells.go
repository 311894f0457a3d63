package files

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/parquet-go/parquet-go"

	"ottla/internal/schemaregistry/column"
)

// cell is the value of a leaf until its batch is written. Making a parquet.Value at once took a
// fifth of an export's time: that is cheaper for one column after the other.
type cell struct {
	number                 int64 // or where the value begins in the bytes of the batch
	size                   uint32
	repetition, definition uint8
}

func (w *ParquetWriter) add(c *parquetColumn, v *column.Value, repetition int) {
	switch {
	case !v.Valid:
		w.addNulls(c, repetition, c.definition-1)
	case !c.Nested():
		number, start := v.Int, len(w.bytes)
		switch {
		case c.Kind == column.Decimal && c.Precision <= int64Digits:
			number = v.Unscaled()
		case c.Kind == column.Decimal:
			number, w.bytes = int64(start), appendFixed(w.bytes, v, decimalBytes(c.Precision))
		case c.physical == parquet.ByteArray || c.physical == parquet.FixedLenByteArray:
			number = int64(start)
			w.bytes = append(w.bytes, v.Bytes...)
		}
		c.batch = append(c.batch, cell{number, uint32(len(w.bytes) - start), uint8(repetition), uint8(c.definition)})
		w.values++
	case len(v.Items) == 0:
		w.addNulls(c, repetition, c.definition)
	default:
		for items := v.Items; len(items) > 0; items = items[len(c.inner):] {
			for i, inner := range c.inner {
				w.add(inner, &items[i], repetition)
			}
			repetition = c.repetition + 1
		}
	}
}

func (w *ParquetWriter) addNulls(c *parquetColumn, repetition, definition int) {
	for _, leaf := range w.leaves[c.first:c.end] {
		leaf.batch = append(leaf.batch, cell{repetition: uint8(repetition), definition: uint8(definition)})
		w.values++
	}
}

// appendFixed appends a decimal as size bytes.
func appendFixed(dst []byte, v *column.Value, size int) []byte {
	sign := byte(0)
	if v.Negative() {
		sign = 0xff
	}
	for range size - len(v.Bytes) {
		dst = append(dst, sign)
	}
	return append(dst, v.Bytes[max(len(v.Bytes)-size, 0):]...)
}

var valueBuffers = sync.Pool{New: func() any { return new([]parquet.Value) }}

// writeLeaves writes the batch of each leaf that no other goroutine has taken.
func (w *ParquetWriter) writeLeaves(taken *atomic.Int64) error {
	values := valueBuffers.Get().(*[]parquet.Value)
	defer valueBuffers.Put(values)
	for i := taken.Add(1) - 1; i < int64(len(w.leaves)); i = taken.Add(1) - 1 {
		leaf := w.leaves[i]
		*values = slices.Grow((*values)[:0], len(leaf.batch))[:len(leaf.batch)]
		leaf.setValues(*values, w.bytes)
		if _, err := w.file.ColumnWriters()[i].WriteRowValues(*values); err != nil {
			return err
		}
		leaf.batch = leaf.batch[:0]
	}
	return nil
}

func (c *parquetColumn) setValues(values []parquet.Value, data []byte) {
	for i, from := range c.batch {
		if i > 0 && from == c.batch[i-1] {
			values[i] = values[i-1]
			continue
		}
		values[i] = c.value(from, data).Level(int(from.repetition), int(from.definition), c.first)
	}
}

func (c *parquetColumn) value(from cell, data []byte) parquet.Value {
	if int(from.definition) < c.definition {
		return parquet.NullValue()
	}
	switch c.physical {
	case parquet.Boolean:
		return parquet.BooleanValue(from.number != 0)
	case parquet.Int32:
		return parquet.Int32Value(int32(from.number))
	case parquet.Float:
		return parquet.FloatValue(float32(math.Float64frombits(uint64(from.number))))
	case parquet.Double:
		return parquet.DoubleValue(math.Float64frombits(uint64(from.number)))
	case parquet.ByteArray:
		return parquet.ByteArrayValue(data[from.number:][:from.size])
	case parquet.FixedLenByteArray:
		return parquet.FixedLenByteArrayValue(data[from.number:][:from.size])
	}
	return parquet.Int64Value(from.number)
}
