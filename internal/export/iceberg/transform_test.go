package iceberg

import (
	"math/big"
	"reflect"
	"testing"
	"time"

	"github.com/google/uuid"

	"ottla/internal/schemaregistry/column"
)

func decimal(unscaled int64) column.Value { return column.BigValue(big.NewInt(unscaled)) }

func TestHashesOfTheSpecification(t *testing.T) {
	at, id := time.Date(2017, 11, 16, 22, 31, 8, 0, time.UTC), uuid.MustParse("f79c3e09-677c-4bbd-a479-3f349cb785e7")
	for kind, c := range map[column.Kind]struct {
		value column.Value
		want  int32
	}{
		column.Int:       {column.IntValue(34), 2017239379},
		column.Long:      {column.IntValue(34), 2017239379},
		column.Decimal:   {column.BytesValue([]byte{0, 0, 5, 0x8c}), -500754589},
		column.Date:      {column.DateValue(at), -653330422},
		column.Time:      {column.IntValue(81068e6), -662762989},
		column.Timestamp: {column.IntValue(at.UnixMicro()), -2047944441},
		column.String:    {column.TextValue("iceberg"), 1210000089},
		column.UUID:      {column.BytesValue(id[:]), 1488055340},
		column.Binary:    {column.BytesValue([]byte{0, 1, 2, 3}), -188683207},
	} {
		if got := int32(hash(kind, c.value)); got != c.want {
			t.Errorf("%s: got %d, want %d", kind, got, c.want)
		}
	}
}

func TestTransforms(t *testing.T) {
	n, text := column.IntValue, column.TextValue
	for _, c := range []struct {
		name     string
		kind     column.Kind
		in, want column.Value
	}{
		{"year", column.Timestamp, n(-1), n(-1)},
		{"month", column.TimestampTZ, n(-1), n(-1)},
		{"day", column.Timestamp, n(-1), n(-1)},
		{"hour", column.Timestamp, n(-1), n(-1)},
		{"hour", column.Timestamp, n(7200e6), n(2)},
		{"hour", column.Timestamp, n(9e18), column.Value{}},
		{"month", column.Date, n(365 + 31), n(13)},
		{"bucket[10]", column.Decimal, decimal(1420), n(9)},
		{"truncate[10]", column.Int, n(-1), n(-10)},
		{"truncate[50]", column.Decimal, decimal(1065), decimal(1050)},
		{"truncate[50]", column.Decimal, decimal(-1), decimal(-50)},
		{"truncate[2]", column.String, text("äöü"), text("äö")},
		{"truncate[2]", column.Binary, text("äöü"), text("ä")},
		{"void", column.Long, n(1), column.Value{}},
	} {
		if apply, _ := parseTransform(c.name, &column.Field{Kind: c.kind, Precision: 4}); !reflect.DeepEqual(apply(c.in), c.want) {
			t.Errorf("%+v: got %v", c, apply(c.in))
		}
	}
	for _, name := range []string{"zorder", "bucket[0]", "truncate", "hour", "identity"} {
		if apply, _ := parseTransform(name, column.Of(column.UUID)); apply != nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
