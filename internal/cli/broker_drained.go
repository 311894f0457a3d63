package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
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
				return a.Print(map[string][]int32{"drained": ids}, func(w io.Writer) { fmt.Fprintln(w, "no replica is left") })
			})
		},
	}
}
