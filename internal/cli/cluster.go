package cli

import "github.com/spf13/cobra"

// cluster is the parent of the commands about the cluster as a whole.
func (a *App) cluster() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "cluster",
		Short:   "Describe the cluster and move its partitions",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    needCommand,
		Example: example("ottla cluster info"),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.clusterInfo(l), a.clusterHealth(l), a.clusterElect(l), a.clusterLogDirs(l), a.clusterCerts(), a.clusterBalance(l), a.clusterReassign(l), a.clusterUpgrade(l))
	return cmd
}
