package cli

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/cli/bench"
	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/record"
)

// benchMixedFlags are the flags of bench mixed.
type benchMixedFlags struct {
	span                        spanFlags
	quiet                       bool
	partitions                  int32
	producers, groups, perBatch int
	codecs                      []string
	rate                        float64
	commitInterval              time.Duration
}

func (a *App) benchMixed(l *link) *cobra.Command {
	f := &benchMixedFlags{}
	cmd := &cobra.Command{
		Use:   "mixed TOPIC",
		Short: "Measure compressed JSON from idempotent producers while groups read",
		Long: `Idempotent producers send batches of JSON with acks=all. The batches are made beforehand.
New consumer groups read every record and commit; they are deleted at the end.

The result counts what was produced, in compressed bytes. Nobody else may write to the topic.`,
		Args: usageArgs(cobra.ExactArgs(1)),
		Example: example(`
ottla bench mixed orders --rate 500
# as fast as possible, until five groups have read a million records
ottla bench mixed orders --groups 5 -z zstd --rate 0 --records 1000000 --duration 0`),
		RunE: func(cmd *cobra.Command, args []string) error { return a.runBenchMixed(cmd.Context(), l, f, args[0]) },
	}
	flags := cmd.Flags()
	f.span.add(flags, 10*time.Second)
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "no progress on standard error")
	flags.Int32VarP(&f.partitions, "partitions", "p", 6, "partitions of the topic, if it does not exist")
	flags.IntVar(&f.producers, "producers", 6, "producers, each with one connection to one leader")
	flags.IntVar(&f.groups, "groups", 3, "consumer groups, each with one member")
	flags.IntVar(&f.perBatch, "records-per-batch", 100, "records in a batch, each of about 400 bytes")
	flags.StringSliceVarP(&f.codecs, "compression", "z", []string{"lz4", "zstd"}, "codecs that the producers get in turn: none, gzip, snappy, lz4 or zstd")
	flags.Float64Var(&f.rate, "rate", 500, "batches per second; 0: no limit")
	flags.Var(Duration(&f.commitInterval, 100*time.Millisecond), "commit-interval", "`time` between the commits of a group")
	return cmd
}

// The limits of a mixed load, whose batches are all in memory.
const (
	maxMixedClients = 100
	maxMixedRecords = 2000
)

// load checks the flags.
func (f *benchMixedFlags) load(topic string) (*bench.Mixed, error) {
	switch {
	case f.producers < 1 || f.producers > maxMixedClients || f.groups < 0 || f.groups > maxMixedClients:
		return nil, usagef("--producers must be from 1 to %d, and --groups from 0 to %[1]d", maxMixedClients)
	case f.perBatch < 1 || f.perBatch > maxMixedRecords:
		return nil, usagef("--records-per-batch %d: 1 to %d", f.perBatch, maxMixedRecords)
	case f.rate < 0 || f.commitInterval < 0 || f.partitions < 1:
		return nil, usagef("--rate and --commit-interval must not be negative, and --partitions must be at least 1")
	case len(f.codecs) == 0:
		return nil, usagef("--compression needs a codec, or none")
	}
	span, err := f.span.span()
	load := &bench.Mixed{Topic: topic, RecordsPerBatch: f.perBatch, Rate: f.rate, CommitInterval: f.commitInterval, Span: span}
	for _, name := range f.codecs {
		if _, err := parseCodec(name); err != nil {
			return nil, usage(err)
		}
		load.Codecs = append(load.Codecs, rawCodec(name))
	}
	return load, err
}

func (a *App) runBenchMixed(ctx context.Context, l *link, f *benchMixedFlags, topic string) error {
	load, err := f.load(topic)
	if err != nil {
		return err
	}
	defer l.explainWaits(ctx, client.Needs{Topics: []string{topic}, Writes: true})()
	cl, err := l.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	t, err := a.benchTopic(ctx, l, cl, topic, f.partitions)
	if err == nil {
		err = t.bounds(ctx, l, cl, topic)
	}
	if err == nil {
		load.Brokers = t.brokers
		load.Producers, err = initProducers(ctx, cl, f.producers, l.timeout)
	}
	if err != nil {
		return err
	}
	members := make([]*kgo.Client, f.groups)
	for i := range members {
		group := "ottla-bench-" + rand.Text()
		if members[i], err = joinAt(ctx, l, group, topic, t.ends); err != nil {
			return fmt.Errorf("group %s: %w", group, err)
		}
		defer a.deleteBenchGroup(ctx, l, cl, group)
		defer members[i].Close()
	}
	result, err := load.Run(ctx, members, a.progress(f.quiet))
	if err != nil {
		return err
	}
	return a.printBench(result, "request")
}

// initProducers gets n producer ids. A new broker refuses that until it has a block of them.
func initProducers(ctx context.Context, cl *kgo.Client, n int, timeout time.Duration) (all []record.ProducerInfo, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for len(all) < n {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		switch {
		case err == nil:
			all = append(all, record.ProducerInfo{ID: resp.ProducerID, Epoch: resp.ProducerEpoch})
		case kerr.IsRetriable(err) && ctx.Err() == nil:
			<-time.After(100 * time.Millisecond)
		default:
			return nil, fmt.Errorf("getting a producer id: %w", err)
		}
	}
	return all, nil
}

// joinAt returns a member of a new group once it has its partitions. It starts at the given offsets.
func joinAt(ctx context.Context, l *link, group, topic string, from map[int32]int64) (*kgo.Client, error) {
	joining, joined := context.WithCancel(ctx)
	defer joined()
	var first sync.Once
	start := func(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
		first.Do(func() {
			for p := range offsets[topic] {
				offsets[topic][p] = kgo.NewOffset().At(from[p])
			}
			joined()
		})
		return offsets, nil
	}
	member, err := l.connect(ctx, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.AdjustFetchOffsetsFn(start), kgo.FetchMaxWait(fetch.Wait))
	if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(joining, l.timeout)
	defer cancel()
	// A poll reports why the group cannot be joined.
	if err := member.PollFetches(limited).Err(); err != nil && joining.Err() == nil {
		member.Close()
		return nil, err
	}
	return member, nil
}
