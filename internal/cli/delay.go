package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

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
		Short: "Show and start the delivery of delayed records",
		Args:  usageArgs(cobra.NoArgs),
		RunE:  needCommand,
		Example: example(`
ottla topic create jobs.later -c ottla.delay.target=jobs
ottla delay describe jobs.later`),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.delayDescribe(l), a.delayStart(l))
	return cmd
}

func (a *App) delayDescribe(l *link) *cobra.Command {
	return &cobra.Command{
		Use:               "describe [TOPIC…]",
		Short:             "Show the pending records, lateness and obstacles of delay topics",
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
			pending, next, late, state := display.Delay(p.Delay)
			table.row(t.Name, t.DelayTarget(), p.Partition, pending, next, late, state)
		}
	}
	table.write(w)
}

func (a *App) delayStart(l *link) *cobra.Command {
	var from string
	var execute bool
	cmd := &cobra.Command{
		Use:   "start TOPIC --from TIME",
		Short: "End the pause of a delay topic",
		Long: "End the pause of a delay topic. Without --execute the command only shows what it would do.\n\n" +
			"--from start delivers all pending records. A restored topic may have records that were delivered after its\n" +
			"restore point: with --from TIME, those that were due before TIME are deleted and not delivered.\n" +
			"TIME is as in `consume -o @TIME`.",
		Args:              usageArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 1),
		Example: example(`
ottla delay start jobs.later --from start --execute
ottla delay start jobs.later --from 2026-06-01T12:00:00Z`),
		RunE: func(cmd *cobra.Command, args []string) error {
			skipBefore, err := parseDelayStart(from, time.Now())
			if err != nil {
				return err
			}
			options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
			return l.doWith(cmd, options, func(ctx context.Context, cl *kgo.Client) error {
				return a.startDelays(ctx, cl, args[0], skipBefore, execute)
			})
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "deliver the records that are due from this `time` on; start: all")
	cmd.Flags().BoolVar(&execute, "execute", false, "start; without it, only show what would happen")
	if err := cmd.MarkFlagRequired("from"); err != nil {
		panic(err) // the flag is defined above
	}
	return cmd
}

// parseDelayStart returns nil for start.
func parseDelayStart(from string, now time.Time) (*time.Time, error) {
	if from == "start" {
		return nil, nil
	}
	at, err := client.ParsePosition("@"+strings.TrimPrefix(from, "@"), now)
	if err != nil || at.N > now.UnixMilli() {
		return nil, usagef("--from %q is neither start nor a time in the past, such as -1h or 2026-06-01T12:00:00Z", from)
	}
	return new(time.UnixMilli(at.N).UTC()), nil
}

func (a *App) startDelays(ctx context.Context, cl *kgo.Client, name string, skipBefore *time.Time, execute bool) error {
	all, err := client.DescribeDelays(ctx, cl, []string{name})
	if err != nil {
		return err
	}
	t, failures := &all[0], &items{app: a, names: client.TopicNames(ctx, cl)}
	if failures.check("topic "+name, t.Error); t.Error != nil {
		return failures.result()
	}
	if !strings.EqualFold(strings.TrimSpace(t.Configs[config.DelayPaused]), "true") {
		return fmt.Errorf("%s is not paused: see 'ottla delay describe %s'", name, name)
	}
	if execute && skipBefore != nil {
		if err := client.SkipDelayed(ctx, cl, t, skipBefore.UnixMilli()); err != nil {
			return fmt.Errorf("%s stays paused, because the records are not skipped; that needs the rights to write to it and its target, and to delete its records: %w", name, err)
		}
	}
	if execute {
		if err := client.StartDelays(ctx, cl, name); err != nil {
			return err
		}
	}
	result := struct {
		Topic      *client.Topic `json:"topic"`
		SkipBefore *time.Time    `json:"skip_before"`
		DryRun     bool          `json:"dry_run"`
	}{t, skipBefore, !execute}
	return a.Print(result, func(w io.Writer) { writeDelayStart(w, t, skipBefore, execute) })
}

func writeDelayStart(w io.Writer, t *client.Topic, skipBefore *time.Time, executed bool) {
	if !executed {
		writeDelays(w, *t)
	}
	if skipBefore != nil {
		fmt.Fprintf(w, "Pending records that were due before %s are deleted and not delivered.\n", display.Time(skipBefore))
	}
	if executed {
		fmt.Fprintf(w, "%s delivers to %s.\n", t.Name, t.DelayTarget())
	} else {
		fmt.Fprintf(w, "The pending records go to %s, overdue ones at once. Nothing was changed: --execute does it.\n", t.DelayTarget())
	}
}
