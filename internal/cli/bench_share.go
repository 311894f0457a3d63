package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/cli/bench"
	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/xsync"
)

// benchShareFlags are the flags of bench share.
type benchShareFlags struct {
	span        spanFlags
	quiet, hold bool
	members     int
	maxRecords  int32
	maxBytes    int32
}

func (a *App) benchShare(l *link) *cobra.Command {
	f := &benchShareFlags{}
	cmd := &cobra.Command{
		Use:   "share TOPIC",
		Short: "Measure how fast a share group acknowledges existing records",
		Long:  "Measure how fast a share group acknowledges existing records. The command makes a group of its\nown, and deletes it afterwards. 'ottla bench e2e --share' measures the latency.",
		Args:  usageArgs(cobra.ExactArgs(1)),
		Example: example(`
ottla bench share load --members 10
# one record at a time
ottla bench share load --members 16 --max-records 1`),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.members < 1 || f.members > maxConnections || f.maxRecords < 1 || f.maxBytes < 1 {
				return usagef("--members must be from 1 to %d, and --max-records and --max-bytes must be above 0", maxConnections)
			}
			return a.runBenchShare(cmd.Context(), l, f, args[0])
		},
	}
	flags := cmd.Flags()
	f.span.add(flags, 10*time.Second)
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "no progress on standard error")
	flags.IntVar(&f.members, "members", 1, "members of the group")
	flags.Int32Var(&f.maxRecords, "max-records", sharePoll, "records that one request acquires")
	flags.Var(byteSize(&f.maxBytes, 50<<20), "max-bytes", "bytes that the broker may read for one request")
	flags.BoolVar(&f.hold, "hold", false, "acknowledge nothing, to measure the memory of records in flight")
	return cmd
}

func (a *App) runBenchShare(ctx context.Context, l *link, f *benchShareFlags, topic string) error {
	span, err := f.span.span()
	if err != nil {
		return err
	}
	clients := make([]*kgo.Client, f.members)
	for i := range clients {
		if clients[i], err = l.connect(ctx); err != nil {
			return err
		}
		defer clients[i].Close()
	}
	var t benchTopic
	if err := t.bounds(ctx, l, clients[0], topic); err != nil {
		return fmt.Errorf("topic %s: %w", topic, err)
	}
	found, err := kadm.NewClient(clients[0]).Metadata(ctx, topic)
	if err != nil {
		return err
	}
	load := bench.Share{TopicID: found.Topics[topic].ID, Partitions: map[int32][]int32{}, MaxRecords: f.maxRecords, MaxBytes: f.maxBytes, Hold: f.hold, Span: span}
	for _, p := range found.Topics[topic].Partitions.Sorted() {
		load.Partitions[p.Leader] = append(load.Partitions[p.Leader], p.Partition)
		load.Total += t.ends[p.Partition] - t.start[p.Partition]
	}
	if load.Total == 0 {
		return fmt.Errorf("topic %s is empty: 'ottla bench produce' fills it", topic)
	}
	return a.withShareGroup(ctx, l, clients[0], topic, t.start, func(group string) error {
		load.Group = group
		result, err := load.Run(ctx, clients, a.progress(f.quiet))
		if err != nil {
			return err
		}
		return a.printBench(result, "request")
	})
}

// withShareGroup calls use with a new share group that starts at the given offsets.
func (a *App) withShareGroup(ctx context.Context, l *link, cl *kgo.Client, topic string, from map[int32]int64, use func(group string) error) error {
	group, offsets := "ottla-bench-"+rand.Text(), kadm.Offsets{}
	defer l.explainWaits(ctx, client.Needs{Topics: []string{topic}, Group: group, Share: true})()
	for number, at := range from {
		offsets.AddOffset(topic, number, at, -1)
	}
	if err := createShareGroup(ctx, cl, group, offsets, l.timeout); err != nil {
		return fmt.Errorf("group %s: %w", group, err)
	}
	defer a.deleteBenchGroup(ctx, l, cl, group)
	return use(group)
}

// createShareGroup sets the first offsets of a group. A new cluster refuses that until
// it has created and loaded its internal topics.
func createShareGroup(ctx context.Context, cl *kgo.Client, group string, offsets kadm.Offsets, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		done, err := client.SetOffsets(ctx, cl, group, true, offsets)
		if err = cmp.Or(err, done.Error()); !kerr.IsRetriable(err) {
			return err
		}
		if !xsync.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// shareEndToEnd runs an end-to-end load whose consumer is in a share group. It
// begins when the consumer has received a first record.
func (a *App) shareEndToEnd(ctx context.Context, l *link, producer *kgo.Client, ends map[int32]int64, load *bench.EndToEnd, quiet bool) error {
	return a.withShareGroup(ctx, l, producer, load.Topic, ends, func(group string) error {
		consumer, err := l.connect(ctx, kgo.ShareGroup(group), kgo.ConsumeTopics(load.Topic), kgo.FetchMaxWait(fetch.Wait))
		if err != nil {
			return err
		}
		defer consumer.Close()
		if err := producer.ProduceSync(ctx, &kgo.Record{Topic: load.Topic}).FirstErr(); err != nil {
			return err
		}
		if err := consumer.PollFetches(ctx).Err(); err != nil {
			return err
		}
		result, err := load.Run(ctx, producer, consumer, a.progress(quiet))
		if err != nil {
			return err
		}
		return a.printBench(result, "record")
	})
}
