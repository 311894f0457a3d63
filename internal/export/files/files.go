// Package files writes records as Parquet, CSV or JSON lines, with the columns of package rows.
//
// Start reading at Writer. Export feeds one from a topic. Package table uses ParquetWriter alone.
package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/column"
	"ottla/internal/schemaregistry/format"
)

// Type is a kind of file, and its extension.
type Type string

// The kinds of files.
const (
	Parquet   Type = "parquet"
	CSV       Type = "csv"
	JSONLines Type = "jsonl"
)

// ParseType reads the name of a Type.
func ParseType(name string) (Type, error) {
	switch t := Type(strings.ToLower(name)); t {
	case Parquet, CSV, JSONLines:
		return t, nil
	case "ndjson":
		return JSONLines, nil
	}
	return "", fmt.Errorf("%q is not one of parquet, csv and jsonl", name)
}

// rowWriter writes rows with fixed columns. It keeps no reference to a row.
type rowWriter interface {
	Write(row []column.Value) error
	Close() error
	// fork returns a writer to the same file for another goroutine. That one buffers
	// forkBytes, and calls awaitTurn before it touches the file.
	fork(awaitTurn func() error) rowWriter
	// flush hands the buffered rows to the file.
	flush() error
}

// ErrNewColumns means that a record was not written, because it has columns that the file lacks.
var ErrNewColumns = errors.New("a record has columns that the file lacks")

// Counts sum up the rows of a file.
type Counts struct {
	// Rows counts the rows, and Bad those with an error.
	Rows, Bad int64
	// FirstBad has place and error of the first bad row.
	FirstBad string
	// Untyped counts the rows of JSON without a schema. Envelopes means that the first contains a Connect schema.
	Untyped   int64
	Envelopes bool
}

func (c *Counts) add(later Counts) {
	if c.Untyped == 0 {
		c.Envelopes = later.Envelopes
	}
	c.FirstBad = cmp.Or(c.FirstBad, later.FirstBad)
	c.Rows += later.Rows
	c.Bad += later.Bad
	c.Untyped += later.Untyped
}

// Writer writes records as one file. The first Write fixes its columns: those of that
// record, and of all that Plan has seen. So either Plan all records and then Write them,
// or Write until ErrNewColumns, Plan the rest, and Reset.
type Writer struct {
	Counts

	out     io.Writer
	typ     Type
	decoder *rows.Decoder
	layouts layouts
	union   *rows.Union
	file    rowWriter // nil until the columns are fixed
}

// NewWriter returns a Writer. The options of the decoder have the registry and the mask.
func NewWriter(out io.Writer, t Type, d *rows.Decoder) *Writer {
	return &Writer{out: out, typ: t, decoder: d, layouts: layouts{}}
}

// Marked counts the cells of a CSV file whose text has got an apostrophe.
func (w *Writer) Marked() int64 {
	if csv, ok := w.file.(*csvWriter); ok {
		return csv.marked.Load()
	}
	return 0
}

// FarTimes names the columns of a closed Parquet file that have a time outside the years 1 to 9999.
func (w *Writer) FarTimes() (paths []string) {
	file, ok := w.file.(*ParquetWriter)
	if !ok {
		return nil
	}
	for _, leaf := range file.leaves {
		if s := file.leafStats(leaf); s.Min.Far(leaf.Kind) || s.Max.Far(leaf.Kind) {
			paths = append(paths, w.union.Root.PathTo(leaf.Field))
		}
	}
	return paths
}

// Plan notes the columns of a record.
func (w *Writer) Plan(ctx context.Context, r *kgo.Record) error {
	_, err := w.decode(ctx, r)
	return err
}

func (w *Writer) decode(ctx context.Context, r *kgo.Record) (rows.Row, error) {
	row, err := w.decoder.Decode(ctx, r)
	if err != nil {
		return row, err
	}
	return row, w.layouts.add(layoutUse{row.Layout, r.Timestamp.UnixMilli(), r.Partition, r.Offset})
}

// Write adds the row of a record. A bad record is no error.
func (w *Writer) Write(ctx context.Context, r *kgo.Record) error {
	row, err := w.decode(ctx, r)
	if err != nil {
		return err
	}
	w.begin()
	if w.union.With(row.Layout) != w.union {
		return ErrNewColumns
	}
	values := w.union.Arrange(w.decoder, r, &row)
	w.Rows++
	if row.Bad() {
		w.Bad++
		if w.Bad == 1 {
			w.FirstBad = fmt.Sprintf("partition %d, offset %d: %s", r.Partition, r.Offset, row.Problem())
		}
	}
	if row.Untyped() {
		w.Untyped++
		if w.Untyped == 1 {
			_, _, w.Envelopes = format.SplitEnvelope(r.Value)
		}
	}
	return w.file.Write(values)
}

// begin fixes the columns.
func (w *Writer) begin() {
	if w.file != nil {
		return
	}
	w.union = w.layouts.union()
	switch w.typ {
	case Parquet:
		w.file = NewParquetWriter(w.out, w.union.Root)
	case CSV:
		w.file = newCSVWriter(w.out, w.union.Root)
	default:
		w.file = newJSONWriter(w.out, w.union.Root)
	}
}

// Reset abandons the file and begins another one, with the columns of all records so far.
func (w *Writer) Reset(out io.Writer) {
	*w = Writer{out: out, typ: w.typ, decoder: w.decoder, layouts: w.layouts}
}

// Close completes the file. It does not close the io.Writer.
func (w *Writer) Close() error {
	w.begin()
	return w.file.Close()
}
