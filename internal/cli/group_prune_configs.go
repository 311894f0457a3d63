package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/pattern"
)

func (a *App) groupPruneConfigs(l *link) *cobra.Command {
	var execute bool
	cmd := &cobra.Command{
		Use:   "prune-configs PATTERN…",
		Short: "Delete the configs of groups that do not exist",
		Long: "The configs of a group outlive it, as in Kafka. This command deletes the configs of the groups that match a pattern\n" +
			"and do not exist. That includes groups whose first member has not started yet. Without --execute it only lists them.",
		Args: usageArgs(cobra.MatchAll(cobra.MinimumNArgs(1), func(_ *cobra.Command, patterns []string) error {
			for _, p := range patterns {
				if err := pattern.CheckName(p); err != nil {
					return err
				}
			}
			return nil
		})),
		Example: example(`ottla group prune-configs 'nightly-*' --execute`),
		RunE: func(cmd *cobra.Command, patterns []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return a.pruneGroupConfigs(ctx, cl, patterns, execute)
			})
		},
	}
	cmd.Flags().BoolVar(&execute, "execute", false, "delete the configs; without it, only list the groups")
	return cmd
}

func (a *App) pruneGroupConfigs(ctx context.Context, cl *kgo.Client, patterns []string, execute bool) error {
	names, err := client.UnusedGroupConfigs(ctx, cl, patterns)
	if err != nil {
		return err
	}
	groups := make([]client.AlteredResource, len(names))
	for i, name := range names {
		groups[i].Name = name
	}
	if execute && len(names) > 0 {
		if groups, err = client.DeleteGroupConfigs(ctx, cl, names); err != nil {
			return err
		}
	}
	failures := &items{app: a}
	for _, g := range groups {
		failures.check("group "+g.Name, g.Error)
	}
	result := struct {
		Groups []client.AlteredResource `json:"groups"`
		DryRun bool                     `json:"dry_run"`
	}{groups, !execute}
	if err := a.Print(result, func(w io.Writer) { printPruned(w, groups, execute) }); err != nil {
		return err
	}
	return failures.result()
}

func printPruned(w io.Writer, groups []client.AlteredResource, execute bool) {
	if len(groups) == 0 {
		fmt.Fprintln(w, "No group matches that has configs and does not exist.")
		return
	}
	table := newTable("GROUP", "DELETED")
	for _, g := range groups {
		table.row(g.Name, g.Altered)
	}
	table.write(w)
	if !execute {
		fmt.Fprintln(w, "Nothing was deleted. Add --execute to run this plan.")
	}
}
