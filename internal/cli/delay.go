package cli

import (
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/config"
)

// delay is the parent of the commands about delay topics.
func (a *App) delay() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delay",
		Short: "Show, start and skip the delivery of delayed records",
		Args:  usageArgs(cobra.NoArgs),
		RunE:  needCommand,
		Example: example(`
ottla topic create jobs.later -c ottla.delay.target=jobs
ottla delay describe jobs.later`),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.delayDescribe(l), a.delayStart(l), a.delaySkip(l))
	return cmd
}

func (a *App) delayDescribe(l *link) *cobra.Command {
	return &cobra.Command{
		Use:               "describe [TOPIC…]",
		Short:             "Show the pending records, lateness and obstacles of delay topics",
		Long:              "Show the pending records, lateness and obstacles of delay topics. The exit code is 1 if an obstacle has lasted.",
		Args:              usageArgs(cobra.ArbitraryArgs),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 0),
		Example:           example("ottla delay describe\nottla delay describe jobs.later"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error { return a.describeDelays(ctx, cl, args) })
		},
	}
}

func (a *App) describeDelays(ctx context.Context, cl *kgo.Client, names []string) error {
	all, err := client.DescribeDelays(ctx, cl, names)
	if err != nil {
		return err
	}
	failures := &items{app: a, names: client.TopicNames(ctx, cl)}
	for _, t := range all {
		failures.check("topic "+t.Name, t.Error)
		if slices.ContainsFunc(t.Partitions, func(p client.PartitionDetail) bool { return p.Delay != nil && p.Delay.Blocked }) {
			failures.failed++
		}
	}
	if len(all) == 0 {
		a.Notef("No topic has %s.", config.DelayTarget)
	}
	if err := a.Print(map[string]any{"topics": all}, func(w io.Writer) { writeDelays(w, all...) }); err != nil {
		return err
	}
	return failures.result()
}

func writeDelays(w io.Writer, topics ...client.Topic) {
	table := newTable("TOPIC", "TARGET", "#PARTITION", "#PENDING", "NEXT-DUE", "#LATE", "STATE")
	for _, t := range topics {
		for _, p := range t.Partitions {
			pending, next, late, state := display.Delay(p.Delay, t.Mirrored())
			table.row(t.Name, t.DelayTarget(), p.Partition, pending, next, late, state)
		}
	}
	table.write(w)
}
