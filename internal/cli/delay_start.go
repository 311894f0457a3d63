package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/delaystart"
)

func (a *App) delayStart(l *link) *cobra.Command {
	var o delaystart.Options
	var execute bool
	cmd := &cobra.Command{
		Use:   "start TOPIC",
		Short: "End the pause of a delay topic",
		Long: `End the pause of a delay topic. Without --execute, the command only shows what it would do.

In a restored delay topic, some pending records may have been delivered after the restore
point. The command skips a record if the target already contains it, if the original topic or
another restored copy delivers it, or if it would replace a newer value in a compacted target.

After a mirror's failover, the target may lack records that the source had already delivered.
The command delivers those records again.

The command stops if it cannot check a record, for example because you may not read the
original topic.`,
		Args:              usageArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 1),
		Example: example(`
ottla delay start jobs.later --execute
ottla delay start jobs.again`),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withDelayTopic(cmd.Context(), l, args[0], func(ctx context.Context, cl *kgo.Client, t *client.Topic) error {
				if t.Mirrored() {
					return fmt.Errorf("%s is mirrored, and its source delivers the records: promote it first; see 'ottla mirror status'", t.Name)
				}
				if !t.DelaysPaused() {
					return fmt.Errorf("%s is not paused: see 'ottla delay describe %s'", t.Name, t.Name)
				}
				o.Timeout = l.timeout
				delivered, err := delaystart.FindDelivered(ctx, cl, t, o)
				if err != nil {
					return fmt.Errorf("it is not known which records were delivered: %w", err)
				}
				return a.startDelays(ctx, cl, t, delivered, o, execute)
			})
		},
	}
	cmd.Flags().StringVar(&o.RestoredFrom, "restored-from", "", "the `topic` of which this one is a copy under another name, if a release before 0.5.0 restored it")
	cmd.Flags().BoolVar(&o.AllowRepeats, "allow-repeats", false, "also deliver the records that cannot be checked, and those that a topic with another target delivers")
	cmd.Flags().BoolVar(&execute, "execute", false, "start; without it, only show what would happen")
	return cmd
}

// withDelayTopic limits only the description by the timeout, because run may read whole topics.
func (a *App) withDelayTopic(ctx context.Context, l *link, name string, run func(context.Context, *kgo.Client, *client.Topic) error) error {
	const maxDeliveryBytes = 4 << 20
	cl, err := l.connect(ctx, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(max(l.timeout, time.Second)),
		kgo.ProducerBatchMaxBytes(maxDeliveryBytes))
	if err != nil {
		return err
	}
	defer cl.Close()
	describing, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	all, err := client.DescribeDelays(describing, cl, []string{name})
	if err != nil {
		return err
	}
	failures := &items{app: a, names: client.TopicNames(describing, cl)}
	failures.check("topic "+name, all[0].Error)
	if all[0].Error != nil {
		return failures.result()
	}
	return run(ctx, cl, &all[0])
}

func (a *App) startDelays(ctx context.Context, cl *kgo.Client, t *client.Topic, delivered *delaystart.Delivered, o delaystart.Options, execute bool) error {
	a.Warn(delivered.Warnings)
	if delivered.Unproven > 0 {
		a.Notef("ottla: %s could be matched only by offset and content. A deleted topic of the same name may have delivered equal records.", client.CountOf(delivered.Unproven, "skipped record"))
	}
	if len(delivered.Doubts) > 0 && !o.AllowRepeats {
		const remedy = "remove the cause, give up the records with 'ottla delay skip', or deliver them with --allow-repeats"
		if execute {
			return fmt.Errorf("%s stays paused: %s; %s", t.Name, delivered.Doubts[0].Message, remedy)
		}
		a.Notef("--execute will stop: %s.", remedy)
	}
	if execute {
		if err := delivered.DeliverLost(ctx, cl, t, o); err != nil {
			return err
		}
		if err := client.SkipDelayed(ctx, cl, t, delivered.Offsets); err != nil {
			return err
		}
		if err := client.StartDelays(ctx, cl, t.Name); err != nil {
			return err
		}
	}
	result := struct {
		Topic     *client.Topic `json:"topic"`
		Delivered int64         `json:"delivered_before"`
		Lost      int64         `json:"delivered_again"`
		DryRun    bool          `json:"dry_run"`
	}{t, client.CountOffsets(delivered.Offsets), client.CountOffsets(delivered.Lost), !execute}
	return a.Print(result, func(w io.Writer) {
		if !execute {
			writeDelays(w, *t)
		}
		fmt.Fprintf(w, "Pending records that are skipped: %d.\n", result.Delivered)
		if result.Delivered > 0 {
			fmt.Fprintf(w, "%s has already received them or newer values, or another topic delivers them.\n", t.DelayTarget())
		}
		if result.Lost > 0 {
			fmt.Fprintf(w, "Records that are delivered again: %d. The source had delivered them, but %s lacks them here.\n", result.Lost, t.DelayTarget())
		}
		if execute {
			fmt.Fprintf(w, "%s delivers to %s.\n", t.Name, t.DelayTarget())
		} else {
			fmt.Fprintln(w, "All other pending records would be delivered when due, or at once if overdue. Nothing was changed. Add --execute to run this plan.")
		}
	})
}

func (a *App) delaySkip(l *link) *cobra.Command {
	var partition int32
	var offset int64
	var execute bool
	cmd := &cobra.Command{
		Use:               "skip TOPIC -p PARTITION --offset OFFSET",
		Short:             "Give up one pending record, such as one that the target refuses",
		Args:              usageArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 1),
		Example:           example("ottla delay skip jobs.later -p 0 --offset 4711 --execute"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withDelayTopic(cmd.Context(), l, args[0], func(ctx context.Context, cl *kgo.Client, t *client.Topic) error {
				return a.skipDelayed(ctx, cl, t, partition, offset, execute)
			})
		},
	}
	cmd.Flags().Int32VarP(&partition, "partition", "p", 0, "the record's `partition`")
	cmd.Flags().Int64Var(&offset, "offset", 0, "its `offset` in the delay topic")
	cmd.Flags().BoolVar(&execute, "execute", false, "skip it; without it, only show what would happen")
	if err := cmp.Or(cmd.MarkFlagRequired("partition"), cmd.MarkFlagRequired("offset")); err != nil {
		panic(err) // the flags are defined above
	}
	return cmd
}

func (a *App) skipDelayed(ctx context.Context, cl *kgo.Client, t *client.Topic, partition int32, offset int64, execute bool) error {
	if partition < 0 || int(partition) >= len(t.Partitions) || offset < max(0, t.Partitions[partition].StartOffset) || offset >= t.Partitions[partition].EndOffset {
		return fmt.Errorf("%s has no offset %d in partition %d: see 'ottla topic describe %s'", t.Name, offset, partition, t.Name)
	}
	a.Warn(t.SkipWarnings(partition))
	text := "would never be delivered. Nothing was changed. Add --execute to skip it"
	if execute {
		if err := client.SkipDelayed(ctx, cl, t, map[int32][]int64{partition: {offset}}); err != nil {
			return err
		}
		text = "is skipped"
	}
	return a.Print(map[string]any{"topic": t.Name, "partition": partition, "offset": offset, "dry_run": !execute}, func(w io.Writer) {
		fmt.Fprintf(w, "If it is pending, the record at offset %d of %s [%d] %s.\n", offset, t.Name, partition, text)
	})
}
