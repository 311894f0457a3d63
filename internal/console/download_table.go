package console

import (
	"context"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"ottla/internal/export/files"
	"ottla/internal/export/rows"
	"ottla/internal/fetch"
)

// tableFile is the file of ottla topic export: committed records, with a column for each field.
type tableFile struct{ writer *files.Writer }

func newTableFile(out io.Writer, t files.Type, registry *sr.Client, d *decoder) tableFile {
	var o rows.Options
	if registry != nil {
		o.Registry = func(context.Context) (*sr.Client, error) { return registry, nil }
	}
	if len(d.masked) > 0 {
		o.Mask = &rows.Mask{Hidden: d.isMasked, Text: func(text string) string { return d.mask(plain([]byte(text))).Text }}
	}
	return tableFile{files.NewWriter(out, t, rows.NewDecoder(o))}
}

func (f tableFile) plan(ctx context.Context, r *kgo.Record, outcome fetch.Outcome) (bool, error) {
	if outcome != "" {
		return false, nil
	}
	return true, f.writer.Plan(ctx, r)
}

func (f tableFile) write(ctx context.Context, r *kgo.Record, _ fetch.Outcome) error {
	return f.writer.Write(ctx, r)
}

func (f tableFile) close() error { return f.writer.Close() }
