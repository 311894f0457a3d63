package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/timetext"
)

func (a *App) topicTrim(l *link) *cobra.Command {
	var before string
	var partitions []int32
	var execute bool
	cmd := &cobra.Command{
		Use:   "trim TOPIC…",
		Short: "Delete the oldest records of topics",
		Long: "Delete all records of topics before an offset or a time. Without --execute the command only shows what\n" +
			"would be deleted.\n\n" +
			"--before takes an offset N, -N (keep the last N), +N (delete the first N), end (delete all), or @TIME as\n" +
			"in `consume -o`.",
		Args:              usageArgs(cobra.MinimumNArgs(1)),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 0),
		Example: example(`
ottla topic trim orders --before @-7d
ottla topic trim orders --before end --execute
ottla topic trim orders -p 0 --before 4711 --execute`),
		RunE: func(cmd *cobra.Command, args []string) error {
			at, err := client.ParseBoundary(before, time.Now())
			if err != nil {
				return usagef("--before %w", err)
			}
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				plan, err := client.PlanTrim(ctx, cl, args, partitions, at.Position)
				if err != nil {
					return err
				}
				return a.trim(ctx, cl, plan, at.Time, execute)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&before, "before", "", "the first `offset` to keep (see above)")
	flags.Int32SliceVarP(&partitions, "partition", "p", nil, "only these partitions")
	flags.BoolVar(&execute, "execute", false, "delete the records; without it, only show what would be deleted")
	if err := cmd.MarkFlagRequired("before"); err != nil {
		panic(err) // the flag is defined above
	}
	return cmd
}

func (a *App) trim(ctx context.Context, cl *kgo.Client, plan []client.TrimmedPartition, at *timetext.Time, execute bool) error {
	a.NoteTime(at)
	a.Warn(client.Proposal{Trimmed: plan}.Warnings(ctx, cl))
	failures := &items{app: a}
	if execute {
		if err := client.Trim(ctx, cl, plan); err != nil {
			return err
		}
	}
	for _, t := range plan {
		failures.check(fmt.Sprintf("%s [%d]", t.Topic, t.Partition), t.Error)
	}
	result := struct {
		Partitions []client.TrimmedPartition `json:"partitions"`
		DryRun     bool                      `json:"dry_run"`
		Time       *timetext.Time            `json:"time,omitempty"`
	}{plan, !execute, at}
	err := a.Print(result, func(w io.Writer) {
		table := newTable("TOPIC", "#PARTITION", "#START", "#BEFORE", "#OFFSETS")
		for _, t := range plan {
			table.row(t.Topic, t.Partition, t.Start, t.Before, t.Records)
		}
		table.write(w)
		if !execute {
			fmt.Fprintln(w, "Nothing was deleted. Add --execute to run this plan.")
		}
	})
	if err != nil {
		return err
	}
	return failures.result()
}
