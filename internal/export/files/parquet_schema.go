package files

import (
	"math"

	"github.com/parquet-go/parquet-go"

	"ottla/internal/schemaregistry/column"
)

// The most digits that Iceberg stores in a 32-bit and a 64-bit integer.
const (
	int32Digits = 9
	int64Digits = 18
)

// orderedGroup keeps the order of its fields. A parquet.Group sorts them.
type orderedGroup struct {
	parquet.Group
	fields []parquet.Field
}

func (g orderedGroup) Fields() []parquet.Field { return g.fields }

func parquetGroup(f *column.Field) parquet.Node {
	g := orderedGroup{Group: parquet.Group{}}
	for _, member := range f.Fields {
		if member.Leaves() > 0 {
			node := optionalNode(member)
			g.Group[member.Name] = node
			g.fields = append(g.fields, parquet.Group{member.Name: node}.Fields()...)
		}
	}
	return g
}

func optionalNode(f *column.Field) parquet.Node {
	return parquet.Optional(parquet.FieldID(parquetNode(f), f.ID))
}

func parquetNode(f *column.Field) parquet.Node {
	switch f.Kind {
	case column.Struct:
		return parquetGroup(f)
	case column.List:
		return parquet.List(optionalNode(f.Fields[0]))
	case column.Map:
		key := f.Fields[0]
		return parquet.Map(parquet.FieldID(parquetNode(key), key.ID), optionalNode(f.Fields[1]))
	case column.Boolean:
		return parquet.Leaf(parquet.BooleanType)
	case column.Int:
		return parquet.Leaf(parquet.Int32Type)
	case column.Long:
		return parquet.Leaf(parquet.Int64Type)
	case column.Float:
		return parquet.Leaf(parquet.FloatType)
	case column.Double:
		return parquet.Leaf(parquet.DoubleType)
	case column.Decimal:
		return parquet.Decimal(f.Scale, f.Precision, decimalType(f.Precision))
	case column.Date:
		return parquet.Date()
	case column.Timestamp, column.TimestampTZ:
		return parquet.TimestampAdjusted(parquet.Microsecond, f.Kind == column.TimestampTZ)
	case column.Time:
		return parquet.TimeAdjusted(parquet.Microsecond, false)
	case column.UUID:
		return parquet.UUID()
	case column.Binary:
		return parquet.Leaf(parquet.ByteArrayType)
	}
	return parquet.String()
}

func decimalType(precision int) parquet.Type {
	switch {
	case precision <= int32Digits:
		return parquet.Int32Type
	case precision <= int64Digits:
		return parquet.Int64Type
	}
	return parquet.FixedLenByteArrayType(decimalBytes(precision))
}

// decimalBytes is the least size that holds the digits and a sign.
func decimalBytes(precision int) int {
	return int(math.Ceil((float64(precision)*math.Ln10/math.Ln2 + 1) / 8))
}
