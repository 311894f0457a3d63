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
	"ottla/internal/export/files"
	"ottla/internal/export/rows"
	"ottla/internal/schemaregistry/column"
)

// topicExportFlags are the flags of topic export.
type topicExportFlags struct {
	*rowFlags
	filter       recordFilter
	fileType     string
	offsets      []string
	partitions   []int32
	force, quiet bool
	infer        bool
}

// exportedTopic is the result of topic export.
type exportedTopic struct {
	Topic          string          `json:"topic"`
	File           string          `json:"file"`
	Rows           int64           `json:"rows"`
	Bad            int64           `json:"bad_records"`
	Untyped        int64           `json:"untyped_records"`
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
# plain JSON, without a schema
ottla topic export clicks clicks.parquet --infer-types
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
	flags.BoolVar(&f.infer, "infer-types", false, "work out typed columns for JSON without a schema; the records are read twice")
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
	if f.infer && f.jsonSubject != "" {
		return usagef("--infer-types and --json-subject both choose the columns of plain JSON: give only one")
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
		return usagef("-o: an export must begin at an offset or a time, because it has no group")
	}
	span.Until = cmp.Or(span.Until, client.AtEnd)
	if !f.quiet {
		f.app.NoteTime(span.FromTime)
		f.app.NoteTime(span.UntilTime)
	}
	return f.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
		selection := client.Selection{Topics: []string{topic}, Partitions: f.partitions, Span: span, Committed: true}
		selection.Open = func(note string) { f.app.Notef("ottla: %s", note) }
		export.Cluster, export.Note = cl.Opts(), selection.Open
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
	if f.infer {
		columns, err := export.Infer(ctx)
		if err != nil {
			return 0, err
		}
		bar.erase()
		f.filter.failures = 0
		if names := jsonColumnNames("", columns); len(names) > 0 {
			f.app.Notef("ottla: these columns hold JSON text, because no type fits all their values: %.500s", display.Printable(strings.Join(names, ", ")))
		}
	}
	if err := export.Run(ctx); err != nil {
		return 0, err
	}
	if f.filter.failures > 0 && !f.filter.answered {
		return 0, fmt.Errorf("--filter could not be evaluated for any record. The first is at %w", f.filter.failure)
	}
	return file.complete()
}

func jsonColumnNames(prefix string, fields []*column.Field) (names []string) {
	for _, f := range fields {
		if f.Kind == column.JSON {
			names = append(names, prefix+f.Name)
		}
		names = append(names, jsonColumnNames(prefix+f.Name+".", f.Fields)...)
	}
	return names
}

func (f *topicExportFlags) noteUntyped(w *files.Writer) {
	remedy := "--infer-types gives them typed columns"
	switch {
	case w.Untyped == 0 || f.quiet:
		return
	case f.infer:
		remedy = "--infer-types needs objects with properties, of at most 2 MiB"
	case w.Envelopes:
		remedy = "--connect-types gives them the columns of the schema that they contain"
	}
	f.app.Notef("ottla: rows whose JSON is only in the text column _kafka_json: %d; %s", w.Untyped, remedy)
}

func (f *topicExportFlags) print(r exportedTopic, export files.Export) error {
	r.Rows, r.Bad, r.FilterFailures = export.Writer.Rows, export.Writer.Bad, f.filter.failures
	r.Untyped, r.Next = export.Writer.Untyped, map[int32]int64{}
	for p, offsets := range export.Ranges {
		r.Next[p.Number] = offsets.Until
	}
	f.filter.report(f.app)
	f.noteUntyped(export.Writer)
	if n := export.Writer.Marked(); n > 0 {
		f.app.Notef("ottla: cells that got a leading apostrophe, so that a spreadsheet does not run them as formulas: %d. Parquet and JSON lines keep the exact text", n)
	}
	if far := strings.Join(export.Writer.FarTimes(), ", "); far != "" {
		f.app.Notef("ottla: columns with a time outside the years 1 to 9999, which pandas may refuse: %s. Read the file without them", display.Printable(far))
	}
	if r.Bad > 0 {
		f.app.Notef("ottla: rows with a _kafka_error: %d; the first is at %s", r.Bad, display.Printable(export.Writer.FirstBad))
	}
	return f.app.Print(r, func(w io.Writer) {
		if !f.quiet {
			fmt.Fprintf(w, "wrote %s of %s to %s (%s)\n", client.CountOf(r.Rows, "row"), r.Topic, r.File, display.Size(r.Bytes))
		}
	})
}
