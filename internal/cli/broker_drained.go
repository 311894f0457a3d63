package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/placement"
)

func (a *App) brokerDrained(l *link) *cobra.Command {
	var ids []int32
	return &cobra.Command{
		Use:     "drained ID…",
		Short:   "Fail if one of these brokers still has a replica",
		Args:    brokerIDArgs(cobra.MinimumNArgs(1), &ids),
		Example: example("ottla broker drained 3 4"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				c, err := readPlacement(ctx, cl)
				if err != nil {
					return err
				}
				for _, id := range ids {
					if brokerHasReplicas(c, id) {
						return fmt.Errorf("broker %d still has replicas: run 'ottla broker drain %[1]d --execute', and let it finish", id)
					}
				}
				if err := client.RequireNoneHidden(ctx, cl, ids); err != nil {
					return err
				}
				a.noteAbsent(c, ids)
				return a.Print(map[string][]int32{"drained": ids}, func(w io.Writer) { fmt.Fprintln(w, "no replica is left") })
			})
		},
	}
}

// noteAbsent is no error, because a script may ask again after broker remove.
func (a *App) noteAbsent(c placement.Cluster, ids []int32) {
	for _, id := range ids {
		if !brokerIsOnline(c, id) && !brokerHasReplicas(c, id) {
			a.Notef("Broker %d is not running, and has no replicas. If you have not stopped or removed it, check the id.", id)
		}
	}
}

// refuseHidden fails if a broker is known to have replicas that readPlacement does not see.
func refuseHidden(ctx context.Context, cl *kgo.Client, ids []int32) error {
	hidden, err := client.DescribeHidden(ctx, cl)
	if err != nil {
		return err
	}
	return hidden.On(ids...)
}
