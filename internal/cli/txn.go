package cli

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

// txn is the parent of the commands about transactions.
func (a *App) txn() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "txn",
		Short: "List, describe and abort transactions, find hanging ones",
		Args:  usageArgs(cobra.NoArgs),
		RunE:  needCommand,
		Example: example(`
ottla txn list --state Ongoing
ottla txn hanging`),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.txnList(l), a.txnDescribe(l), a.txnHanging(l), a.txnAbort(l))
	return cmd
}

func (a *App) txnList(l *link) *cobra.Command {
	var states []string
	var producers []int64
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List transactional ids",
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla txn list --state Ongoing,PrepareCommit"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				all, err := client.ListTxns(ctx, cl, producers, states)
				if err != nil {
					return err
				}
				table := newTable("TRANSACTIONAL-ID", "STATE", "#PRODUCER", "#COORDINATOR")
				for _, t := range all {
					table.row(t.ID, t.State, t.ProducerID, t.Coordinator)
				}
				return a.printTxns(all, table.write)
			})
		},
	}
	cmd.Flags().StringSliceVar(&states, "state", nil, "only ids in these `states`, such as Ongoing")
	cmd.Flags().Int64SliceVar(&producers, "producer-id", nil, "only ids with these producer `ids`")
	a.mustComplete(cmd, "state", completeWords("Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"))
	return cmd
}

func (a *App) printTxns(all any, text func(io.Writer)) error {
	return a.Print(map[string]any{"transactions": all}, text)
}

func (a *App) txnDescribe(l *link) *cobra.Command {
	return &cobra.Command{
		Use:     "describe TRANSACTIONAL-ID…",
		Short:   "Show state, producer and partitions of transactional ids",
		Long:    "Show the state, the producer and the partitions of transactional ids." + diagnosisHelp,
		Args:    usageArgs(cobra.MinimumNArgs(1)),
		Example: example("ottla txn describe billing-1"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return a.describeTxns(ctx, cl, args)
			})
		},
	}
}

func (a *App) describeTxns(ctx context.Context, cl *kgo.Client, ids []string) error {
	all, err := client.DescribeTxns(ctx, cl, ids)
	if err != nil {
		return err
	}
	client.DiagnoseTxns(ctx, cl, all)
	failures := &items{app: a}
	table := newTable("TRANSACTIONAL-ID", "STATE", "#PRODUCER", "#EPOCH", "#COORDINATOR", "#TIMEOUT", "STARTED", "PARTITIONS")
	for _, d := range all {
		failures.check("transactional id "+d.ID, d.Error)
		if d.Error == nil {
			timeout := time.Duration(d.TimeoutMs) * time.Millisecond
			table.row(d.ID, d.State, d.ProducerID, d.ProducerEpoch, d.Coordinator, timeout, display.UnixMilli(d.StartMs), display.Partitions(d.Partitions))
		}
	}
	if err := a.printTxns(all, table.write); err != nil {
		return err
	}
	for _, d := range all {
		a.explain("transactional id "+d.ID, len(all), func(w io.Writer) { writeDiagnosed(w, d.Diagnosed, d.Error) })
	}
	return failures.result()
}
