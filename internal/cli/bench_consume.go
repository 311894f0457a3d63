package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/cli/bench"
	"ottla/internal/client"
)

// benchConsumeFlags are the flags of bench consume.
type benchConsumeFlags struct {
	span                        spanFlags
	raw, quiet, once            bool
	readers                     int
	maxBytes, partitionMaxBytes int32
}

func (a *App) benchConsume(l *link) *cobra.Command {
	f := &benchConsumeFlags{}
	cmd := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Measure reading existing records",
		Args:  usageArgs(cobra.ExactArgs(1)),
		Example: example(`
# everything once, through a client
ottla bench consume load --duration 0 --once
# fifty readers, again and again
ottla bench consume load --raw --readers 50`),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.readers < 1 || f.readers > maxConnections || f.maxBytes < 1 || f.partitionMaxBytes < 1 {
				return usagef("--readers must be from 1 to %d, and --max-bytes and --partition-max-bytes must be above 0", maxConnections)
			}
			return a.runBenchConsume(cmd.Context(), l, f, args[0])
		},
	}
	flags := cmd.Flags()
	f.span.add(flags, 10*time.Second)
	flags.BoolVar(&f.raw, "raw", false, "without a client: what comes is counted and thrown away")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "no progress on standard error")
	flags.BoolVar(&f.once, "once", false, "stop when everything was read once (always the case without --raw)")
	flags.IntVar(&f.readers, "readers", 1, "raw: number of readers, each of the whole topic")
	flags.Var(byteSize(&f.maxBytes, 50<<20), "max-bytes", "maximum bytes of a response")
	flags.Var(byteSize(&f.partitionMaxBytes, 1<<20), "partition-max-bytes", "maximum bytes of a partition in a response")
	return cmd
}

func (a *App) runBenchConsume(ctx context.Context, l *link, f *benchConsumeFlags, topic string) error {
	defer l.explainWaits(ctx, client.Needs{Topics: []string{topic}})()
	span, err := f.span.span()
	if err != nil {
		return err
	}
	cl, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	t, err := a.benchTopic(ctx, l, cl, topic, 0)
	if err != nil {
		return err
	}
	if err := t.bounds(ctx, l, cl, topic); err != nil {
		return err
	}
	if !f.raw {
		load := bench.ClientConsume{Until: t.ends, Span: span}
		result, err := load.Run(ctx, func() (*kgo.Client, error) {
			return l.connect(ctx, kgo.ConsumeTopics(topic), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
				kgo.FetchMaxBytes(f.maxBytes), kgo.FetchMaxPartitionBytes(f.partitionMaxBytes))
		}, a.progress(f.quiet))
		if err != nil {
			return err
		}
		return a.printBench(result, "poll")
	}
	settings, err := l.settings()
	if err != nil {
		return err
	}
	load := bench.RawConsume{
		Topic: topic, Brokers: t.brokers, Readers: f.readers, MaxBytes: f.maxBytes, PartitionMaxBytes: f.partitionMaxBytes,
		From: t.start, Until: t.ends, Once: f.once, Committed: settings["isolation.level"] == client.ReadCommitted, Span: span,
	}
	result, err := load.Run(ctx, a.progress(f.quiet))
	if err != nil {
		return err
	}
	return a.printBench(result, "request")
}
