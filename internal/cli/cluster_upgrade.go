package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/metadata"
)

func (a *App) clusterUpgrade(l *link) *cobra.Command {
	var execute bool
	cmd := &cobra.Command{
		Use:   "upgrade [FEATURE…]",
		Short: "Raise the levels of features, such as metadata.version",
		Long: `Raise the named features, or all but kraft.version, to the highest levels that the nodes support.
Run it after all nodes have the new release. A higher metadata.version cannot be undone:
a program that lacks that level, such as an earlier Apache Kafka, can then neither join nor open the folders.

The command shows its plan and changes nothing without --execute.`,
		Args:    cobra.ArbitraryArgs,
		Example: example("ottla cluster upgrade\nottla cluster upgrade metadata.version --execute"),
		RunE: func(cmd *cobra.Command, names []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				plan, err := client.PlanUpgrades(ctx, cl, names)
				if err == nil && len(plan) > 0 {
					err = client.UpgradeFeatures(ctx, cl, plan, !execute)
				}
				if err != nil {
					return err
				}
				if len(plan) > 0 && !execute {
					defer a.Notef("Nothing was changed. Add --execute to run this plan; a higher metadata.version cannot be undone.")
				}
				return a.Print(map[string]any{"features": plan, "executed": execute}, func(w io.Writer) { writeUpgrades(w, plan) })
			})
		},
	}
	cmd.Flags().BoolVar(&execute, "execute", false, "run the plan")
	return cmd
}

func writeUpgrades(w io.Writer, plan []client.Upgrade) {
	if len(plan) == 0 {
		fmt.Fprintln(w, "No feature has a higher level.")
		return
	}
	table := newTable("FEATURE", "FROM", "TO")
	for _, u := range plan {
		if u.Feature == metadata.FeatureMetadataVersion {
			table.row(u.Feature, metadata.LevelName(u.From), metadata.LevelName(u.To))
		} else {
			table.row(u.Feature, u.From, u.To)
		}
	}
	table.write(w)
}
