package cli

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/datadir"
	"ottla/internal/words"
)

func quorumRecover(app *cli.App) *cobra.Command {
	f, execute := &serveFlags{}, false
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Make a new quorum from a stopped node, after most voters are lost",
		Long: `Make a stopped node the only voter of a new quorum, with the metadata that it has.
Use it only when most voters are lost for good. The node may have been a voter or a
broker. Give it the configuration with which it will start, as to 'ottla serve'.
If the node's metadata is damaged, the command uses the part before the damage.

Without --execute the command shows what may be lost and changes nothing. Stop all
nodes, run it on each, and execute it on one: the one with the highest epoch, and then
the highest offset. It keeps a copy of the old metadata. Old voters are refused afterwards.`,
		Args:    cli.UsageArgs(cobra.NoArgs),
		Example: "  ottla quorum recover -c server.properties\n  ottla quorum recover -c server.properties --execute",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := f.load(app.Streams)
			if err != nil {
				return err
			}
			env := broker.OS(slog.New(slog.DiscardHandler))
			r, err := broker.Recover(cmd.Context(), cfg, env, false)
			if err != nil {
				return err
			}
			app.Warn(recoveryWarnings(r))
			if execute && len(r.Obstacles) == 0 {
				r, err = broker.Recover(cmd.Context(), cfg, env, true)
			}
			if err != nil {
				return err
			}
			if err := app.Print(r, func(w io.Writer) { writeRecovery(w, r) }); err != nil || len(r.Obstacles) == 0 {
				return err
			}
			return cli.ErrItems
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&execute, "execute", false, "make the new quorum")
	return cmd
}

func writeRecovery(w io.Writer, r *datadir.Recovery) {
	fmt.Fprintf(w, "Node %d of cluster %s has the metadata up to epoch %d, offset %d.\n", r.NodeID, r.ClusterID, r.Epoch, r.Offset)
	if len(r.LostVoters) > 0 {
		fmt.Fprintf(w, "It becomes the only voter, without the voters %v.\n", r.LostVoters)
	}
	fmt.Fprintf(w, "Partitions that it has in sync: %d. In sync on other brokers: %d.\n", r.Led, r.Elsewhere)
	if r.Compared > 0 {
		fmt.Fprintf(w, "That may be outdated, and the ends of the logs are unknown while their nodes are stopped. So the\n")
		fmt.Fprintf(w, "partitions with several replicas, %d in all, wait until their brokers run. The longest log then leads.\n", r.Compared)
	}
	fmt.Fprintf(w, "\nWhat may be lost:\n")
	fmt.Fprintf(w, "  - If the cluster went on without this node after %s: all later changes of\n", r.LastChange.Format(time.RFC3339))
	fmt.Fprintf(w, "    topics, configs, users and ACLs, and the records that no returning broker has.\n")
	if r.Damage != "" {
		fmt.Fprintf(w, "  - The metadata after offset %d, because %s.\n    Prefer a node whose metadata is intact.\n", r.Offset, r.Damage)
	}
	if len(r.Behind) > 0 {
		fmt.Fprintf(w, "  - The last records of partitions without a surviving replica in sync: %s.\n", someOf(r.Behind))
		fmt.Fprintf(w, "    They stay offline until 'ottla cluster elect --unclean'.\n")
	}
	if len(r.Absent) > 0 {
		fmt.Fprintf(w, "  - All records of partitions that only lost voters had: %s.\n", someOf(r.Absent))
	}
	switch {
	case len(r.Obstacles) > 0:
		fmt.Fprintf(w, "\nNothing was changed, because\n  - %s\n", strings.Join(r.Obstacles, "\n  - "))
	case r.Copy == "":
		fmt.Fprintf(w, "\nNothing was changed. Add --execute to recover.\n")
	default:
		fmt.Fprintf(w, "\nRecovered. The old metadata is in %s.\n", r.Copy)
		fmt.Fprintf(w, "Start this node, then every node that still has its disk, then new voters. If partitions stay\n")
		fmt.Fprintf(w, "without a leader, 'ottla cluster elect --unclean' shows the end of each log, and what an election\n")
		fmt.Fprintf(w, "loses. A partition takes acks=all and shows its newest records once it has min.insync.replicas again.\n")
	}
}

func someOf(names []string) string {
	const shown = 10
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return words.List(names, shown) + " (--format json has all)"
}
