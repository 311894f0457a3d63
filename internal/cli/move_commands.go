package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/placement"
)

// The commands that move partitions differ only in how they plan. move.go shows
// and runs a plan, move_progress.go follows it, move_throttle.go limits its speed.

const planGrammar = `

The command shows its plan and changes nothing. With --execute it runs the plan and shows
the progress. An interrupt leaves the moves running: see ottla cluster reassign.`

func (a *App) clusterBalance(l *link) *cobra.Command {
	m := &mover{link: l}
	var topics []string
	var byBytes bool
	cmd := &cobra.Command{
		Use:   "balance",
		Short: "Even out replicas and leaders over the brokers and racks",
		Long: `Move a few replicas, so that each partition is spread over the racks, and each
broker stores and leads about the same number of partitions. With --bytes, the command
makes the disks equally full instead, as automatic balancing does.` + planGrammar,
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla cluster balance\nottla cluster balance --execute --throttle 50M"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return m.run(cmd, func(c placement.Cluster) ([]placement.Move, error) {
				if len(topics) > 0 {
					c.Partitions = slices.DeleteFunc(slices.Clone(c.Partitions), func(p placement.Partition) bool { return !slices.Contains(topics, p.Topic) })
				}
				if err := requireTopics(c, topics); err != nil {
					return nil, err
				}
				if byBytes {
					return m.planByBytes(cmd.Context(), c)
				}
				return m.balance(cmd.Context(), c)
			})
		},
	}
	cmd.Flags().StringSliceVarP(&topics, "topic", "t", nil, "count and move only these topics")
	cmd.Flags().BoolVar(&byBytes, "bytes", false, "even out how full the disks are; overfill no disk, and do not move topics with ottla.balance.enable=false")
	return m.flags(cmd)
}

// planByBytes plans as the controller does.
func (m *mover) planByBytes(ctx context.Context, c placement.Cluster) (moves []placement.Move, err error) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	if c, err = client.MeasureLoad(ctx, m.client, c); err != nil {
		return nil, err
	}
	for _, b := range c.Brokers {
		if b.Room < 0 {
			m.app.Notef("Broker %d gets nothing: its disk is fuller than ottla.balance.disk.max.percent.", b.ID)
		}
	}
	for _, step := range c.Even() {
		moves = append(moves, step.Move)
	}
	return moves, nil
}

func (a *App) topicAlter(l *link) *cobra.Command {
	m := &mover{link: l}
	var replicas int
	cmd := &cobra.Command{
		Use:               "alter TOPIC… --replication-factor N",
		Short:             "Change the replication factor of topics",
		Long:              "Add or remove replicas of each partition. Preferred leaders stay." + planGrammar,
		Args:              usageArgs(cobra.MinimumNArgs(1)),
		ValidArgsFunction: a.completeTopics(func() *link { return l }, 0),
		Example:           example("ottla topic alter orders --replication-factor 3 --execute"),
		RunE: func(cmd *cobra.Command, topics []string) error {
			if replicas < 1 {
				return usagef("--replication-factor must be at least 1")
			}
			return m.run(cmd, func(c placement.Cluster) ([]placement.Move, error) {
				if err := requireTopics(c, topics); err != nil {
					return nil, err
				}
				return m.withinRoom(cmd.Context(), c, func(c placement.Cluster) ([]placement.Move, error) { return c.Resize(replicas, topics...) })
			})
		},
	}
	cmd.Flags().IntVarP(&replicas, "replication-factor", "r", 0, "replicas of each partition")
	return m.flags(cmd)
}

func requireTopics(c placement.Cluster, topics []string) error {
	for _, topic := range topics {
		if !slices.ContainsFunc(c.Partitions, func(p placement.Partition) bool { return p.Topic == topic }) {
			return fmt.Errorf("topic %s does not exist", topic)
		}
	}
	return nil
}

func brokerIsOnline(c placement.Cluster, id int32) bool {
	return slices.ContainsFunc(c.Brokers, func(b placement.Broker) bool { return b.ID == id })
}

func brokerHasReplicas(c placement.Cluster, id int32) bool {
	return slices.ContainsFunc(c.Partitions, func(p placement.Partition) bool { return slices.Contains(p.Replicas, id) })
}

// brokerIDArgs checks the arguments and parses them into ids.
func brokerIDArgs(count cobra.PositionalArgs, ids *[]int32) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		for _, text := range args {
			id, err := strconv.ParseUint(text, 10, 31)
			if err != nil {
				return usagef("%q is not the id of a broker", text)
			}
			*ids = append(*ids, int32(id))
		}
		return usage(count(cmd, args))
	}
}

// broker is the parent of the commands that grow and shrink a cluster.
func (a *App) broker() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "broker",
		Short:   "Move partitions to new brokers and away from old ones",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    needCommand,
		Example: example("ottla broker add 4 --execute\nottla broker drain 2 --execute"),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.brokerAdd(l), a.brokerDrain(l), a.brokerDrained(l), a.brokerRemove(l))
	return cmd
}

func (a *App) brokerAdd(l *link) *cobra.Command {
	m := &mover{link: l}
	return m.flags(&cobra.Command{
		Use:     "add ID…",
		Short:   "Give new brokers their share of the partitions",
		Long:    "Move replicas to brokers that have joined the cluster, and to no others. A drained broker\nis no longer cordoned." + planGrammar,
		Args:    brokerIDArgs(cobra.MinimumNArgs(1), &m.added),
		Example: example("ottla broker add 4 5 --execute --throttle 50M"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return m.run(cmd, func(c placement.Cluster) ([]placement.Move, error) {
				for _, id := range m.added {
					if !brokerIsOnline(c, id) {
						return nil, fmt.Errorf("broker %d is not online: start it first", id)
					}
				}
				return m.balance(cmd.Context(), c)
			})
		},
	})
}

func (a *App) brokerDrain(l *link) *cobra.Command {
	m := &mover{link: l}
	return m.flags(&cobra.Command{
		Use:   "drain ID…",
		Short: "Move all replicas away from brokers",
		Long: `Move all replicas away from brokers, even from a broker that is down for good. If a broker
still runs, the command also cordons it, so that new topics put no partitions there.` + planGrammar,
		Args:    brokerIDArgs(cobra.MinimumNArgs(1), &m.drained),
		Example: example("ottla broker drain 2 --execute"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return m.run(cmd, func(c placement.Cluster) ([]placement.Move, error) {
				if err := refuseHidden(cmd.Context(), m.client, m.drained); err != nil {
					return nil, err
				}
				a.noteAbsent(c, m.drained)
				return m.withinRoom(cmd.Context(), c, func(c placement.Cluster) ([]placement.Move, error) { return c.Drain(m.drained...) })
			})
		},
	})
}

func (a *App) brokerRemove(l *link) *cobra.Command {
	var ids []int32
	return &cobra.Command{
		Use:     "remove ID",
		Short:   "Unregister a broker that is drained and stopped",
		Args:    brokerIDArgs(cobra.ExactArgs(1), &ids),
		Example: example("ottla broker remove 2"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				if err := refuseHidden(ctx, cl, ids); err != nil {
					return err
				}
				switch c, err := readPlacement(ctx, cl); {
				case err != nil:
					return err
				case brokerHasReplicas(c, ids[0]):
					return fmt.Errorf("broker %d has replicas: drain it first", ids[0])
				case brokerIsOnline(c, ids[0]):
					return fmt.Errorf("broker %d is online: stop it first", ids[0])
				}
				response, err := (&kmsg.UnregisterBrokerRequest{BrokerID: ids[0]}).RequestWith(ctx, cl)
				if err == nil {
					err = kerr.ErrorForCode(response.ErrorCode)
				}
				if err != nil {
					return err
				}
				return a.Print(map[string]int32{"removed": ids[0]}, func(w io.Writer) { fmt.Fprintf(w, "removed broker %d\n", ids[0]) })
			})
		},
	}
}

func (a *App) clusterReassign(l *link) *cobra.Command {
	m := &mover{link: l}
	var file string
	var wait, cancel bool
	cmd := &cobra.Command{
		Use:   "reassign [TOPIC:PARTITION=BROKER,…]…",
		Short: "List, follow and cancel moves of partitions, or move them by hand",
		Long: "Without arguments, list the partitions that are moving; --throttle changes their speed.\n" +
			"--wait and --cancel end with the removal of the throttles of topics and of running brokers.\n" +
			"Rates that are set for the whole cluster stay.\n\n" +
			"Arguments or --file give partitions new replicas, the preferred leader first. The file has the format of\n" +
			"kafka-reassign-partitions, or is a plan that was printed with --format json." + planGrammar,
		Args: cobra.ArbitraryArgs,
		Example: example(`
ottla cluster reassign
ottla cluster reassign orders:0=2,3,4 --execute
ottla cluster reassign --throttle 200M --wait
ottla cluster reassign --cancel`),
		RunE: func(cmd *cobra.Command, args []string) error {
			planned := file != "" || len(args) > 0
			switch {
			case wait && cancel || planned && (wait || cancel):
				return usagef("new replicas, --wait and --cancel exclude each other")
			case !planned && m.execute:
				return usagef("--execute needs new replicas or --file")
			case !planned:
				return m.connected(cmd, func(ctx context.Context) error { return m.manageOngoing(ctx, wait, cancel) })
			}
			wanted, err := a.readReassignment(file, args)
			if err != nil {
				return usage(err)
			}
			return m.run(cmd, func(c placement.Cluster) ([]placement.Move, error) { return movesTo(c, wanted) })
		},
	}
	cmd.Flags().StringVar(&file, "file", "", "JSON `file` with the new replicas")
	cmd.Flags().BoolVar(&wait, "wait", false, "show the progress until no partition is moving")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "give all moving partitions their old replicas back")
	return m.flags(cmd)
}

func (a *App) readReassignment(file string, args []string) (wanted []placement.Partition, err error) {
	if file != "" {
		if wanted, err = parseFile(a.Streams, file, parseReassignment); err != nil {
			return nil, err
		}
	}
	for _, arg := range args {
		name, brokers, _ := strings.Cut(arg, "=")
		topic, number, _ := strings.Cut(name, ":")
		index, badIndex := strconv.ParseUint(number, 10, 31)
		replicas, badReplicas := parseReplicas(brokers)
		if badIndex != nil || badReplicas != nil {
			return nil, fmt.Errorf("%q is not of the form orders:0=1,2,3", arg)
		}
		wanted = append(wanted, placement.Partition{Topic: topic, Index: int32(index), Replicas: slices.Concat(replicas...)})
	}
	return wanted, nil
}

// movesTo lists the wanted partitions that differ from the cluster's.
func movesTo(c placement.Cluster, wanted []placement.Partition) (moves []placement.Move, err error) {
	current := replicasByPartition(c)
	for _, p := range wanted {
		m := placement.Move{Partition: p, From: current[partitionOf(p)]}
		delete(current, partitionOf(p))
		switch distinct := len(slices.Compact(slices.Sorted(slices.Values(p.Replicas)))); {
		case m.From == nil:
			return nil, fmt.Errorf("%s [%d] does not exist or is given twice", p.Topic, p.Index)
		case distinct == 0 || distinct < len(p.Replicas) || slices.ContainsFunc(m.Added(), func(id int32) bool { return !brokerIsOnline(c, id) }):
			return nil, fmt.Errorf("%s [%d] needs distinct brokers, and new ones must be online", p.Topic, p.Index)
		case !slices.Equal(m.From, m.Replicas):
			moves = append(moves, m)
		}
	}
	return moves, nil
}
