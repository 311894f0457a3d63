package files

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"ottla/internal/schemaregistry/column"
)

const bufferBytes = 64 << 10

// jsonWriter writes an object with all columns on each line.
type jsonWriter struct {
	out  *bufio.Writer
	root *column.Field
}

func newJSONWriter(out io.Writer, root *column.Field) *jsonWriter {
	return &jsonWriter{bufio.NewWriterSize(out, bufferBytes), root}
}

func (w *jsonWriter) Write(row []column.Value) error {
	line := appendJSON(w.out.AvailableBuffer(), w.root, column.ItemsValue(row))
	_, err := w.out.Write(append(line, '\n'))
	return err
}

func (w *jsonWriter) Close() error { return w.flush() }

func (w *jsonWriter) flush() error { return w.out.Flush() }

func (w *jsonWriter) fork(awaitTurn func() error) rowWriter {
	return &jsonWriter{bufio.NewWriterSize(inTurn{w.out, awaitTurn}, forkBytes), w.root}
}

func appendJSON(dst []byte, f *column.Field, v column.Value) []byte {
	if !v.Valid {
		return append(dst, "null"...)
	}
	switch f.Kind {
	case column.Struct, column.Map:
		return appendObject(dst, f, v.Items)
	case column.List:
		dst = append(dst, '[')
		for _, item := range v.Items {
			dst = append(appendJSON(dst, f.Fields[0], item), ',')
		}
		return closeJSON(dst, ']')
	case column.JSON:
		b := bytes.NewBuffer(dst)
		_ = json.Compact(b, v.Bytes) // it is valid
		return b.Bytes()
	case column.String, column.Binary, column.Date, column.Timestamp, column.TimestampTZ:
		return appendAsString(dst, f, v)
	case column.Float, column.Double:
		if math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0) {
			return appendAsString(dst, f, v)
		}
	}
	return appendScalar(dst, f, v)
}

func appendObject(dst []byte, f *column.Field, items []column.Value) []byte {
	dst = append(dst, '{')
	if f.Kind == column.Map {
		for entry := range slices.Chunk(items, 2) {
			dst = append(appendAsString(dst, f.Fields[0], entry[0]), ':')
			dst = append(appendJSON(dst, f.Fields[1], entry[1]), ',')
		}
		return closeJSON(dst, '}')
	}
	for i, member := range f.Fields {
		dst, _ = jsontext.AppendQuote(dst, member.Name) // it is UTF-8
		dst = append(appendJSON(append(dst, ':'), member, items[i]), ',')
	}
	return closeJSON(dst, '}')
}

func closeJSON(dst []byte, bracket byte) []byte {
	return append(bytes.TrimSuffix(dst, []byte(",")), bracket)
}

func appendAsString(dst []byte, f *column.Field, v column.Value) []byte {
	if f.Kind == column.String {
		dst, _ = jsontext.AppendQuote(dst, v.Bytes) // it is UTF-8
		return dst
	}
	return append(appendScalar(append(dst, '"'), f, v), '"')
}

// appendScalar spells a value that is neither text nor nested. The result needs no escapes.
func appendScalar(dst []byte, f *column.Field, v column.Value) []byte {
	const timestamp = "2006-01-02T15:04:05.000000" // pandas takes the layout from the first row
	switch f.Kind {
	case column.Boolean:
		return strconv.AppendBool(dst, v.Int != 0)
	case column.Float:
		return appendFloat(dst, v.Float(), 32)
	case column.Double:
		return appendFloat(dst, v.Float(), 64)
	case column.Decimal:
		return appendDecimal(dst, v, f.Scale)
	case column.Date:
		return v.Date().AppendFormat(dst, time.DateOnly)
	case column.Timestamp:
		return time.UnixMicro(v.Int).UTC().AppendFormat(dst, timestamp)
	case column.TimestampTZ:
		return time.UnixMicro(v.Int).UTC().AppendFormat(dst, timestamp+"Z")
	case column.Binary:
		return base64.StdEncoding.AppendEncode(dst, v.Bytes)
	}
	return strconv.AppendInt(dst, v.Int, 10)
}

// appendFloat writes 1.0 for 1, so that readers do not take the column for integers.
func appendFloat(dst []byte, f float64, bits int) []byte {
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case size >= 1e16 || size < 1e-6 && f != 0:
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	case f == math.Trunc(f):
		return strconv.AppendFloat(dst, f, 'f', 1, bits)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

func appendDecimal(dst []byte, v column.Value, scale int) []byte {
	n := v.Big()
	if v.Negative() {
		n.Neg(n)
		dst = append(dst, '-')
	}
	digits := n.String()
	dst = append(dst, strings.Repeat("0", max(scale+1-len(digits), 0))...)
	dst = append(dst, digits...)
	if scale == 0 {
		return dst
	}
	return slices.Insert(dst, len(dst)-scale, '.')
}
