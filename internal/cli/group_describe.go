package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

func (a *App) groupDescribe(l *link) *cobra.Command {
	return &cobra.Command{
		Use:   "describe GROUP…",
		Short: "Show the state, the members and their partitions of groups",
		Long: `Show the state of groups, their members, and the partitions that each member reads.
For a streams group, the command shows the tasks. For a share group, it also shows which
member is working on which records, and how often those records have been delivered.` + diagnosisHelp,
		Args:              usageArgs(cobra.MinimumNArgs(1)),
		ValidArgsFunction: a.completeGroups(l, 0),
		Example:           example("ottla group describe billing"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return a.describeGroups(ctx, cl, args)
			})
		},
	}
}

func (a *App) describeGroups(ctx context.Context, cl *kgo.Client, names []string) error {
	groups, err := client.DescribeGroups(ctx, cl, names)
	if err != nil {
		return err
	}
	failures, diagnoser := &items{app: a, names: client.GroupNames(ctx, cl)}, client.Diagnoser{Client: cl}
	for i, g := range groups {
		failures.check("group "+g.Name, g.Error)
		if g.Error != nil || g.Type != client.ShareGroup {
			continue
		}
		if groups[i].InFlight, groups[i].KeyOrders, err = diagnoser.InFlight(ctx, g.Name); err != nil {
			a.Notef("ottla: group %s: some records in flight are not shown: %s", g.Name, client.NewProblem(err, ""))
		}
	}
	diagnoser.Groups(ctx, groups)
	result := struct {
		Groups []client.Group `json:"groups"`
	}{groups}
	err = a.Print(result, func(w io.Writer) {
		for _, g := range groups {
			if g.Error == nil {
				writeGroup(w, g)
				writeInFlight(w, g)
				writeKeyOrders(w, g)
			}
		}
	})
	if err != nil {
		return err
	}
	for _, g := range groups {
		a.explain("group "+g.Name, len(groups), func(w io.Writer) { writeDiagnosed(w, g.Diagnosed, g.Error) })
	}
	return failures.result()
}

func writeGroup(w io.Writer, g client.Group) {
	writeGroupHead(w, g)
	if len(g.Members) == 0 {
		fmt.Fprintln(w, "  no members")
		return
	}
	if g.Type == client.StreamsGroup {
		writeTasks(w, g)
		return
	}
	if g.Type != client.ConsumerGroup {
		table := newTable("MEMBER", "INSTANCE", "CLIENT", "HOST", "PARTITIONS")
		for _, m := range g.Members {
			table.row(m.ID, deref(m.InstanceID), m.ClientID, m.Host, client.FormatPartitions(m.Assignment))
		}
		table.writeEscaped(w)
		return
	}
	table := newTable("MEMBER", "INSTANCE", "CLIENT", "HOST", "#EPOCH", "PARTITIONS", "TARGET")
	for _, m := range g.Members {
		target := "" // shown only if it differs
		if client.FormatPartitions(m.Target) != client.FormatPartitions(m.Assignment) {
			target = client.FormatPartitions(m.Target)
		}
		table.row(m.ID, deref(m.InstanceID), m.ClientID, m.Host, *m.Epoch, client.FormatPartitions(m.Assignment), target)
	}
	table.writeEscaped(w)
}

// writeGroupHead prints a group's header line.
func writeGroupHead(w io.Writer, g client.Group) {
	fmt.Fprintf(w, "%s  %s  %s", g.Name, g.Type, g.State)
	if g.Assignor != "" {
		fmt.Fprintf(w, "  assignor %s", g.Assignor)
	}
	fmt.Fprintf(w, "  coordinator %d", g.Coordinator)
	if g.Epoch != nil {
		fmt.Fprintf(w, "  epoch %d", *g.Epoch)
	}
	fmt.Fprintln(w)
}
