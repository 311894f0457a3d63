package files

import (
	"bytes"
	"encoding/binary"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	parquetformat "github.com/parquet-go/parquet-go/format"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/format"
	"ottla/internal/schemaregistry/serde"
	"ottla/internal/testkit/tabletest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func records(values ...[]byte) (all []*kgo.Record) {
	for _, v := range values {
		all = append(all, &kgo.Record{Topic: "t", Value: v})
	}
	return all
}

func write(t *testing.T, typ Type, o rows.Options, all []*kgo.Record) string {
	t.Helper()
	var file strings.Builder
	writeAll(t, NewWriter(&file, typ, rows.NewDecoder(o)), all)
	return file.String()
}

func writeAll(t *testing.T, w *Writer, all []*kgo.Record) {
	t.Helper()
	for _, r := range all {
		must(t, w.Plan(t.Context(), r))
	}
	for _, r := range all {
		must(t, w.Write(t.Context(), r))
	}
	must(t, w.Close())
}

// wantLines checks that each line of JSON contains its text.
func wantLines(t *testing.T, file string, want ...string) {
	t.Helper()
	lines := slices.Collect(strings.Lines(file))
	if len(lines) != len(want) {
		t.Fatalf("%d lines, want %d:\n%s", len(lines), len(want), file)
	}
	for i, line := range lines {
		if !json.Valid([]byte(line)) || !strings.Contains(line, want[i]) {
			t.Errorf("line %d lacks %s:\n%.2000s", i+1, want[i], line)
		}
	}
}

func TestUnionOfSchemas(t *testing.T) {
	var r tabletest.Registry
	list := func(field string) string {
		return `l={"type":"array","items":{"type":"record","name":"L","fields":[{"name":"` + field + `","type":"int"}]}}`
	}
	first := r.Avro(t, "n=int", "old=string", "x=long", list("a"))(`{"n":1,"old":"a","x":1,"l":[{"a":1},{"a":2}]}`)
	second := r.Avro(t, "x=string", `new="string","aliases":["old"]`, "n=long", list("b"))(`{"n":5000000000,"new":"b","x":"s","l":[{"b":3}]}`)
	third := r.Avro(t, "new=string", "_kafka_offset=long")(`{"new":"c","_kafka_offset":9}`)
	wantLines(t, write(t, JSONLines, rows.Options{Registry: r.Client}, records(third, second, first)),
		`{"n":null,"old":"c","x":null,"l":null,"x__2":null,"_kafka_offset__2":9,"_kafka_partition":0,"_kafka_offset":0,`,
		`{"n":5000000000,"old":"b","x":null,"l":[{"a":null,"b":3}],"x__2":"s",`,
		`{"n":1,"old":"a","x":1,"l":[{"a":1,"b":null},{"a":2,"b":null}],"x__2":null,`)
}

func TestProtobufFieldsAreTheirNumbers(t *testing.T) {
	var r tabletest.Registry
	first := r.Add(t, "t-value", format.Protobuf, `syntax="proto3"; message M { string a = 1; }`)(`{"a":"x"}`)
	second := r.Add(t, "t-value", format.Protobuf, `syntax="proto3"; message M { string b = 1; string a = 2; }`)(`{"b":"y","a":"z"}`)
	unknownField := append(slices.Clone(first), 0x48, 1)
	wantLines(t, write(t, JSONLines, rows.Options{Registry: r.Client}, records(first, second, unknownField)),
		`{"a":"x","a__2":null,`, `{"a":"y","a__2":"z",`, `"_kafka_raw":"AAAAAAEACgF4SAE=","_kafka_error":null`)
}

func TestOddRecordsAreRows(t *testing.T) {
	var r tabletest.Registry
	r.Avro(t, "s=string")
	r.Avro(t, `d={"type":"bytes","logicalType":"decimal","precision":2}`)
	r.Avro(t, `m={"type":"map","values":"int"}`)
	late := r.Avro(t, `at={"type":"long","logicalType":"timestamp-millis"}`)(`{"at":9223372036854775807}`)
	with := func(id int32, payload string) []byte { return append(format.Prefix(id), payload...) }
	all := records(nil, []byte("{\n\"a\": 1.10}"), []byte("text"), with(9, ""), with(1, "\x08a"), with(1, "\x02\xff"),
		with(2, "\x02\x64"), with(3, "\x04\x02k\x02\x02k\x04\x00"), late)
	all = append(all, &kgo.Record{Key: with(1, "\x02k")}, &kgo.Record{Key: with(9, "abc")})
	wantLines(t, write(t, JSONLines, rows.Options{Registry: r.Client}, all),
		`"_kafka_tombstone":true`, `"_kafka_json":{"a":1.10}`, `"_kafka_text":"text","_kafka_raw":"dGV4dA==","_kafka_error":"the value has no schema`,
		`no schema with id 9`, `ends inside a value`, `s: the string is not UTF-8`, `more than 2 digits`, `"m":{"k":2}`, `out of a column's range`,
		`"_kafka_key":"{\"s\":\"k\"}","_kafka_key_raw":"AAAAAAECaw=="`, `"_kafka_key":null,"_kafka_key_raw":"AAAAAAlhYmM="`)
	wantLines(t, write(t, JSONLines, rows.Options{}, all[2:4]),
		`"_kafka_text":"text","_kafka_raw":null,"_kafka_error":null`, `"_kafka_raw":"AAAAAAk=","_kafka_error":null`)
}

func TestOneValueEmptiesNoRow(t *testing.T) {
	var r tabletest.Registry
	r.Add(t, "order", format.JSON, `{"type":"object","properties":{"id":{"type":"integer"},"customer":{"type":"string"}},"required":["id"]}`)
	r.Avro(t, `l={"type":"array","items":"string"}`, `m={"type":"map","values":"int"}`, "id=int")
	protobuf := r.Add(t, "t-value", format.Protobuf, `syntax="proto3"; import "google/type/date.proto"; message M { google.type.Date d = 1; int32 id = 2; }`)
	for _, c := range []struct{ value, columns, also string }{
		{`{"id":2,"customer":null}`, `{"id":2,"customer":null,`, "does not fit schema 1: the value must be string"},
		{`{"id":"x","customer":"a"}`, `{"id":null,"customer":"a",`, `"_kafka_json":{"id":"x"},"_kafka_text":null,"_kafka_raw":"eyJ`},
		{`{"customer":"a"}`, `{"id":null,"customer":"a",`, "lacks the required property id"},
		{`[1]`, `"_kafka_text":"[1]"`, "must be object"},
		{string(format.Prefix(2)) + "\x04\x02\xff\x02a\x00" + "\x04\x02\xff\x02\x02k\x04\x00" + "\x0e", `{"l":[null,"a"],"m":{"k":2},"id":7,`, "l: the string is not UTF-8"},
		{string(protobuf(`{"d":{"month":5},"id":7}`)), `{"d":null,"id":7,`, "d: 0000-05-00 is not a whole date"},
	} {
		file := write(t, JSONLines, rows.Options{Registry: r.Client, JSONSchema: 1}, records([]byte(c.value)))
		wantLines(t, file, c.columns)
		wantLines(t, file, c.also)
	}
}

func TestNaNEmptiesNoRow(t *testing.T) {
	all := records(
		[]byte(`{"n": 1, "s": "a", "x": 1.5, "any": 1}`),
		[]byte(`{"n": NaN, "s": NaN, "x": -Infinity, "any": [Infinity]}`),
		[]byte(`{"n": 2, "n": 3, "s": "NaN", "x": NaN, "any": "\"NaN"}`))
	wantLines(t, write(t, JSONLines, rows.Options{}, all[1:2]), `"_kafka_json":{"n":"NaN","s":"NaN","x":"-Infinity","any":["Infinity"]},"_kafka_text":null`)

	decoder := rows.NewDecoder(rows.Options{})
	_, err := decoder.Infer(func(add func(*kgo.Record)) error {
		for _, r := range all {
			add(r)
		}
		return nil
	})
	must(t, err)
	var file strings.Builder
	writeAll(t, NewWriter(&file, JSONLines, decoder), all)
	wantLines(t, file.String(), `"s":"a","x":1.5,"any":1,`, `{"n":"NaN","s":null,"x":"-Infinity","any":["Infinity"],`, `"s":"NaN","x":"NaN","any":"\"NaN",`)

	var r tabletest.Registry
	r.Add(t, "trip", format.JSON, `{"type":"object","properties":{"id":{"type":"integer"},"x":{"type":"number"},"age":{"type":"number","minimum":0}}}`)
	for _, c := range []struct{ value, columns, also string }{
		{`{"id":1,"x":NaN,"more":NaN}`, `{"id":1,"x":"NaN",`, `"_kafka_json":{"more":"NaN"},"_kafka_text":null,"_kafka_raw":null,"_kafka_error":null`},
		{`{"id":NaN,"x":Infinity}`, `{"id":null,"x":"Infinity",`, `"_kafka_error":null`},
		{`{"id":Infinity,"x":2.5}`, `{"id":null,"x":2.5,`, `is no long`},
		{`{"id":1,"age":NaN}`, `{"id":1,`, `the value is NaN`},
	} {
		file := write(t, JSONLines, rows.Options{Registry: r.Client, JSONSchema: 1}, records([]byte(c.value)))
		wantLines(t, file, c.columns)
		wantLines(t, file, c.also)
	}
}

func TestLimitsOfColumns(t *testing.T) {
	var r tabletest.Registry
	wide := func(prefix string, n int) []byte {
		var fields []string
		for i := range n {
			fields = append(fields, fmt.Sprintf(`%s%d="int","default":0`, prefix, i))
		}
		return r.Avro(t, fields...)(`{}`)
	}
	doubling := `"int"`
	for i, name := 0, doubling; i < 40; i++ {
		doubling = fmt.Sprintf(`{"type":"record","name":"N%d","fields":[{"name":"a","type":%s},{"name":"b","type":%s}]}`, i, doubling, name)
		name = fmt.Sprintf(`"N%d"`, i)
	}
	all := records(wide("a", 600), wide("b", 600), wide("c", 1001), r.Avro(t, `x=["null",`+doubling+`]`)(`{"x":null}`))
	wantLines(t, write(t, JSONLines, rows.Options{Registry: r.Client}, all),
		`"_kafka_error":null`, "there would be more than 1000 columns", "schema 3: more than 1000 columns", "schema 4: more than 1000 columns")
}

func TestRegistryOutageIsNoBadRecord(t *testing.T) {
	var r tabletest.Registry
	record := records(r.Avro(t, "n=int")(`{"n":1}`))[0]
	w := NewWriter(io.Discard, CSV, rows.NewDecoder(rows.Options{Registry: r.Client}))
	for _, status := range []int32{http.StatusBadGateway, http.StatusNotFound, http.StatusUnauthorized, http.StatusForbidden} {
		r.Outage.Store(status)
		if err := w.Write(t.Context(), record); !errors.Is(err, serde.ErrRegistry) {
			t.Errorf("status %d: %v", status, err)
		}
	}
	r.Outage.Store(0)
	record.Key = bytes.Repeat([]byte{1}, 20) // as if it had a GUID, for which this registry has no route
	must(t, w.Write(t.Context(), record))
	if w.Rows != 1 || w.Bad != 0 {
		t.Errorf("%d rows, %d bad", w.Rows, w.Bad)
	}
}

func TestSchemaOfAnotherTeamStopsNothing(t *testing.T) {
	r := tabletest.Registry{Denied: "theirs-value"}
	theirs := r.Add(t, r.Denied, format.Avro, `"int"`)("1")
	all := records(theirs, r.Avro(t, "n=int")(`{"n":1}`))
	all[1].Key = theirs
	wantLines(t, write(t, JSONLines, rows.Options{Registry: r.Client}, all), "this user may not read it", `"_kafka_error":null`)
}

func TestWrongRegistryIsNoBadRecordOfATable(t *testing.T) {
	var right, empty, other tabletest.Registry
	other.Add(t, "other-value", format.Avro, `"int"`)
	record := records(right.Avro(t, "n=int")(`{"n":1}`))[0]
	for _, wrong := range []*tabletest.Registry{&empty, &other} {
		if _, err := rows.NewDecoder(rows.Options{Registry: wrong.Client, OwnSubjects: true}).Decode(t.Context(), record); !errors.Is(err, serde.ErrRegistry) {
			t.Errorf("got %v", err)
		}
	}
}

func TestMask(t *testing.T) {
	var r tabletest.Registry
	avro := r.Avro(t, "name=string", "pin=long", "doc=string", `m={"type":"map","values":"long"}`,
		`l={"type":"array","items":{"type":"record","name":"L","fields":[{"name":"pin","type":"string"}]}}`,
	)(`{"name":"ann","pin":4711,"doc":"pin=4711","m":{"pin":4711,"n":1},"l":[{"pin":"4711"}]}`)
	date := r.Add(t, "t-value", format.Protobuf, `syntax="proto3"; import "google/type/date.proto"; message M { google.type.Date born = 1; }`)(`{"born":"4711-01-01"}`)
	misfit := r.Add(t, "t-value", format.JSON, `{"properties":{"pin":{"type":"string","format":"date"}}}`)(`{"pin":"4711"}`)
	all := records(avro, date, misfit, append(slices.Clone(avro), 0), []byte(`{"pin":4711}`), []byte("\x084711"))
	all[0].Key, all[1].Key = avro, date
	all[5].Headers = []kgo.RecordHeader{{Key: "pin", Value: []byte("4711")}, {Key: format.ValueHeader, Value: format.Prefix(1)}}
	mask := &rows.Mask{
		Hidden: func(name string) bool { return name == "pin" || name == "year" },
		Text: func(text string) string {
			if strings.Contains(text, "pin") {
				return "***"
			}
			return text
		},
	}
	file := write(t, JSONLines, rows.Options{Registry: r.Client, Mask: mask}, all)
	wantLines(t, file, `{"name":"ann","pin":"***","doc":"***","m":{"pin":null,"n":1},"l":[{"pin":"***"}]`,
		`"born":"***"`, "cannot be decoded", "cannot be decoded", `"_kafka_json":"***"`, `{"key":"pin","value":"***"`)
	if strings.Contains(file, "4711") || strings.Contains(file, `raw":"`) || strings.Count(file, `checksum":null`) != len(all) {
		t.Errorf("the file reveals something:\n%s", file)
	}
}

func TestCSVKeepsTextAsText(t *testing.T) {
	var r tabletest.Registry
	encode := r.Add(t, "t-value", format.JSON, `{"properties":{"=o":{"properties":{"s":{"type":"string"}}},"n":{"type":"integer"},"j":{}}}`)
	file := write(t, CSV, rows.Options{Registry: r.Client}, records(
		encode(`{"=o":{"s":"=1+1"},"n":-1,"j":["a;=1"]}`), encode(`{"=o":{"s":"a\"\n@b"},"j":"=1"}`), encode(`{"=o":{"s":""}}`), encode(`{}`)))
	got, err := csv.NewReader(strings.NewReader(file)).ReadAll()
	must(t, err)
	for i, want := range [][]string{{"'=o.s", "n", "j"}, {"'=1+1", "-1", `["a;\u003d1"]`}, {"a\"\n'@b", "", `"\u003d1"`}} {
		if !slices.Equal(got[i][:3], want) {
			t.Errorf("row %d is %q, want %q", i, got[i][:3], want)
		}
	}
	if !strings.Contains(file, "\n\"\",,,") || !strings.Contains(file, "\n,,,") {
		t.Errorf("empty and null look the same:\n%s", file)
	}
}

func TestParquetHasLevelsAndPlainEncoding(t *testing.T) {
	var r tabletest.Registry
	encode := r.Avro(t, `l=["null",{"type":"array","items":["null",{"type":"array","items":"string"}]}]`)
	data := write(t, Parquet, rows.Options{Registry: r.Client}, records(encode(`{"l":[["a","b"],null,[]]}`), encode(`{"l":[]}`), encode(`{"l":null}`)))
	file, err := parquet.OpenFile(strings.NewReader(data), int64(len(data)))
	must(t, err)
	for _, c := range file.Metadata().RowGroups[0].Columns {
		for _, e := range c.MetaData.Encoding {
			if e != parquetformat.Plain && e != parquetformat.RLE {
				t.Errorf("%v has %v, which older Spark refuses", c.MetaData.PathInSchema, e)
			}
		}
	}
	var levels bytes.Buffer
	read := make([]parquet.Row, 3)
	parquet.NewReader(file).ReadRows(read)
	for _, v := range slices.Concat(read...) {
		if v.Column() == 0 {
			fmt.Fprintf(&levels, "%d%d%s ", v.RepetitionLevel(), v.DefinitionLevel(), v.Bytes())
		}
	}
	if want := "05a 25b 12 13 01 00 "; levels.String() != want {
		t.Errorf("the levels are %s, want %s", &levels, want)
	}
}

func BenchmarkParquetOfNestedAvro(b *testing.B) {
	var r tabletest.Registry
	encode := r.Avro(b, "id=long", "customer=string", "note=string", `total={"type":"bytes","logicalType":"decimal","precision":12,"scale":2}`,
		`lines={"type":"array","items":{"type":"record","name":"L","fields":[{"name":"sku","type":"string"},{"name":"price","type":"double"}]}}`)
	var all []*kgo.Record
	for i := range 10_000 {
		all = append(all, records(encode(fmt.Sprintf(`{"id":%d,"customer":"customer-%[1]d","note":"leave it at door %[1]d","total":%[1]d.25,
			"lines":[{"sku":"tea-%[1]d","price":%[1]d.1},{"sku":"milk-%[1]d","price":2.5},{"sku":"oil-%[1]d","price":0.%[1]d}]}`, 100_000+i*7919%100_000)))...)
	}
	b.SetBytes(int64(len(all[0].Value)))
	w := NewWriter(io.Discard, Parquet, rows.NewDecoder(rows.Options{Registry: r.Client}))
	for i := 0; b.Loop(); i++ {
		if err := w.Write(b.Context(), all[i%len(all)]); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkParquetOfJSONSchema(b *testing.B) {
	var r tabletest.Registry
	var properties, members []string
	for i := range 10 {
		properties = append(properties, fmt.Sprintf(`"n%d":{"type":"integer"},"x%[1]d":{"type":"number"},"s%[1]d":{"type":"string"}`, i))
		members = append(members, fmt.Sprintf(`"n%d":123456,"x%[1]d":123456.5,"s%[1]d":"some text of about this size"`, i))
	}
	encode := r.Add(b, "t-value", format.JSON, `{"properties":{`+strings.Join(properties, ",")+`}}`)
	record := records(encode("{" + strings.Join(members, ",") + "}"))[0]
	b.SetBytes(int64(len(record.Value)))
	w := NewWriter(io.Discard, Parquet, rows.NewDecoder(rows.Options{Registry: r.Client}))
	for b.Loop() {
		if err := w.Write(b.Context(), record); err != nil {
			b.Fatal(err)
		}
	}
}

func TestColumnsWithFarTimesAreNamed(t *testing.T) {
	var r tabletest.Registry
	const date, millis = `{"type":"int","logicalType":"date"}`, `{"type":"long","logicalType":"timestamp-millis"}`
	r.Avro(t, "near="+date, "far="+date, `times={"type":"array","items":`+millis+`}`)
	value := format.Prefix(1)
	for _, n := range []int64{2932896, 2932897, 2, -1e15, 5, 0} { // the array has its length, two items and an end
		value = binary.AppendVarint(value, n)
	}
	w := NewWriter(io.Discard, Parquet, rows.NewDecoder(rows.Options{Registry: r.Client}))
	writeAll(t, w, records(value))
	if fmt.Sprint(w.FarTimes()) != "[far times.element]" || w.Bad != 0 {
		t.Error(w.FarTimes(), w.FirstBad)
	}
}
