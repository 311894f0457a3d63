package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/client/sites"
	"ottla/internal/config"
	mirror "ottla/internal/mirror/link"
)

func (a *App) mirrorStatus(l *link) *cobra.Command {
	var partitions bool
	cmd := &cobra.Command{
		Use:     "status [NAME]",
		Aliases: []string{"list", "describe"},
		Short:   "Show the state of both sites, and the next step",
		Long: "Show which site is writable and has the clients, and the topics, lag and problems of each mirror.\n" +
			"A terminal gets one line for the healthy topics of a large mirror; pipe the output to see each of them.\n" +
			"The output ends with the next step, and what that would lose. The exit code is 1 if a problem needs you.",
		Args:    usageArgs(cobra.MaximumNArgs(1)),
		Example: example("ottla mirror status\nottla mirror status old --partitions"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				name := cmp.Or(args...)
				all, err := sites.RefreshMirrors(ctx, cl, name, min(refreshWait, l.timeout/2))
				if err != nil {
					return err
				} else if len(args) == 1 && (len(all) == 0 || name == "") {
					return errNoMirror(name)
				}
				return l.printMirrors(ctx, all, partitions)
			})
		},
	}
	cmd.Flags().BoolVar(&partitions, "partitions", false, "show each partition")
	return cmd
}

func errNoMirror(name string) error {
	return fmt.Errorf("there is no mirror %q in this cluster: see 'ottla mirror status', also on the other site", name)
}

func (l *link) printMirrors(ctx context.Context, all []mirror.Status, partitions bool) error {
	a, advised := l.app, []*sites.Advised{}
	for _, s := range all {
		advised = append(advised, l.advise(ctx, s))
	}
	if len(all) == 0 {
		a.Notef("This cluster has no mirror. If it has a standby, ask that site.")
	}
	err := a.Print(map[string]any{"mirrors": advised}, func(w io.Writer) {
		for i := range all {
			if i > 0 {
				fmt.Fprintln(w)
			}
			l.writeMirror(w, advised[i], partitions)
		}
	})
	if err == nil && slices.ContainsFunc(all, func(s mirror.Status) bool { return len(s.Problems()) > 0 }) {
		return errItems
	}
	return err
}

func (l *link) writeMirror(w io.Writer, s *sites.Advised, partitions bool) {
	fmt.Fprintf(w, "mirror %s of %s (cluster %s): %s\n", s.Name, strings.Join(s.From, ","), printable(s.SourceID), s.State())
	if s.Sync.GroupsAt != nil && !s.Promoted {
		fmt.Fprintf(w, "the offsets of %s are as of %s\n", client.CountOf(s.Sync.Groups, "group"), display.Time(s.Sync.GroupsAt))
	}
	if s.Consistent && !s.Promoted {
		fmt.Fprintln(w, "the newest consistent cut is", s.Sync.CutText())
	}
	l.writeSites(w, s)
	table := newTable("TOPIC", "STATE", "#PARTITIONS", "#LAG", "#LAG-SECONDS")
	if partitions {
		table = newTable("TOPIC", "STATE", "#PARTITION", "#LEADER", "#END", "#SOURCE-END", "#LAG-SECONDS", "#START", "#SOURCE-START")
	}
	var passing []string
	summed := map[string]*topicSum{} // by state
	sums := l.app.OutTTY && !partitions && len(s.Topics) > maxListedTopics
	for _, t := range s.Topics {
		records, seconds := t.Lag()
		if problem, blocked := t.Problem(); problem != "" && !blocked {
			passing = append(passing, "topic "+t.Name+", "+problem)
		}
		switch {
		case sums && isHealthy(&t):
			summed[string(t.State)] = summed[string(t.State)].add(&t)
		case !partitions && t.State == mirror.Promoted:
			table.row(t.Name, t.State, len(t.Cuts), "", "")
		case !partitions:
			table.row(t.Name, t.Condition(), t.Count, records, fmt.Sprintf("%.1f", seconds))
		case t.State == mirror.Promoted:
			for partition, cut := range t.Cuts {
				table.row(t.Name, t.State, partition, "", cut.Offset, "", "", "", "")
			}
		default:
			for _, p := range t.Partitions {
				table.row(t.Name, t.State, p.Partition, p.Leader, p.End, p.SourceEnd, fmt.Sprintf("%.1f", p.LagSeconds), p.Start, p.SourceStart)
			}
		}
	}
	for _, state := range slices.Sorted(maps.Keys(summed)) {
		sum := summed[state]
		table.row("("+client.CountOf(sum.topics, "healthy topic")+")", state, sum.partitions, sum.lag, fmt.Sprintf("%.1f", sum.seconds))
	}
	fmt.Fprintln(w)
	table.write(w)
	writeLines(w, "Problems", s.Problems())
	writeLines(w, "Notices", slices.Concat(passing[:min(len(passing), 5)], s.Sync.Notices))
	writeSiteFlags(w, slices.Concat(s.Problems(), s.Sync.Notices), l)
	if s.Summary != nil {
		writeLines(w, "Not being copied to a second site", mirror.Lines("topic", s.Summary.NoStandby))
		writeLines(w, "Saved records", s.SavedLines())
	}
	fmt.Fprintln(w)
	l.writeNextStep(w, s)
}

const (
	// On a terminal, the healthy topics of a mirror with more than maxListedTopics are summed up.
	maxListedTopics = 30
	// healthyLag is in seconds.
	healthyLag = 10
)

func isHealthy(t *mirror.Topic) bool {
	return t.State == mirror.Promoted || t.State == config.Mirroring && len(t.Partitions) > 0 && !slices.ContainsFunc(t.Partitions, func(p mirror.Partition) bool {
		return !p.Matches || p.Problem != "" || p.LagSeconds > healthyLag
	})
}

// topicSum is the row of several topics.
type topicSum struct {
	topics, partitions int
	lag                int64
	seconds            float64
}

// add takes nil for an empty sum.
func (s *topicSum) add(t *mirror.Topic) *topicSum {
	s = cmp.Or(s, new(topicSum))
	records, seconds := t.Lag()
	return &topicSum{s.topics + 1, s.partitions + max(len(t.Partitions), len(t.Cuts)), s.lag + records, max(s.seconds, seconds)}
}

func (a *App) mirrorVerify(l *link) *cobra.Command {
	var topics []string
	cmd := &cobra.Command{
		Use:   "verify NAME",
		Short: "Compare each record with the source's",
		Long: "Compare each record with the source's, and the log starts and configs. The leaders read all records again, within\n" +
			"the mirror's rate. A promoted topic is compared up to its promotion. The exit code is 1 unless all are equal.",
		Args:    checkTopicFlag,
		Example: example("ottla mirror verify old\nottla mirror verify old --topic orders"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.withMirrors(cmd.Context(), args[0], func(cl *kgo.Client) error { return a.verifyMirror(cmd.Context(), cl, args[0], topics) })
		},
	}
	topicFlag(cmd, &topics)
	return cmd
}

func (a *App) verifyMirror(ctx context.Context, cl *kgo.Client, name string, topics []string) error {
	status, err := sites.DescribeMirror(ctx, cl, name)
	if err != nil || status == nil {
		return cmp.Or(err, errNoMirror(name))
	}
	if len(topics) == 0 {
		for _, t := range status.Topics {
			topics = append(topics, t.Name)
		}
	}
	all, err := sites.VerifyMirror(ctx, cl, name, topics)
	if err != nil {
		return err
	}
	var records int64
	var faults []string
	notices := map[string]string{}
	for _, v := range all {
		if len(v.Notices) > 0 && notices[v.Topic] == "" {
			notices[v.Topic] = strings.Join(v.Notices, "; ")
		}
		if records += v.Records; v.Difference+v.Error != "" {
			faults = append(faults, fmt.Sprintf("topic %s, partition %d: %s", v.Topic, v.Partition, cmp.Or(v.Difference, "it is not compared: "+v.Error)))
		}
	}
	for _, t := range status.Topics {
		if t.State == mirror.Promoted && slices.Contains(topics, t.Name) {
			notices[t.Name] = "it is compared only up to its promotion. Since then neither site copies the other: see 'ottla mirror status'"
		}
	}
	err = a.Print(map[string]any{"partitions": all}, func(w io.Writer) {
		fmt.Fprintf(w, "%d of %s equal the source's. Records and markers compared: %d.\n", len(all)-len(faults), client.CountOf(len(all), "partition"), records)
		writeLines(w, "Problems", faults)
		writeLines(w, "Notices", mirror.Lines("topic", notices))
	})
	if err == nil && len(faults) > 0 {
		return errItems
	}
	return err
}
