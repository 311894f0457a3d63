package console

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/export/files"
	"ottla/internal/fetch"
)

// csvFile has each record as the page shows it, with the whole value in one column.
type csvFile struct {
	out         *csv.Writer
	decoder     *decoder
	hasOutcomes bool
	hasHead     bool
}

func newCSVFile(out io.Writer, d *decoder) *csvFile {
	return &csvFile{out: csv.NewWriter(out), decoder: d}
}

func (f *csvFile) plan(_ context.Context, _ *kgo.Record, outcome fetch.Outcome) (bool, error) {
	f.hasOutcomes = f.hasOutcomes || outcome != ""
	return true, nil
}

func (f *csvFile) write(ctx context.Context, r *kgo.Record, outcome fetch.Outcome) error {
	m := f.decoder.message(ctx, r)
	headers, err := json.Marshal(m.Headers)
	if err != nil {
		return err
	}
	head := []string{"partition", "offset", "timestamp", "key", "value", "headers"}
	row := []string{
		strconv.Itoa(int(m.Partition)), strconv.FormatInt(m.Offset, 10), m.Time.Format(time.RFC3339Nano),
		files.NoFormula(m.Key.Text), files.NoFormula(m.Value.Text), strings.ReplaceAll(string(headers), ";", `\u003b`),
	}
	if key, value := m.decoderNotes(); key != "" || value != "" {
		head = append(head, "key_decoder", "value_decoder")
		row = append(row, files.NoFormula(key), files.NoFormula(value))
	}
	if f.hasOutcomes {
		head = append(head, "transaction")
		row = append(row, string(outcome))
	}
	if f.hasHead {
		return f.out.Write(row)
	}
	f.hasHead = true
	return f.out.WriteAll([][]string{head, row})
}

func (f *csvFile) close() error {
	f.out.Flush()
	return f.out.Error()
}
