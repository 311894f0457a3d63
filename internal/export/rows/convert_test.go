package rows

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/schemaregistry/column"
	"ottla/internal/schemaregistry/format"
)

func TestFormsOfISO8601(t *testing.T) {
	convert := func(kind column.Kind, text string) column.Value {
		return conversionTo(&column.Field{Kind: kind, Owned: true}, column.Of(column.String))(column.TextValue(text))
	}
	zoned := []string{
		"1970-01-01T01:00Z", "1970-01-01T02:00:00.000+0100", "1970-01-01 01:00:00+00", "1970-01-01T01:53:28+00:53:28", "19700101t010000z",
	}
	for kind, texts := range map[column.Kind][]string{
		column.TimestampTZ: zoned,
		column.Timestamp:   append(zoned, "1970-01-01T01:00", "1970-01-01 01:00:00"),
		column.Time:        {"01:00", "01:00:00,0"},
	} {
		for _, text := range texts {
			if v := convert(kind, text); v.Int != time.Hour.Microseconds() {
				t.Errorf("%s as %s: %v", text, kind, v)
			}
		}
	}
	if convert(column.TimestampTZ, "1970-01-01T01:00").Valid || convert(column.Time, "01:00+01").Valid {
		t.Error("a zone was guessed or dropped")
	}
}

func TestOwnersMapWithOtherKeysStaysNull(t *testing.T) {
	owned := column.MapOf(&column.Field{Kind: column.UUID, Owned: true}, &column.Field{Kind: column.Long, Owned: true})
	owned.Name, owned.Owned = "m", true
	d, field := NewDecoder(Options{}), column.MapOf(column.Of(column.String), column.Of(column.Long)).Named("m")
	row := Row{Layout: d.newLayout(LayoutName{}, format.Columns{Fields: []*column.Field{field}}, nil), values: make([]column.Value, kafkaColumns+1)}
	row.values[kafkaColumns] = column.ItemsValue([]column.Value{column.TextValue("no uuid"), column.IntValue(1)})
	u := NewUnion(column.Of(column.Struct, owned)).With(row.Layout)
	if values := u.Arrange(d, &kgo.Record{}, &row); values[0].Valid || u.Root.Fields[1].Name != "m__2" || len(values[1].Items) != 2 {
		t.Errorf("%v in %s", values, u.Root.Type())
	}
}
