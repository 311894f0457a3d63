package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

func (a *App) clusterElect(l *link) *cobra.Command {
	var topics []string
	var unclean, execute bool
	cmd := &cobra.Command{
		Use:   "elect",
		Short: "Let preferred replicas lead, or give offline partitions a leader",
		Long: `Let the first replica of each partition lead. With --unclean, give each partition without a
leader the replica with the longest log among those that run: acknowledged records that it lacks
are lost. The plan shows where each log ends, and what is lost. If each broker that runs has lost
its replica, as with a new disk, the partition begins empty.

The command shows its plan and changes nothing without --execute.`,
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla cluster elect --execute\nottla cluster elect --unclean --topic orders"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				plan, err := client.PlanElections(ctx, cl, topics, unclean)
				if err != nil {
					return err
				}
				if unclean {
					warnings, err := client.UncleanWarnings(ctx, cl, plan)
					if err != nil {
						return err
					}
					a.Warn(warnings)
				}
				a.noteEmpty(plan)
				if execute {
					client.Elect(ctx, cl, plan, unclean)
				} else if len(plan) > 0 {
					defer a.Notef("Nothing was changed. Add --execute to run this plan.")
				}
				return a.printElections(plan, unclean)
			})
		},
	}
	cmd.Flags().StringSliceVarP(&topics, "topic", "t", nil, "only these topics")
	cmd.Flags().BoolVar(&unclean, "unclean", false, "elect replicas that are not in sync, for partitions without a leader")
	cmd.Flags().BoolVar(&execute, "execute", false, "run the plan")
	return cmd
}

func (a *App) noteEmpty(plan []client.Election) {
	for _, e := range plan {
		if e.Empty {
			a.Notef("%s [%d] begins empty: broker %d has lost its replica. It stays offline while a log dir of that broker is offline.", e.Topic, e.Partition, e.Candidate)
		}
	}
}

func (a *App) printElections(plan []client.Election, unclean bool) error {
	broker := func(id int32) any {
		if id < 0 {
			return "none"
		}
		return id
	}
	columns := []string{"TOPIC", "#PARTITION", "#FROM", "#TO", "ELECTED"}
	if unclean {
		columns = append(columns, "LOG ENDS", "LOST")
	}
	failures, table := &items{app: a}, newTable(columns...)
	for _, e := range plan {
		failures.check(fmt.Sprintf("%s [%d]", e.Topic, e.Partition), e.Error)
		row := []any{e.Topic, e.Partition, broker(e.Leader), broker(e.Candidate), e.Elected, describeEnds(e.Replicas), describeLoss(e.Loss)}
		table.row(row[:len(columns)]...)
	}
	if err := a.Print(map[string]any{"partitions": plan}, func(w io.Writer) {
		if len(plan) == 0 {
			fmt.Fprintln(w, "No partition needs an election.")
			return
		}
		table.write(w)
	}); err != nil {
		return err
	}
	return failures.result()
}

func describeEnds(replicas []client.ReplicaEnd) string {
	var all []string
	for _, r := range replicas {
		switch {
		case r.End == nil:
			all = append(all, fmt.Sprintf("%d: unknown", r.Broker))
		case r.Gone:
			all = append(all, fmt.Sprintf("%d: gone", r.Broker))
		case r.Damaged > 0:
			all = append(all, fmt.Sprintf("%d: %d (was %d)", r.Broker, *r.End, *r.End+r.Damaged))
		default:
			all = append(all, fmt.Sprintf("%d: %d", r.Broker, *r.End))
		}
	}
	return strings.Join(all, ", ")
}

func describeLoss(l *client.ElectionLoss) string {
	switch {
	case l == nil:
		return "-"
	case l.From == nil:
		return "unknown"
	case l.Offsets == 0 && l.Unknown:
		return fmt.Sprintf("any records from offset %d on", *l.From)
	case l.Offsets == 0:
		return "nothing that a replica has"
	}
	lost := fmt.Sprintf("offsets %d to %d", *l.From, *l.From+l.Offsets-1)
	if l.Offsets == 1 {
		lost = fmt.Sprint("offset ", *l.From)
	}
	if l.Unknown {
		return "at least " + lost
	}
	return lost
}
