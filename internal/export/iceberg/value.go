package iceberg

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"

	"ottla/internal/schemaregistry/column"
)

// appendValue appends the "binary single-value serialization" of the specification's appendix D.
func appendValue(to []byte, kind column.Kind, v column.Value) []byte {
	switch kind {
	case column.Boolean:
		return append(to, byte(v.Int))
	case column.Int, column.Date:
		return binary.LittleEndian.AppendUint32(to, uint32(v.Int))
	case column.Float:
		return binary.LittleEndian.AppendUint32(to, math.Float32bits(float32(v.Float())))
	case column.Decimal:
		return append(to, shortest(v.Bytes)...)
	case column.String, column.Binary, column.UUID:
		return append(to, v.Bytes...)
	}
	return binary.LittleEndian.AppendUint64(to, uint64(v.Int))
}

// shortest drops the bytes of a two's complement that only repeat its sign.
func shortest(n []byte) []byte {
	if len(n) == 0 {
		return []byte{0}
	}
	for len(n) > 1 && (n[0] == 0 && n[1] <= math.MaxInt8 || n[0] == math.MaxUint8 && n[1] > math.MaxInt8) {
		n = n[1:]
	}
	return n
}

func isFloating(kind column.Kind) bool { return kind == column.Float || kind == column.Double }

// compareValues is not for null or NaN. It puts -0 before 0.
func compareValues(kind column.Kind, a, b column.Value) int {
	switch {
	case kind == column.Decimal:
		return a.Big().Cmp(b.Big())
	case isFloating(kind) && a.Float() != b.Float():
		return cmp.Compare(a.Float(), b.Float())
	}
	return cmp.Or(cmp.Compare(a.Int, b.Int), bytes.Compare(a.Bytes, b.Bytes))
}

// decimalBytes is the least size that holds the digits and a sign.
func decimalBytes(precision int) int {
	return int(math.Ceil((float64(precision)*math.Ln10/math.Ln2 + 1) / 8))
}

// avroType returns the schema of a primitive type. The id makes the name of a fixed type unique.
func avroType(f *column.Field, id int) string {
	switch f.Kind {
	case column.Decimal:
		return fmt.Sprintf(`{"type":"fixed","name":"f%d","size":%d,"logicalType":"decimal","precision":%d,"scale":%d}`,
			id, decimalBytes(f.Precision), f.Precision, f.Scale)
	case column.UUID:
		return fmt.Sprintf(`{"type":"fixed","name":"f%d","size":16,"logicalType":"uuid"}`, id)
	case column.Date:
		return `{"type":"int","logicalType":"date"}`
	case column.Time:
		return `{"type":"long","logicalType":"time-micros"}`
	case column.Timestamp, column.TimestampTZ:
		return fmt.Sprintf(`{"type":"long","logicalType":"timestamp-micros","adjust-to-utc":%t}`, f.Kind == column.TimestampTZ)
	case column.Binary:
		return `"bytes"`
	}
	return `"` + f.Kind.String() + `"`
}

// toAvro returns a copy of a value for avroType.
func toAvro(f *column.Field, v column.Value) any {
	if !v.Valid {
		return nil
	}
	switch f.Kind {
	case column.Boolean:
		return v.Int != 0
	case column.Int, column.Date:
		return int32(v.Int)
	case column.Float:
		return float32(v.Float())
	case column.Double:
		return v.Float()
	case column.String:
		return string(v.Bytes)
	case column.Binary:
		return append([]byte{}, v.Bytes...)
	case column.Decimal:
		digits, sign := shortest(v.Bytes), []byte{0}
		if v.Negative() {
			sign[0] = math.MaxUint8
		}
		return append(bytes.Repeat(sign, max(decimalBytes(f.Precision)-len(digits), 0)), digits...)
	}
	return v.Int
}

// fromAvro is the reverse of toAvro.
func fromAvro(value any) (_ column.Value, known bool) {
	switch v := value.(type) {
	case bool:
		return column.BoolValue(v), true
	case int32:
		return column.IntValue(int64(v)), true
	case int64:
		return column.IntValue(v), true
	case float32:
		return column.FloatValue(float64(v)), true
	case float64:
		return column.FloatValue(v), true
	case string:
		return column.TextValue(v), true
	case []byte:
		return column.BytesValue(v), true
	}
	return column.Value{}, value == nil
}
