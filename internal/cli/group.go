package cli

import (
	"github.com/spf13/cobra"
)

// group is the parent of the commands about groups of all types.
func (a *App) group() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "group",
		Short: "List, describe and delete groups, show their lag, reset their offsets, redrive their dead letters",
		Args:  usageArgs(cobra.NoArgs),
		RunE:  needCommand,
		Example: example(`
ottla group list
ottla group lag billing
ottla group reset-offsets billing --topic orders --to-datetime 2026-01-31T12:00:00Z`),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.groupList(l), a.groupDescribe(l), a.groupLag(l), a.groupConfig(l), a.groupResetOffsets(l), a.groupDelete(l), a.groupDeleteOffsets(l), a.groupRedrive(l))
	cmd.AddCommand(a.groupPruneConfigs(l))
	return cmd
}
