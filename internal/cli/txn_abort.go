package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

func (a *App) txnAbort(l *link) *cobra.Command {
	var at client.OpenTxn
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "abort {TRANSACTIONAL-ID | --topic TOPIC --partition N --first-offset OFFSET}",
		Short: "Abort an ongoing or a hanging transaction",
		Long: `With a transactional id, abort its ongoing transaction in all partitions and fence its producer.

With the place that "ottla txn hanging" shows, abort a hanging transaction in that partition. A
transaction that a coordinator knows is refused: its other partitions could still commit.`,
		Args: usageArgs(cobra.MaximumNArgs(1)),
		Example: example(`
ottla txn abort billing-1
ottla txn abort --topic orders --partition 3 --first-offset 1200`),
		RunE: func(cmd *cobra.Command, args []string) error {
			if (len(args) == 1) == (at.Topic != "") || at.Topic != "" && (at.Partition < 0 || at.FirstOffset < 0) {
				return usagef("give a transactional id, or --topic, --partition and --first-offset")
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				if len(args) == 1 {
					return a.abortOngoing(ctx, cl, args[0], dryRun)
				}
				return a.abortHanging(ctx, cl, at, dryRun)
			})
		},
	}
	cmd.Flags().StringVarP(&at.Topic, "topic", "t", "", "topic of a hanging transaction")
	cmd.Flags().Int32VarP(&at.Partition, "partition", "p", -1, "its partition")
	cmd.Flags().Int64Var(&at.FirstOffset, "first-offset", -1, "its first offset in the partition")
	dryRunFlag(cmd, &dryRun)
	return cmd
}

func (a *App) abortOngoing(ctx context.Context, cl *kgo.Client, id string, dryRun bool) error {
	warnings, err := client.AbortWarnings(ctx, cl, id)
	if err != nil {
		return err
	}
	a.Warn(warnings)
	if dryRun {
		return a.printDryRun()
	}
	if err := client.AbortTxn(ctx, cl, id); err != nil {
		return err
	}
	return a.Print(map[string]any{"fenced": id}, func(w io.Writer) {
		fmt.Fprintf(w, "fenced the producer of %s; what it had not committed is aborted\n", id)
	})
}

func (a *App) abortHanging(ctx context.Context, cl *kgo.Client, at client.OpenTxn, dryRun bool) error {
	in := client.Partition{Topic: at.Topic, Number: at.Partition}
	warnings, err := client.AbortHangingWarnings(ctx, cl, in, at.FirstOffset)
	if err != nil {
		return err
	}
	a.Warn(warnings)
	if dryRun {
		return a.printDryRun()
	}
	t, err := client.AbortHangingTxn(ctx, cl, in, at.FirstOffset)
	if err != nil {
		return err
	}
	return a.Print(map[string]any{"aborted": t}, func(w io.Writer) {
		fmt.Fprintf(w, "aborted the transaction of producer %d in %s-%d\n", t.ProducerID, t.Topic, t.Partition)
	})
}
