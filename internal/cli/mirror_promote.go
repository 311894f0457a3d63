package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/client/sites"
	"ottla/internal/mirror/advice"
	mirror "ottla/internal/mirror/link"
)

const (
	// promotionWait is above the session timeout of Java's consumers.
	promotionWait    = time.Minute
	activeGroupsHelp = "promote although groups still read in the source; they will read those records again here"
	localOffsetsHelp = "promote although groups have read the mirror; they keep the offsets that they have committed there"
)

func (a *App) mirrorPromote(l *link) *cobra.Command {
	c := &mirror.Command{Action: mirror.Promote}
	cmd := a.promotion(l, c, &cobra.Command{
		Use:   "promote NAME",
		Short: "Make mirrored topics writable, without losing a record",
		Long: `Make mirrored topics writable, without losing a record. First stop their producers and
consumers in the source. The command acts only when the mirror has copied every record, and
then copies the groups' offsets a last time.

Without --execute, the command only shows what is in the way. If the command is interrupted,
you can run it again.`,
		Example: example("ottla mirror promote old\nottla mirror promote old --topic orders,payments --execute"),
	})
	cmd.Flags().BoolVar(&c.ActiveGroups, "active-groups", false, activeGroupsHelp)
	cmd.Flags().BoolVar(&c.LocalOffsets, "local-offsets", false, localOffsetsHelp)
	cmd.Flags().BoolVar(&c.LaggingOutputs, "lagging-outputs", false, "with --topic, promote although the other topics may lack what the groups have written")
	return cmd
}

func (a *App) mirrorFailover(l *link) *cobra.Command {
	c := &mirror.Command{Action: mirror.Failover}
	cmd := a.promotion(l, c, &cobra.Command{
		Use:   "failover NAME",
		Short: "Make mirrored topics writable without the source, and say what may be missing",
		Long: `Make mirrored topics writable after you have lost the source. Records that the mirror had
not copied stay missing, and open transactions are aborted. Without --execute, the command
only shows what may be missing. If the command is interrupted, you can run it again.

With --consistent, all topics and groups return to the newest moment that the mirror had
copied completely, so that applications with transactions continue exactly once. The command
saves the later records in new topics. This needs a mirror that was created with --consistent.`,
		Example: example("ottla mirror failover standby\nottla mirror failover standby --consistent --execute"),
	})
	cmd.Flags().BoolVar(&c.Consistent, "consistent", false, "return to the newest consistent cut, and save the later records in new topics")
	cmd.MarkFlagsMutuallyExclusive("consistent", "topic")
	return cmd
}

func (a *App) promotion(l *link, c *mirror.Command, cmd *cobra.Command) *cobra.Command {
	var execute bool
	var wait time.Duration
	cmd.Args, cmd.RunE = checkTopicFlag, func(cmd *cobra.Command, args []string) error {
		c.Name, c.DryRun = args[0], !execute
		return l.withAdvice(cmd.Context(), c.Name, func(cl *kgo.Client) error {
			_, _ = sites.RefreshMirrors(cmd.Context(), cl, c.Name, time.Second) // for the notices; the command names any error
			var p *sites.Promotion
			var err error
			if c.Consistent {
				f := &sites.ConsistentFailover{Name: c.Name, Client: cl, Connect: l.connect, DryRun: c.DryRun, Wait: wait, Timeout: l.timeout}
				a.Warn(f.Warnings(cmd.Context()))
				p, err = f.Run(cmd.Context())
			} else {
				a.Warn(sites.MirrorWarnings(cmd.Context(), cl, *c))
				p, err = sites.Promote(cmd.Context(), cl, *c, wait, a.noteWait(wait))
			}
			if err != nil {
				return err
			}
			return a.printResult(p, p.Result, func(w io.Writer) {
				fmt.Fprintln(w, outcome(p.Result, "Clients can write "+client.CountOf(len(p.Promoted), "promoted topic")+".", "The command would promote "+extent(p.Result)+"."))
				if p.CutAt != nil {
					fmt.Fprintf(w, "The topics and groups are as the source had them at %s.\n", display.Time(p.CutAt))
				}
				writeCuts(w, p.Promoted)
				writeSaved(w, "These topics contain records from after the cut. Those records move to new topics:", p.Saved)
			}, l)
		})
	}
	topicFlag(cmd, &c.Topics)
	cmd.Flags().BoolVar(&execute, "execute", false, "promote; without it, only show what would happen")
	cmd.Flags().Var(Duration(&wait, promotionWait), "wait", "with --execute, how long to wait for obstacles to pass and for the topics to become writable")
	return cmd
}

// noteWait returns a function that shows obstacles at once, because the operator may have to remove them.
func (a *App) noteWait(wait time.Duration) func(obstacles []string) {
	return func(obstacles []string) {
		a.Notef("Waiting up to %s (--wait) until these obstacles pass or you remove them:", wait)
		for _, obstacle := range obstacles {
			a.Notef("  - %s", printable(obstacle))
		}
	}
}

// writeCuts lists the partitions that are known to lack something.
func writeCuts(w io.Writer, topics []mirror.Topic) {
	table, rows := newTable("TOPIC", "#PARTITION", "#CUT-AT", "#MISSING", "ABORTED TRANSACTIONS"), 0
	for _, t := range topics {
		for partition, cut := range t.Cuts {
			var aborted []string
			for _, open := range cut.Aborted {
				aborted = append(aborted, fmt.Sprintf("producer %d from offset %d", open.ProducerID, open.FirstOffset))
			}
			if cut.Missing > 0 || len(aborted) > 0 {
				table.row(t.Name, partition, cut.Offset, cut.Missing, strings.Join(aborted, "; "))
				rows++
			}
		}
	}
	if rows > 0 {
		fmt.Fprintln(w)
		table.write(w)
	}
}

func (a *App) mirrorReverse(l *link) *cobra.Command {
	r := &sites.Reversal{}
	var from *link
	var execute bool
	cmd := &cobra.Command{
		Use:   "reverse NAME --from HOST",
		Short: "Swap the direction of a mirror, so that the old source becomes the standby",
		Long: `Swap the direction of a mirror. For example, if site B mirrors site A, then afterwards
clients write to site B, and site A mirrors site B. Both sites must run Ottla.

-b names the old source (site A), which becomes read-only. --from names the cluster that has
the mirror now (site B), and needs a login that may alter that cluster.

The command promotes the topics that are still mirrored. If the old source has records that
the other site lacks, as after a failover, the command moves those records to new topics.
If the command is interrupted, you can run it again.`,
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla mirror reverse standby -b site-a:9092 --from site-b:9092 --execute"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Name, r.DryRun, r.Timeout, r.ConnectOld, from.timeout = args[0], !execute, l.timeout, l.connect, l.timeout
			var err error
			if r.From, r.Login, err = from.source(); err != nil {
				return err
			}
			return l.withMirrors(cmd.Context(), r.Name, func(old *kgo.Client) error {
				return from.withMirrors(cmd.Context(), r.Name, func(other *kgo.Client) error {
					r.Old, r.New, r.ConnectNew = old, other, from.connect
					return a.withNextStep(cmd.Context(), a.reverseMirror(cmd.Context(), r, l, from), r.Name, advice.Reverse, from, l)
				})
			})
		},
	}
	from = a.sourceFlags(cmd.Flags())
	cmd.Flags().Lookup("from").Usage = "`host:port`,… of the cluster that has the mirror now and becomes the source, as the brokers reach it"
	cmd.Flags().StringSliceVar(&r.Exclude, "exclude", nil, "leave out topics of these `names`")
	cmd.Flags().BoolVar(&r.ActiveGroups, "active-groups", false, activeGroupsHelp)
	cmd.Flags().BoolVar(&r.ActiveClients, "active-clients", false, "make this cluster read-only although the clients still use it")
	cmd.Flags().BoolVar(&r.LocalOffsets, "local-offsets", false, localOffsetsHelp)
	cmd.Flags().BoolVar(&execute, "execute", false, "reverse; without it, only show what would happen")
	cmd.Flags().Var(Duration(&r.Wait, promotionWait), "wait", "with --execute, how long to wait for each obstacle to pass")
	return cmd
}

func (a *App) reverseMirror(ctx context.Context, r *sites.Reversal, l, from *link) error {
	warnings, err := r.Warnings(ctx)
	if err != nil {
		return err
	}
	a.Warn(warnings)
	r.OnWait = a.noteWait(r.Wait)
	result, err := r.Run(ctx)
	if err != nil {
		return err
	}
	return a.printResult(result, result.Result, func(w io.Writer) { writeReversed(w, result, r.From[0]) }, l, from)
}

func writeReversed(w io.Writer, r *sites.Reversed, source string) {
	fmt.Fprintln(w, outcome(r.Result, "This cluster is now the standby of "+source+". Clients must write to "+source+".",
		"This cluster would become the standby of "+source+", and "+client.CountOf(len(r.Topics), "topic")+" would be read-only here."))
	writeSaved(w, "These topics contain records that only this cluster has. Those records move to new topics:", r.Saved)
}

func writeSaved(w io.Writer, heading string, saved []*sites.SavedTopic) {
	if len(saved) == 0 {
		return
	}
	fmt.Fprintln(w, "\n"+heading)
	table := newTable("TOPIC", "#OFFSETS-BEYOND", "#RECORDS-SAVED", "SAVED-AS")
	for _, s := range saved {
		table.row(s.Topic, s.Offsets, s.Records, s.As)
	}
	table.write(w)
}
