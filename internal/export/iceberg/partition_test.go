package iceberg_test

import (
	"fmt"
	"math"
	"testing"

	"ottla/internal/export/iceberg"
	"ottla/internal/objstore"
	"ottla/internal/schemaregistry/column"
	"ottla/internal/testkit/tabletest"
)

// Each column is widened, if it can be, before its manifests are merged.
func TestPartitionsSurviveAMerge(t *testing.T) {
	n, f, text := column.IntValue, column.FloatValue, column.TextValue
	for _, c := range []struct {
		narrow, wide string
		a, b         column.Value
		want         string // the first value, and the bounds
	}{
		{"boolean", "boolean", n(1), n(0), "true 00 01"},
		{"int", "long", n(1), n(-1), "1 ffffffffffffffff 0100000000000000"},
		{"float", "double", f(2), f(math.NaN()), "2 0000000000000040 0000000000000040"},
		{"double", "double", f(-2), f(-4), "-2 00000000000010c0 00000000000000c0"},
		{"decimal(4,2)", "decimal(30,2)", text("\xff"), text("\x01\x00"), "-1/100 ff 0100"},
		{"time", "time", n(1), n(1), "1µs 0100000000000000 0100000000000000"},
		{"timestamptz", "timestamptz", n(0), n(1), "1970-01-01 00:00:00 +0000 UTC 0000000000000000 0100000000000000"},
		{"string", "string", text("a"), text(""), "a  61"},
		{"binary", "binary", text(""), text("a"), "[]  61"},
	} {
		t.Run(c.narrow, func(t *testing.T) {
			server, load := newTable(t)
			bucket := objstore.NewMem()
			for i := range 11 {
				server.Change(func(t *iceberg.Table) {
					t.Schemas[0] = fmt.Appendf(nil, `{"type":"struct","fields":[{"id":1,"name":"a","type":{"type":"struct","fields":[{"id":2,"name":"b","type":%q}]}}]}`,
						[]string{c.narrow, c.wide}[i/6])
					t.Specs[0].Fields[0] = iceberg.PartitionField{Source: 2, ID: 1000, Name: "a.b", Transform: "identity"}
				})
				p, err := load().Partitioner()
				must(t, err)
				row := []column.Value{column.ItemsValue([]column.Value{c.a}), column.ItemsValue([]column.Value{c.b}), {}}[i%3:]
				if (p.Key(row) == p.Key([]column.Value{{}})) == row[0].Valid {
					t.Errorf("%v has the key of null", row[0])
				}
				commit(t, load(), bucket, iceberg.NewDataFile("file", p.Partition(row), 1, 1, nil))
			}
			first := tabletest.Entries(t, bucket, load().Current())[0]["data_file"].(map[string]any)
			got := fmt.Sprint(first["partition"].(map[string]any)["a_x2Eb"])
			if summaries, ok := tabletest.Records(t, bucket, load().Current().ManifestList)[0]["partitions"].([]any); ok {
				s := summaries[0].(map[string]any)
				if got += fmt.Sprintf(" %x %x", s["lower_bound"], s["upper_bound"]); s["contains_null"] != true || s["contains_nan"] != (c.narrow == "float") {
					t.Error(s)
				}
			}
			if got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
