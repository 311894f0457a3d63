package cli

import (
	"context"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

func (a *App) groupList(l *link) *cobra.Command {
	var states, types []string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List groups",
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla group list --state Stable,Empty --type consumer"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return a.listGroups(ctx, cl, states, types)
			})
		},
	}
	cmd.Flags().StringSliceVar(&states, "state", nil, "only groups in these `states`, such as Stable, Empty, PreparingRebalance")
	cmd.Flags().StringSliceVar(&types, "type", nil, "only groups of these `types`: classic, consumer, share, streams")
	a.mustComplete(cmd, "state", completeWords("Stable", "Empty", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "Dead"))
	a.mustComplete(cmd, "type", completeWords(client.ClassicGroup, client.ConsumerGroup, client.ShareGroup, client.StreamsGroup))
	return cmd
}

func (a *App) listGroups(ctx context.Context, cl *kgo.Client, states, types []string) error {
	groups, err := client.ListGroups(ctx, cl, states, types)
	if err != nil {
		return err
	}
	result := struct {
		Groups []client.ListedGroup `json:"groups"`
	}{groups}
	return a.Print(result, func(w io.Writer) {
		table := newTable("NAME", "TYPE", "STATE", "PROTOCOL", "#COORDINATOR")
		for _, g := range groups {
			table.row(g.Name, g.Type, g.State, g.ProtocolType, g.Coordinator)
		}
		table.write(w)
	})
}
