package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// copyFlags are the flags of copy.
type copyFlags struct {
	from       *link
	filter     recordFilter
	schemas    rowFlags
	toServers  string
	toProfile  string
	offsets    []string
	follow     bool
	count      int64
	partitions []int32
	codec      string
	byKey      bool
	quiet      bool
	dryRun     bool

	partitioner string
}

func (a *App) copy() *cobra.Command {
	f := &copyFlags{}
	cmd := &cobra.Command{
		Use:   "copy SOURCE TARGET",
		Short: "Copy the records of a topic to another one, or to another cluster",
		Long: "Copy the records of the topic SOURCE to the topic TARGET, which must exist. Keys, values, headers, timestamps\n" +
			"and compression are kept, offsets are not. If TARGET has as many partitions as SOURCE, a record keeps its\n" +
			"partition; otherwise its key determines the partition. The copy stops at the current end of SOURCE,\n" +
			"unless --follow is given. When it stops, it prints the offsets at which to continue. After a crash,\n" +
			"records may be copied again (at least once).\n\n" + offsetGrammar,
		Args:              usageArgs(cobra.ExactArgs(2)),
		ValidArgsFunction: a.completeTopics(func() *link { return f.from }, 2),
		Example: example(`
ottla copy orders orders-copy
ottla copy orders large-orders --filter 'record.value.total > 100'
ottla copy orders orders --to-bootstrap-server other:9092
ottla copy orders orders -o @-1h --follow --to-profile staging`),
		RunE: func(cmd *cobra.Command, args []string) error { return a.runCopy(cmd.Context(), f, args[0], args[1]) },
	}
	flags := cmd.Flags()
	f.from = a.linkFlags(flags)
	f.filter.flag(flags)
	f.schemas.registryLink = f.from.registryFlag(flags)
	flags.BoolVar(&f.schemas.raw, "raw", false, "--filter does not decode by the schema registry")
	flags.StringVar(&f.toServers, "to-bootstrap-server", "", "`host:port`,… of the cluster of TARGET (default: the cluster of SOURCE)")
	flags.StringVar(&f.toProfile, "to-profile", "", "profile for the cluster of TARGET")
	flags.StringArrayVarP(&f.offsets, "offset", "o", nil, "where to begin and to end (see above; default: beginning)")
	flags.BoolVar(&f.follow, "follow", false, "continue with new records until interrupted")
	flags.Int64VarP(&f.count, "count", "c", 0, "stop after this many records")
	flags.Int32SliceVarP(&f.partitions, "partition", "p", nil, "only these partitions of SOURCE")
	flags.StringVarP(&f.codec, "compression", "z", "", "none, gzip, snappy, lz4 or zstd (default: as in SOURCE)")
	flags.BoolVar(&f.byKey, "by-key", false, "choose partitions by key, even if TARGET has as many as SOURCE")
	flags.StringVar(&f.partitioner, "partitioner", "", "like --by-key, but as this client does by default: java, librdkafka or sarama")
	a.mustComplete(cmd, "partitioner", completeWords(client.Partitioners...))
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "no summary")
	dryRunFlag(cmd, &f.dryRun)
	a.mustComplete(cmd, "to-profile", a.completeProfiles)
	return cmd
}

// target is the link to the cluster of TARGET.
func (f *copyFlags) target() *link {
	to := *f.from
	if f.toServers == "" && f.toProfile == "" {
		return &to
	}
	to.servers, to.profile, to.properties, to.file = f.toServers, f.toProfile, nil, ""
	return &to
}

// chosenCodec returns nil without -z.
func (f *copyFlags) chosenCodec() (*kgo.CompressionCodec, error) {
	if f.codec == "" {
		return nil, nil
	}
	codec, err := parseCodec(f.codec)
	return &codec, err
}

// match returns nil without --filter.
func (f *copyFlags) match() func(context.Context, *kgo.Record) (bool, error) {
	if f.filter.program == nil {
		return nil
	}
	return f.filter.matches
}

func (a *App) runCopy(ctx context.Context, f *copyFlags, source, target string) error {
	what, err := client.ParseOffsets(f.offsets, time.Now())
	if err != nil {
		return usage(err)
	}
	codec, err := f.chosenCodec()
	if err != nil {
		return usage(err)
	}
	if source == target && f.toServers == "" && f.toProfile == "" {
		return usagef("a topic cannot be copied to itself: use another topic or another cluster")
	}
	if what.From.Kind == client.Stored || f.follow && what.Until.Kind != client.Unset {
		return usagef("-o must begin at an offset or a time, and must have no end if you give --follow")
	}
	defer f.schemas.close()
	if err := f.filter.compileForStream(ctx, &f.schemas); err != nil {
		return err
	}
	defer f.filter.report(a)
	if !f.quiet {
		a.NoteTime(what.FromTime)
		a.NoteTime(what.UntilTime)
	}
	defer f.from.explainWaits(ctx, client.Needs{Topics: []string{source}, Partitions: f.partitions})()
	defer f.target().explainWaits(ctx, client.Needs{Topics: []string{target}, AcksAll: true})()
	cl, _, err := f.target().newClient()
	if err != nil {
		return err
	}
	defer cl.Close()
	written := &client.Written{Topic: target}
	finish := f.target().watchRetention(ctx, cl, written, "raise the retention, and copy the deleted records again")
	checkAge := written.CheckAges(ctx, cl, a.Warn)
	checkReaders := sync.OnceFunc(func() {
		if f.toServers == "" && f.toProfile == "" {
			a.Warn(client.Proposal{Copied: map[string]string{source: target}}.Warnings(ctx, cl))
		}
	})
	result, err := client.Copy(ctx, f.from.connect, f.target().connect, client.CopyOptions{
		Source: source, Target: target, Span: what, Follow: f.follow, Partitions: f.partitions, Count: f.count, Match: f.match(),
		ByKey: f.byKey, Codec: codec, Timeout: f.from.timeout, Lost: a.noteDataLoss, Removed: a.noteError, Copied: written.Add, DryRun: f.dryRun,
		Partitioner: f.partitioner,
		Open:        func(note string) { a.Notef("ottla: %s", note) },
		Writing: func(r *kgo.Record) {
			checkReaders()
			checkAge(r)
		},
	})
	finish()
	a.noteSizeRemedy(err)
	if result != nil && !result.Complete && !f.follow {
		err = cmp.Or(err, errInterruptedRead)
	}
	if f.dryRun && result != nil {
		return errors.Join(err, a.printDryRun())
	}
	if result == nil || f.quiet {
		return err
	}
	return errors.Join(err, a.Print(result, func(w io.Writer) { fmt.Fprint(w, result) }))
}
