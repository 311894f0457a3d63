package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client/display"
	"ottla/internal/client/sites"
	"ottla/internal/mirror/advice"
	mirror "ottla/internal/mirror/link"
)

const (
	// promotionWait is above the session timeout of Java's consumers.
	promotionWait    = time.Minute
	activeGroupsHelp = "go on while groups have members in the source; what they read from now on is repeated"
	localOffsetsHelp = "go on although groups have read the mirror; they keep the offsets that they have committed there"
)

func (a *App) mirrorPromote(l *link) *cobra.Command {
	c := &mirror.Command{Action: mirror.Promote}
	cmd := a.promotion(l, c, &cobra.Command{
		Use:   "promote NAME",
		Short: "Make mirrored topics writable, without losing a record",
		Long: "Make mirrored topics writable, without losing a record. Stop their producers and consumers in the source first.\n" +
			"The command acts only when the topics end where the source's do, and copies the groups' offsets a last time.\n" +
			"Without --execute it shows the obstacles. It can be repeated.",
		Example: example("ottla mirror promote old\nottla mirror promote old --topic orders,payments --execute"),
	})
	cmd.Flags().BoolVar(&c.ActiveGroups, "active-groups", false, activeGroupsHelp)
	cmd.Flags().BoolVar(&c.LocalOffsets, "local-offsets", false, localOffsetsHelp)
	cmd.Flags().BoolVar(&c.LaggingOutputs, "lagging-outputs", false, "with --topic, go on although the other topics may lack what the groups have written")
	return cmd
}

func (a *App) mirrorFailover(l *link) *cobra.Command {
	c := &mirror.Command{Action: mirror.Failover}
	cmd := a.promotion(l, c, &cobra.Command{
		Use:   "failover NAME",
		Short: "Make mirrored topics writable without the source, and say what may be missing",
		Long: "Make mirrored topics writable without the source. Records that were not copied stay missing, and open transactions\n" +
			"are aborted. Without --execute the command shows what may be missing. It can be repeated.\n\n" +
			"With --consistent the topics and groups go back to the newest moment of which all has arrived, so that applications with\n" +
			"transactions go on exactly once. The records after it are saved in new topics. The mirror must have been created with --consistent.",
		Example: example("ottla mirror failover standby\nottla mirror failover standby --consistent --execute"),
	})
	cmd.Flags().BoolVar(&c.Consistent, "consistent", false, "open the newest consistent cut, and save the records beyond it")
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
				p, err = sites.Promote(cmd.Context(), cl, *c, wait)
			}
			if err != nil {
				return err
			}
			return a.printResult(p, p.Result, func(w io.Writer) {
				fmt.Fprintln(w, outcome(p.Result, "Clients can write "+counted(len(p.Promoted), "promoted topic")+".", "It would promote "+extent(p.Result)+"."))
				if p.CutAt != nil {
					fmt.Fprintf(w, "The topics and groups are as the source had them at %s.\n", display.Time(p.CutAt))
				}
				writeCuts(w, p.Promoted)
				writeSaved(w, "These topics have later records. Those are saved, and cut off:", p.Saved)
			})
		})
	}
	topicFlag(cmd, &c.Topics)
	cmd.Flags().BoolVar(&execute, "execute", false, "promote; without it, only show what would happen")
	cmd.Flags().Var(Duration(&wait, promotionWait), "wait", "with --execute, how long to wait for obstacles to pass and for the topics to open")
	return cmd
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
		Short: "Make the source of a mirror the mirror of the other side",
		Long: "Make the source of a mirror the mirror of the other side. Run it on the old source; --from names the cluster that has\n" +
			"the mirror, with a login that may alter it. Both must be Ottla.\n\n" +
			"Topics that are still mirrored are promoted. If the old source has records of a topic that the other side lacks, as after\n" +
			"a failover, they are saved in a new topic, and cut off. The command can be repeated.",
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
					return a.withNextStep(cmd.Context(), a.reverseMirror(cmd.Context(), r), r.Name, advice.Reverse, from, l)
				})
			})
		},
	}
	from = a.sourceFlags(cmd.Flags())
	cmd.Flags().StringSliceVar(&r.Exclude, "exclude", nil, "leave out topics of these `names`")
	cmd.Flags().BoolVar(&r.ActiveGroups, "active-groups", false, activeGroupsHelp)
	cmd.Flags().BoolVar(&r.ActiveClients, "active-clients", false, "after a failover, make this cluster read-only although the clients still use it")
	cmd.Flags().BoolVar(&r.LocalOffsets, "local-offsets", false, localOffsetsHelp)
	cmd.Flags().BoolVar(&execute, "execute", false, "reverse; without it, only show what would happen")
	cmd.Flags().Var(Duration(&r.Wait, promotionWait), "wait", "with --execute, how long to wait for each obstacle to pass")
	return cmd
}

func (a *App) reverseMirror(ctx context.Context, r *sites.Reversal) error {
	warnings, err := r.Warnings(ctx)
	if err != nil {
		return err
	}
	a.Warn(warnings)
	result, err := r.Run(ctx)
	if err != nil {
		return err
	}
	return a.printResult(result, result.Result, func(w io.Writer) { writeReversed(w, result) })
}

func writeReversed(w io.Writer, r *sites.Reversed) {
	fmt.Fprintln(w, outcome(r.Result, "This cluster now follows the other side. Clients write there.",
		"This cluster would follow the other side, and take no more records for "+counted(len(r.Topics), "topic")+"."))
	writeSaved(w, "Only this cluster has records of these topics. Those are saved, and cut off:", r.Saved)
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
