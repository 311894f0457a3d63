package cli

import (
	"context"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (a *App) txnHanging(l *link) *cobra.Command {
	return &cobra.Command{
		Use:   "hanging [TOPIC…]",
		Short: "Find open transactions that no coordinator will end",
		Long: `Find transactions that are open in a partition and that no coordinator will end. They stop
read_committed consumers and compaction. Ottla ends them itself within seconds, unless
ottla.transaction.hanging is "report". Then, and with Kafka, "ottla txn abort" ends them.

You need Describe on all transactional ids. A transaction whose id you cannot see is listed
as unknown, or with Kafka as hanging.`,
		Args:              usageArgs(cobra.ArbitraryArgs),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 0),
		Example:           example("ottla txn hanging orders"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				open, err := client.ListHangingTxns(ctx, cl, args)
				if err != nil {
					return err
				}
				return a.printTxns(open, func(w io.Writer) { writeOpenTxns(w, open) })
			})
		},
	}
}

func writeOpenTxns(w io.Writer, open []client.OpenTxn) {
	table := newTable("TOPIC", "#PARTITION", "#FIRST-OFFSET", "#PRODUCER", "#EPOCH", "TRANSACTIONAL-ID", "CLIENT", "STARTED", "LAST-WRITE", "HANGING")
	for _, t := range open {
		table.row(t.Topic, t.Partition, t.FirstOffset, t.ProducerID, t.ProducerEpoch, t.ID, t.Client, display.UnixMilli(t.StartMs), display.UnixMilli(t.LastWriteMs), t.HangingText())
	}
	table.writeEscaped(w)
}
