package cli

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
)

func (a *App) groupLag(l *link) *cobra.Command {
	return &cobra.Command{
		Use:   "lag GROUP…",
		Short: "Show the lag of groups in records and in seconds",
		Long: `Show how far groups are behind in each partition. LAG is the number of offsets between the
committed offset and the end of the partition. AGE is the age of the oldest unread record,
by its timestamp. Both are unknown until the group commits an offset in the partition.

For a share group, COMMITTED is the offset of the first unfinished record, and LAG counts
only the unfinished records.

LAG does not count records that retention or a trim has deleted. In JSON, this figure is
called retained_lag. The field lag includes the deleted records, as Kafka's tools do.` + diagnosisHelp,
		Args:              usageArgs(cobra.MinimumNArgs(1)),
		ValidArgsFunction: a.completeGroups(l, 0),
		Example:           example("ottla group lag billing --format json"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				lags, err := client.Lags(ctx, cl, args)
				if err != nil {
					return err
				}
				client.Diagnoser{Client: cl}.Lags(ctx, lags)
				return a.printLags(lags)
			})
		},
	}
}

func (a *App) printLags(lags []client.GroupLag) error {
	failures := &items{app: a}
	for _, g := range lags {
		failures.check("group "+g.Name, g.Error)
	}
	result := struct {
		Groups []client.GroupLag `json:"groups"`
	}{lags}
	err := a.Print(result, func(w io.Writer) {
		for _, g := range lags {
			if g.Error == nil {
				writeLag(w, g)
			}
		}
	})
	if err != nil {
		return err
	}
	for _, g := range lags {
		a.explain("group "+g.Name, len(lags), func(w io.Writer) { explainLag(w, g) })
	}
	return failures.result()
}

// explainLag shows the events only if something is wrong, or if the lag is older than the coordinator's
// memory, so that the lack of a diagnosis says little. 'group describe' always shows them.
func explainLag(w io.Writer, lag client.GroupLag) {
	if lag.Blocked > 0 {
		fmt.Fprintf(w, "\nrecords behind an open transaction: %d (they are in the lag, but read_committed cannot read them yet)\n", lag.Blocked)
	}
	if lag.WatchedSince.IsZero() && lag.Incomplete == "" && lag.RetainedLag > 0 {
		fmt.Fprintln(w, "\nThis cluster keeps no history of the lag, so Ottla cannot tell whether the group is stuck.")
	}
	unwatched := lag.LagSeconds > lag.Now.Sub(lag.WatchedSince).Seconds()
	if len(lag.Diagnoses) > 0 || unwatched || lag.Error != nil && len(lag.Events) > 0 {
		writeEvents(w, lag.Diagnosed)
	}
	writeDiagnoses(w, lag.Diagnosed)
}

func writeLag(w io.Writer, lag client.GroupLag) {
	if lag.IsUnknown() {
		fmt.Fprintf(w, "%s  %s  %s  lag unknown\n", lag.Name, lag.Type, lag.State)
	} else {
		fmt.Fprintf(w, "%s  %s  %s  lag %d  age %s\n", lag.Name, lag.Type, lag.State, lag.RetainedLag, display.Age(&lag.LagSeconds))
	}
	if lag.BeyondEnd > 0 {
		fmt.Fprintf(w, "  partitions with an offset beyond the end: %d (the group would skip their next records; see 'ottla group reset-offsets')\n", lag.BeyondEnd)
	}
	if deleted := lag.Lag - lag.RetainedLag; deleted > 0 {
		fmt.Fprintf(w, "  records deleted before the group read them: %d (they are not in the lag)\n", deleted)
	}
	if lag.UnknownAge > 0 {
		fmt.Fprintf(w, "  partitions whose next record could not be read: %d (the real age may be higher; check rights and quotas)\n", lag.UnknownAge)
	}
	if lag.Uncommitted > 0 {
		fmt.Fprintf(w, "  partitions without a commit: %d (their records are not in the lag)\n", lag.Uncommitted)
	}
	if lag.Unassigned > 0 {
		fmt.Fprintf(w, "  records in partitions without a member: %d\n", lag.Unassigned)
	}
	if lag.Unknown > 0 {
		fmt.Fprintf(w, "  partitions whose end is unknown: %d (the real lag may be higher; see 'ottla cluster health')\n", lag.Unknown)
	}
	if len(lag.Partitions) == 0 {
		fmt.Fprintln(w, "  no partitions")
		return
	}
	table := newTable("TOPIC", "#PARTITION", "#COMMITTED", "#END", "#LAG", "#AGE", "MEMBER", "CLIENT", "HOST")
	for _, p := range lag.Partitions {
		table.row(p.Topic, p.Partition, display.Optional(p.Committed), display.Optional(p.End), display.Optional(p.RetainedLag), display.Age(p.LagSeconds), p.Member, p.ClientID, p.Host)
	}
	table.writeEscaped(w)
}
