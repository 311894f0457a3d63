package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/xsync"
)

// quorum is the parent of the commands about the voters of the metadata log.
func (a *App) quorum() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "quorum",
		Short:   "Describe and change the controllers that vote on the metadata",
		Args:    usageArgs(cobra.NoArgs),
		RunE:    needCommand,
		Example: example("ottla quorum describe"),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.quorumDescribe(l), a.quorumAdd(l), a.quorumRemove(l), a.quorumUnregister(l))
	return cmd
}

func (a *App) quorumDescribe(l *link) *cobra.Command {
	return &cobra.Command{
		Use:     "describe",
		Short:   "Show leader, voters and observers, and how far each is behind",
		Args:    usageArgs(cobra.NoArgs),
		Example: example("ottla quorum describe"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return l.do(cmd, a.printQuorum) },
	}
}

func (a *App) quorumAdd(l *link) *cobra.Command {
	var listeners []string
	cmd := &cobra.Command{
		Use:   "add NODE",
		Short: "Make a running controller a voter",
		Long: `Make a running controller a voter. The command waits up to --timeout until the node
is an observer that has caught up. It succeeds if the node has joined by itself.
Its directory id and its listeners are looked up. Apache Kafka does not tell the
listeners of an observer: give them with --listener.`,
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla quorum add 4"),
		RunE: a.changeQuorum(l, func(ctx context.Context, cl *kgo.Client, q *client.Quorum, id int32) error {
			voter, r := client.NewestReplica(q.Voters, id), client.NewestReplica(q.Observers, id)
			switch {
			case voter != nil && r != nil && r.DirectoryID != voter.DirectoryID && r.LastFetch > voter.LastFetch:
				return notYet{fmt.Errorf("the old disk of node %d is still a voter. Wait until the node replaces it, or run 'ottla quorum remove %[1]d'", id)}
			case voter != nil:
				if ago, heard := q.SinceFetch(*voter); !heard || ago > quietWait {
					return notYet{fmt.Errorf("node %d is a voter already, but it does not run", id)}
				}
				a.Notef("Node %d is a voter already.", id)
				return nil
			case r == nil:
				return notYet{fmt.Errorf("node %d is not an observer of the quorum. Start it, and check that it reaches the controllers", id)}
			}
			if len(listeners) > 0 {
				r.Listeners = listeners
			}
			return client.AddVoter(ctx, cl, r, l.timeout)
		}),
	}
	cmd.Flags().StringSliceVar(&listeners, "listener", nil, "controller listener of the node, as `NAME://host:port`")
	return cmd
}

func (a *App) quorumRemove(l *link) *cobra.Command {
	return &cobra.Command{
		Use:     "remove NODE",
		Short:   "Make a voter an observer",
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla quorum remove 3"),
		RunE: a.changeQuorum(l, func(ctx context.Context, cl *kgo.Client, q *client.Quorum, id int32) error {
			r := client.NewestReplica(q.Voters, id)
			if o := client.NewestReplica(q.Observers, id); r == nil && o != nil && len(o.Listeners) > 0 {
				a.Notef("Node %d is an observer already.", id) // it may have removed its old disk itself
				return nil
			}
			if r == nil {
				return fmt.Errorf("node %d is not a voter", id)
			}
			err := client.RemoveVoter(ctx, cl, r)
			if hasCode(err, kerr.VoterNotFound) && len(q.Voters) > 1 {
				return nil // the node was quicker
			}
			return err
		}),
	}
}

func (a *App) quorumUnregister(l *link) *cobra.Command {
	return &cobra.Command{
		Use:   "unregister NODE",
		Short: "Forget a controller that is removed and stopped",
		Long: `Forget a controller that is removed and stopped. Until then no feature can be raised beyond the
levels of its release. A controller that still runs registers again. It needs metadata.version 4.4-IV2.`,
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla quorum unregister 3"),
		RunE: a.changeQuorum(l, func(ctx context.Context, cl *kgo.Client, q *client.Quorum, id int32) error {
			if client.NewestReplica(q.Voters, id) != nil {
				return fmt.Errorf("node %d is a voter: run 'ottla quorum remove %[1]d' and stop it first", id)
			}
			return client.UnregisterController(ctx, cl, id)
		}),
	}
}

// changeQuorum returns a command that changes one node and prints the new quorum.
func (a *App) changeQuorum(l *link, change func(context.Context, *kgo.Client, *client.Quorum, int32) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		id, err := strconv.ParseInt(args[0], 10, 32)
		if err != nil {
			return usagef("%q is no node id", args[0])
		}
		return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
			if err := a.retryQuorum(ctx, func() error {
				q, err := client.DescribeQuorum(ctx, cl)
				if err != nil {
					return err
				}
				return change(ctx, cl, q, int32(id))
			}); err != nil {
				return err
			}
			return a.printQuorum(ctx, cl)
		})
	}
}

// notYet is a state of the quorum that may pass by itself.
type notYet struct{ error }

// retryQuorum repeats a change while the node catches up or changes the voters itself.
func (a *App) retryQuorum(ctx context.Context, try func() error) error {
	notes := waitNotes{app: a}
	var reason error
	for again := true; again; again = xsync.Sleep(ctx, healthPause) {
		err := try()
		if err != nil && ctx.Err() != nil && reason != nil {
			break
		}
		if !errors.As(err, new(notYet)) && !hasCode(err, kerr.DuplicateVoter, kerr.RequestTimedOut, kerr.NotLeaderForPartition, kerr.NotController) {
			return err
		}
		reason = err
		notes.say("waiting: ", reason.Error())
	}
	return fmt.Errorf("gave up: %w", reason)
}

func (a *App) printQuorum(ctx context.Context, cl *kgo.Client) error {
	q, err := client.DescribeQuorum(ctx, cl)
	if err != nil {
		return err
	}
	return a.Print(q, func(w io.Writer) { writeQuorum(w, q) })
}

func writeQuorum(w io.Writer, q *client.Quorum) {
	fmt.Fprintf(w, "leader %d, epoch %d, high watermark %d\n\n", q.Leader, q.LeaderEpoch, q.HighWatermark)
	table := newTable("#NODE", "ROLE", "#OFFSET", "#LAG", "LAST-HEARD", "DIRECTORY", "LISTENERS")
	row := func(r client.QuorumReplica, role string) {
		heard := "never"
		if ago, ok := q.SinceFetch(r); ok {
			heard = ago.String() + " ago"
		}
		table.row(r.ID, role, r.Offset, r.Lag, heard, r.DirectoryID, strings.Join(r.Listeners, ","))
	}
	for _, r := range q.Voters {
		if r.ID == q.Leader {
			row(r, "leader")
		} else {
			row(r, "follower")
		}
	}
	for _, r := range q.Observers {
		row(r, "observer")
	}
	table.write(w)
}
