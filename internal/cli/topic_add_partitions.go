package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

func (a *App) topicAddPartitions(l *link) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "add-partitions TOPIC N|+N",
		Short: "Add partitions to a topic",
		Long: "Increase the number of partitions of a topic to N, or by N with +N. It cannot be decreased. Existing\n" +
			"records are not moved, but new records of a key may go to another partition. The order of the records\n" +
			"of such a key is then not guaranteed.",
		Args:              usageArgs(cobra.ExactArgs(2)),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 1),
		Example: example(`
ottla topic add-partitions orders 12
ottla topic add-partitions orders +3 --dry-run`),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, more, err := client.ParsePartitionCount(args[1])
			if err != nil {
				return err
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return a.addPartitions(ctx, cl, args[0], n, more, dryRun)
			})
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only validate the change on the cluster")
	return cmd
}

func (a *App) addPartitions(ctx context.Context, cl *kgo.Client, topic string, n int, more, dryRun bool) error {
	a.Warn(client.GrowthWarnings(ctx, cl, topic, n, more))
	t, err := client.AddPartitions(ctx, cl, topic, n, more, dryRun)
	if err != nil {
		return err
	}
	failures := &items{app: a, names: client.TopicNames(ctx, cl)}
	failures.check("topic "+topic, t.Error)
	err = a.Print(t, func(w io.Writer) {
		switch {
		case t.Error != nil:
		case dryRun:
			fmt.Fprintf(w, "would give %s %d partitions instead of %d\n", topic, t.After, t.Before)
		default:
			fmt.Fprintf(w, "%s now has %d partitions instead of %d\n", topic, t.After, t.Before)
		}
	})
	if err != nil {
		return err
	}
	return failures.result()
}
