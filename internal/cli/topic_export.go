package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/files"
	"ottla/internal/rows"
)

// topicExportFlags are the flags of topic export.
type topicExportFlags struct {
	*rowFlags
	filter       recordFilter
	fileType     string
	offsets      []string
	partitions   []int32
	force, quiet bool
}

// exportedTopic is the result of topic export.
type exportedTopic struct {
	Topic          string          `json:"topic"`
	File           string          `json:"file"`
	Rows           int64           `json:"rows"`
	Bad            int64           `json:"bad_records"`
	FilterFailures int64           `json:"filter_failures"`
	Bytes          int64           `json:"bytes"`
	Next           map[int32]int64 `json:"next_offsets"`
}

func (a *App) topicExport(l *link) *cobra.Command {
	f := &topicExportFlags{}
	cmd := &cobra.Command{
		Use:   "export TOPIC FILE",
		Short: "Write the records of a topic to a Parquet, CSV or JSON lines file",
		Long: "Write the committed records of a topic to a file, up to the current end. The fields of a value's schema become\n" +
			"typed columns; key, offset, time and headers are in the columns _kafka_*. A bad record is a row with its bytes\n" +
			"and its error. FILE appears only when it is complete.\n\n" + offsetGrammar,
		Args: usageArgs(cobra.ExactArgs(2)),
		Example: example(`
ottla topic export orders orders.parquet
ottla topic export orders large.csv -o @-24h --filter 'record.value.total > 100'`),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 1),
		RunE:              func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0], args[1]) },
	}
	flags := cmd.Flags()
	f.rowFlags = l.rowFlags(flags)
	f.filter.flag(flags)
	flags.StringVar(&f.fileType, "type", "", "parquet, csv or jsonl (default: the extension of FILE)")
	flags.StringArrayVarP(&f.offsets, "offset", "o", nil, "where to begin and to end (see above; default: all)")
	flags.Int32SliceVarP(&f.partitions, "partition", "p", nil, "only these partitions")
	flags.BoolVar(&f.force, "force", false, "replace FILE if it exists")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "no progress and no summary")
	return cmd
}

func (f *topicExportFlags) run(cmd *cobra.Command, topic, name string) error {
	defer f.close()
	fileType, err := files.ParseType(cmp.Or(f.fileType, strings.TrimPrefix(filepath.Ext(name), ".")))
	if err != nil {
		return usagef("the type %w: give FILE such an extension, or use --type", err)
	}
	options, err := f.options(cmd.Context())
	if err != nil {
		return err
	}
	decoder := rows.NewDecoder(options)
	if err := f.filter.compile(decoder.Codec); err != nil {
		return err
	}
	file, err := createPartial(name, f.force)
	if err != nil {
		return err
	}
	defer file.discard()
	export := files.Export{Writer: files.NewWriter(file, fileType, decoder), Match: f.filter.matches, Timeout: f.timeout}
	if err := f.plan(cmd, topic, &export); err != nil {
		return err
	}
	size, err := f.write(cmd.Context(), topic, export, file)
	if err != nil {
		return fmt.Errorf("%s was not written: %w", name, err)
	}
	return f.print(exportedTopic{Topic: topic, File: name, Bytes: size}, export)
}

func (f *topicExportFlags) plan(cmd *cobra.Command, topic string, export *files.Export) error {
	span, err := client.ParseOffsets(f.offsets, time.Now())
	if err != nil {
		return usage(err)
	}
	if span.From.Kind == client.Stored {
		return usagef("-o: an export has no group: begin at an offset or a time")
	}
	span.Until = cmp.Or(span.Until, client.AtEnd)
	if !f.quiet {
		f.app.NoteTime(span.FromTime)
		f.app.NoteTime(span.UntilTime)
	}
	return f.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
		selection := client.Selection{Topics: []string{topic}, Partitions: f.partitions, Span: span, Committed: true}
		selection.Open = func(note string) { f.app.Notef("ottla: %s", note) }
		export.Cluster = cl.Opts()
		export.Ranges, err = client.PlanRead(ctx, cl, selection)
		return err
	})
}

func (f *topicExportFlags) write(ctx context.Context, topic string, export files.Export, file *partialFile) (size int64, _ error) {
	defer f.explainWaits(ctx, client.Needs{Topics: []string{topic}, Partitions: f.partitions})()
	bar := newProgressBar(f.app.Err)
	if f.quiet {
		bar = newProgressBar(io.Discard)
	}
	defer bar.erase()
	export.Progress = bar.show
	export.Rewind = func() (io.Writer, error) {
		bar.erase()
		if !f.quiet {
			f.app.Notef("reading again, with the columns of all schemas")
		}
		f.filter.failures = 0
		return file, file.rewind()
	}
	if err := export.Run(ctx); err != nil {
		return 0, err
	}
	if f.filter.failures > 0 && !f.filter.answered {
		return 0, fmt.Errorf("--filter has no answer for any record; the first is at %w", f.filter.failure)
	}
	return file.complete()
}

func (f *topicExportFlags) print(r exportedTopic, export files.Export) error {
	r.Rows, r.Bad, r.FilterFailures = export.Writer.Rows, export.Writer.Bad, f.filter.failures
	r.Next = map[int32]int64{}
	for p, offsets := range export.Ranges {
		r.Next[p.Number] = offsets.Until
	}
	f.filter.report(f.app)
	if n := export.Writer.Marked(); n > 0 {
		f.app.Notef("ottla: cells with an added apostrophe, since a spreadsheet would run them: %d; Parquet and JSON lines keep text exact", n)
	}
	if r.Bad > 0 {
		f.app.Notef("ottla: rows with a _kafka_error: %d; the first is at %s", r.Bad, display.Printable(export.Writer.FirstBad))
	}
	return f.app.Print(r, func(w io.Writer) {
		if !f.quiet {
			fmt.Fprintf(w, "wrote %d rows of %s to %s (%s)\n", r.Rows, r.Topic, r.File, display.Size(r.Bytes))
		}
	})
}
