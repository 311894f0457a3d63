package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/cli/bench"
	"ottla/internal/client"
)

// benchTxnFlags are the flags of bench txn.
type benchTxnFlags struct {
	span       spanFlags
	load       bench.Transactions
	producers  int
	raw, quiet bool
}

func (a *App) benchTxn(l *link) *cobra.Command {
	f := &benchTxnFlags{}
	cmd := &cobra.Command{
		Use:   "txn TOPIC",
		Short: "Measure transactions",
		Long: `Each producer commits one transaction after the other. The records of a transaction go to
the partitions in turn. The report counts a transaction as one request. Its latency is the
time from its first record until the commit is answered. With --rate it begins when the
transaction is due. A second row has the commit alone, from the last acknowledgement on.`,
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla bench txn load --producers 50 --partitions 10 --records-per-txn 10"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if load := &f.load; f.producers < 1 || load.Partitions < 1 || load.Records < 1 || load.RecordBytes < 0 || load.RecordBytes > client.MaxBatchBytes {
				return usagef("--producers, --partitions and --records-per-txn must be at least 1, and --record-bytes from 0 to %d", client.MaxBatchBytes)
			}
			f.load.Topic = args[0]
			return a.runBenchTxn(cmd.Context(), l, f)
		},
	}
	flags := cmd.Flags()
	f.span.add(flags, 10*time.Second)
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "no progress on standard error")
	flags.BoolVar(&f.raw, "raw", false, "send the requests without a client; needs the protocol of Kafka 4.0")
	flags.IntVar(&f.producers, "producers", 1, "producers, each with a transactional id of its own")
	flags.Int32VarP(&f.load.Partitions, "partitions", "p", 1, "partitions to write to; the topic is created if it does not exist")
	flags.IntVar(&f.load.Records, "records-per-txn", 1, "records in each transaction")
	flags.Var(byteSize(&f.load.RecordBytes, 100), "record-bytes", "size of each value")
	flags.Float64Var(&f.load.Rate, "rate", 0, "transactions per second of all producers; 0: no limit")
	return cmd
}

func (a *App) runBenchTxn(ctx context.Context, l *link, f *benchTxnFlags) (err error) {
	defer l.explainWaits(ctx, client.Needs{Topics: []string{f.load.Topic}, Writes: true, AcksAll: true, TransactionalID: "ottla-bench-" + f.load.Topic + "-0"})()
	if f.load.Span, err = f.span.span(); err != nil {
		return err
	}
	clients := make([]*kgo.Client, f.producers)
	for i := range clients {
		clients[i], err = l.connect(ctx, kgo.TransactionalID(fmt.Sprintf("ottla-bench-%s-%d", f.load.Topic, i)),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		if err != nil {
			return err
		}
		defer clients[i].Close()
		if _, _, err := clients[i].ProducerID(ctx); err != nil {
			return err
		}
	}
	topic, err := a.benchTopic(ctx, l, clients[0], f.load.Topic, f.load.Partitions)
	if err != nil {
		return err
	}
	producers := make([]bench.Producer, len(clients))
	for i, cl := range clients {
		if !f.raw {
			producers[i] = bench.ClientProducer{Client: cl}
		} else if producers[i], err = rawProducer(ctx, cl, topic); err != nil {
			return err
		}
	}
	result, err := f.load.Run(ctx, producers, a.progress(f.quiet))
	if err != nil {
		return err
	}
	return a.printBench(result, "transaction")
}

// rawProducer takes over the transactional id of a client.
func rawProducer(ctx context.Context, cl *kgo.Client, topic *benchTopic) (p *bench.RawProducer, err error) {
	p = &bench.RawProducer{ID: cl.OptValue(kgo.TransactionalID).(string), Brokers: topic.brokers}
	found := kadm.NewClient(cl).FindTxnCoordinators(ctx, p.ID)[p.ID]
	p.Coordinator = net.JoinHostPort(found.Host, strconv.Itoa(int(found.Port)))
	p.ProducerID, p.Epoch, err = cl.ProducerID(ctx)
	return p, cmp.Or(found.Err, err)
}
