package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/cli/bench"
	"ottla/internal/client"
	"ottla/internal/fetch"
)

// benchEndToEndFlags are the flags of bench e2e.
type benchEndToEndFlags struct {
	span              spanFlags
	raw, quiet, share bool
	partitions        int32
	recordBytes       int
	acks              string
	rate              float64
}

func (a *App) benchEndToEnd(l *link) *cobra.Command {
	f := &benchEndToEndFlags{}
	cmd := &cobra.Command{
		Use:   "e2e TOPIC",
		Short: "Measure the time from producer to consumer",
		Args:  usageArgs(cobra.ExactArgs(1)),
		Example: example(`
ottla bench e2e ping --rate 1000 --acks all
# the broker alone, without what a client takes; nobody else may write to the topic
ottla bench e2e ping --rate 1000 --raw`),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.rate <= 0 || f.recordBytes < 8 || f.recordBytes > client.MaxBatchBytes || f.partitions < 1 {
				return usagef("--rate must be above 0, --record-bytes from 8 to %d, and --partitions at least 1", client.MaxBatchBytes)
			}
			if f.raw && f.acks == "0" {
				return usagef("--raw reads answers, and there are none with --acks 0")
			}
			return a.runBenchEndToEnd(cmd.Context(), l, f, args[0])
		},
	}
	flags := cmd.Flags()
	f.span.add(flags, 10*time.Second)
	flags.BoolVar(&f.raw, "raw", false, "send requests made beforehand to one partition, without a client")
	flags.BoolVar(&f.share, "share", false, "the consumer is a member of a share group")
	cmd.MarkFlagsMutuallyExclusive("raw", "share")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "no progress on standard error")
	flags.Int32VarP(&f.partitions, "partitions", "p", 1, "partitions of the topic, if it does not exist")
	flags.Var(byteSize(&f.recordBytes, 100), "record-bytes", "size of each value")
	flags.Float64Var(&f.rate, "rate", 1000, "records per second")
	flags.StringVar(&f.acks, "acks", "all", "replicas that must have a record: 0, 1 or all")
	return cmd
}

func (a *App) runBenchEndToEnd(ctx context.Context, l *link, f *benchEndToEndFlags, topic string) error {
	defer l.explainWaits(ctx, client.Needs{Topics: []string{topic}, Writes: true})()
	span, err := f.span.span()
	if err != nil {
		return err
	}
	produce := benchProduceFlags{acks: f.acks, codec: "none"}
	opts, err := produce.clientOptions()
	if err != nil {
		return err
	}
	producer, err := l.connect(ctx, opts...)
	if err != nil {
		return err
	}
	defer producer.Close()
	t, err := a.benchTopic(ctx, l, producer, topic, f.partitions)
	if err != nil {
		return err
	}
	if err := t.bounds(ctx, l, producer, topic); err != nil {
		return err
	}
	if f.raw {
		b := t.brokers[0]
		load := bench.RawEndToEnd{
			Topic: topic, Broker: b, End: t.ends[b.Partitions[0]], RecordBytes: f.recordBytes,
			Acks: rawAcks(f.acks), Timeout: 30 * time.Second, Rate: f.rate, Span: span,
		}
		result, err := load.Run(ctx, a.progress(f.quiet))
		if err != nil {
			return err
		}
		return a.printBench(result, "record")
	}
	load := bench.EndToEnd{Topic: topic, RecordBytes: f.recordBytes, Rate: f.rate, Span: span}
	if f.share {
		return a.shareEndToEnd(ctx, l, producer, t.ends, &load, f.quiet)
	}
	from := map[int32]kgo.Offset{}
	for p, end := range t.ends {
		from[p] = kgo.NewOffset().At(end)
	}
	consumer, err := l.connect(ctx, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}), kgo.FetchMaxWait(fetch.Wait))
	if err != nil {
		return err
	}
	defer consumer.Close()
	result, err := load.Run(ctx, producer, consumer, a.progress(f.quiet))
	if err != nil {
		return err
	}
	return a.printBench(result, "record")
}
