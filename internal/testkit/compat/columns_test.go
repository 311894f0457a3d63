package compat

import (
	"bytes"
	"encoding/json"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/files"
	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/format"
	"ottla/internal/testkit/tabletest"
)

// TestColumns freezes the names, types and values of the columns of files and tables, and the
// identities that tables store.
func TestColumns(t *testing.T) {
	mapping := entries{}
	for name, language := range map[string]format.Type{"avro.avsc": format.Avro, "protobuf.proto": format.Protobuf, "json.json": format.JSON} {
		schema, err := os.ReadFile("testdata/columns/" + name)
		check(t, err)
		name, _, _ = strings.Cut(name, ".")
		values, err := os.ReadFile("testdata/columns/" + name + ".jsonl")
		check(t, err)
		var registry tabletest.Registry
		var file bytes.Buffer
		encode := registry.Add(t, "t-value", language, string(schema))
		decoder := rows.NewDecoder(rows.Options{Registry: registry.Client})
		w, union := files.NewWriter(&file, files.JSONLines, decoder), rows.NewUnion(rows.KafkaColumns())
		for value := range strings.Lines(string(values)) {
			r := &kgo.Record{Key: []byte("k"), Value: encode(value), Timestamp: time.UnixMilli(1), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0}}}}
			check(t, w.Write(t.Context(), r))
			row, err := decoder.Decode(t.Context(), r)
			check(t, err)
			union = union.With(row.Layout)
		}
		check(t, w.Close())
		var first, second map[string]json.RawMessage
		lines := json.NewDecoder(&file)
		check(t, lines.Decode(&first))
		check(t, lines.Decode(&second))
		for _, f := range union.Root.Fields {
			if f.Name == "_kafka_error" { // its words may change
				second[f.Name] = nil
			}
			if f.Name == "_kafka_checksum" && language != format.JSON { // the others encode maps in any order
				first[f.Name], second[f.Name] = nil, nil
			}
			mapping.addf("%s %s %s = %s | %s %v", name, f.Name, f.Type(), first[f.Name], second[f.Name], f.Identities)
		}
	}
	checkList(t, "columns.txt", mapping)
}

// table writes a table with a gap.
func (r *recorder) table() {
	if !strings.Contains(r.must("--help"), "\n  table ") {
		return
	}
	location := filepath.Join(r.dir, "lake")
	check(r.t, os.MkdirAll(filepath.Join(location, "metadata"), 0o700))
	catalog := httptest.NewServer(tabletest.NewCatalog(location))
	defer catalog.Close()
	write := "table write lake --table kafka.lake --until-end --accept-gap --catalog " + catalog.URL
	describe := "table describe kafka.lake --catalog " + catalog.URL
	r.must("topic create lake -p 1")
	r.line(write)
	r.must("1,2 | produce lake")
	r.must("topic trim lake --before 1 --execute")
	r.line("! " + describe)
	r.line(write)
	r.line(describe)
}
