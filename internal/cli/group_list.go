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

func (a *App) groupList(l *link) *cobra.Command {
	var states, types []string
	cmd := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List groups",
		Long: `List groups. Those that have a diagnosis are named again on standard error. In JSON, they have
the field diagnosis_codes.`,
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
	troubles, complete := client.GroupTroubles(ctx, cl)
	for i, g := range groups {
		groups[i].Diagnoses = troubles[g.Name]
	}
	result := struct {
		Groups []client.ListedGroup `json:"groups"`
	}{groups}
	err = a.Print(result, func(w io.Writer) {
		table := newTable("NAME", "TYPE", "STATE", "PROTOCOL", "#COORDINATOR")
		for _, g := range groups {
			table.row(g.Name, g.Type, g.State, g.ProtocolType, g.Coordinator)
		}
		table.write(w)
	})
	if err != nil {
		return err
	}
	a.explain("groups", 1, func(w io.Writer) { writeTroubles(w, groups) })
	if !complete {
		a.Notef("note: A broker has not told which of its groups are in trouble.")
	}
	return nil
}

func writeTroubles(w io.Writer, groups []client.ListedGroup) {
	table := newTable("NAME", "DIAGNOSES")
	for _, g := range groups {
		if len(g.Diagnoses) > 0 {
			table.row(g.Name, strings.Join(g.Diagnoses, ","))
		}
	}
	if len(table.rows) > 0 {
		fmt.Fprintln(w, "\ngroups in trouble ('ottla group lag GROUP' says why)")
		table.writeEscaped(w)
	}
}
