package files

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/serde"
	"ottla/internal/testkit/tabletest"
)

// mixedRecords fill many chunks. A few are larger than a worker's buffer, and a late one has a new column.
func mixedRecords(t *testing.T, registry *tabletest.Registry) []*kgo.Record {
	r, encode := rand.New(rand.NewPCG(1, 2)), registry.Avro(t, "s=string", `l={"type":"array","items":"int"}`)
	large := encode(`{"l":[],"s":"` + strings.Repeat("x", forkBytes+1) + `"}`)
	values := [][]byte{encode(`{"s":"a","l":[1,2]}`), encode(`{"s":"=1","l":[]}`), []byte("bad"), []byte("{}"), nil}
	var all []*kgo.Record
	for i := range int64(8000) {
		all = append(all, &kgo.Record{Offset: i, Value: values[r.IntN(len(values))]})
	}
	all[0].Value, all[3000].Value, all[3001].Value = values[0], large, large
	all[4000].Value, all[7999].Value = registry.Avro(t, "n=int")(`{"n":1}`), registry.Avro(t, "m=int")(`{"m":1}`)
	return all
}

func writeInParallel(t *testing.T, w *Writer, all []*kgo.Record) (outgrown bool, _ error) {
	p := parallelWriter{to: w}
	for _, r := range all {
		if p.add(t.Context(), r) != nil {
			break
		}
	}
	return p.finish(t.Context())
}

// content leaves out where the pages of a Parquet file end.
func content(typ Type, file []byte) (text []byte) {
	if typ != Parquet {
		return file
	}
	for reader, row := parquet.NewReader(bytes.NewReader(file)), make([]parquet.Row, 1); ; {
		if n, _ := reader.ReadRows(row); n == 0 {
			return fmt.Append(text, reader.Schema())
		}
		for _, v := range row[0] {
			text = append(v.AppendBytes(text), byte(v.RepetitionLevel()), byte(v.DefinitionLevel()))
		}
	}
}

func TestWorkersWriteWhatOneWriterDoes(t *testing.T) {
	var registry tabletest.Registry
	all, options := mixedRecords(t, &registry), rows.Options{Registry: registry.Client}
	for _, typ := range []Type{Parquet, CSV, JSONLines} {
		var want, got bytes.Buffer
		one, many := NewWriter(&want, typ, rows.NewDecoder(options)), NewWriter(io.Discard, typ, rows.NewDecoder(options))
		writeAll(t, one, all)
		if outgrown, err := writeInParallel(t, many, all); !outgrown || err != nil {
			t.Fatalf("the first reading: outgrown %t, %v", outgrown, err)
		}
		many.Reset(&got)
		if outgrown, err := writeInParallel(t, many, all); outgrown || err != nil {
			t.Fatalf("the second reading: outgrown %t, %v", outgrown, err)
		}
		must(t, many.Close())
		if many.Counts != one.Counts || many.Marked() != one.Marked() || !bytes.Equal(content(typ, got.Bytes()), content(typ, want.Bytes())) {
			t.Errorf("%s differs: %+v and %d bytes, want %+v and %d", typ, many.Counts, got.Len(), one.Counts, want.Len())
		}
	}
}

// fullDisk fails after some bytes.
type fullDisk int

func (d *fullDisk) Write(p []byte) (int, error) {
	if *d -= fullDisk(len(p)); *d < 0 {
		return 0, io.ErrShortWrite
	}
	return len(p), nil
}

func TestFailureOfOneWorkerEndsAll(t *testing.T) {
	var registry tabletest.Registry
	all, decoder := mixedRecords(t, &registry), rows.NewDecoder(rows.Options{Registry: registry.Client})
	if _, err := writeInParallel(t, NewWriter(new(fullDisk(1000)), CSV, decoder), all[:4000]); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("with a full disk: %v", err)
	}
	registry.Outage.Store(http.StatusBadGateway) // only the first schema is known
	if _, err := writeInParallel(t, NewWriter(io.Discard, Parquet, decoder), all[:7000]); !errors.Is(err, serde.ErrRegistry) {
		t.Errorf("without a registry: %v", err)
	}
}
