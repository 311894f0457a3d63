package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/display"
	"ottla/internal/textfile"
	"ottla/internal/timetext"
)

// resetFlags are the flags of group reset-offsets.
type resetFlags struct {
	topics                           []string
	allTopics                        bool
	earliest, latest, current        bool
	offset, shift, at, ago, fromFile string
	execute, export, share           bool
}

func (a *App) groupResetOffsets(l *link) *cobra.Command {
	f := &resetFlags{}
	cmd := &cobra.Command{
		Use:   "reset-offsets GROUP",
		Short: "Show new offsets for a group, and set them with --execute",
		Long: `Make a group read records again, or skip records. The command first shows a plan: the old
and the new offset of each partition, the timestamps of the records there, and how many
records the group will repeat or skip.

To change the offsets, stop all members of the group and add --execute. If you ask for an
offset outside a partition, the command uses the nearest valid offset.`,
		Args:              usageArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeGroups(l, 1),
		Example: example(`
ottla group reset-offsets billing --topic orders --to-earliest
# read the last hour of two partitions again
ottla group reset-offsets billing --topic orders:0,3 --by-duration 1h --execute
# keep the offsets, and bring them back
ottla group reset-offsets billing --all-topics --to-current --export > offsets.csv
ottla group reset-offsets billing --from-file offsets.csv --execute`),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := f.reset(a, args[0])
			if err != nil {
				return usage(err)
			}
			r.Share = f.share
			return l.do(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return a.resetOffsets(ctx, cl, f, r)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.topics, "topic", "t", nil, "a topic, or `TOPIC:0,3` for some partitions (repeatable)")
	flags.BoolVar(&f.allTopics, "all-topics", false, "all topics for which the group has committed offsets")
	flags.BoolVar(&f.earliest, "to-earliest", false, "to the first record")
	flags.BoolVar(&f.latest, "to-latest", false, "after the last record")
	flags.BoolVar(&f.current, "to-current", false, "to the committed offset, else after the last record")
	flags.StringVar(&f.offset, "to-offset", "", "to this `offset`")
	flags.StringVar(&f.shift, "shift-by", "", "so `many` records forward, or back when negative")
	flags.StringVar(&f.at, "to-datetime", "", "to the first record at or after a `time`: a date, date and time, or ms since 1970")
	flags.StringVar(&f.ago, "by-duration", "", "to the first record of the last `duration`: 90s, 7d, 1h30m, or P7DT1H")
	flags.StringVar(&f.fromFile, "from-file", "", "to the offsets in a `file` of lines topic,partition,offset")
	flags.BoolVar(&f.share, "share", false, "if the group does not exist, create it as a share group")
	flags.BoolVar(&f.execute, "execute", false, "set the offsets; without it, only show them")
	flags.BoolVar(&f.export, "export", false, "print lines topic,partition,offset of the new offsets, as --from-file reads them")
	a.mustComplete(cmd, "topic", a.completeTopics(func() *link { return l }, 0))
	return cmd
}

func (a *App) resetOffsets(ctx context.Context, cl *kgo.Client, f *resetFlags, r *client.OffsetReset) error {
	changes, err := r.Plan(ctx, cl)
	if err != nil {
		return err
	}
	a.NoteTime(r.Goal.Time)
	if !slices.ContainsFunc(changes, func(c client.OffsetChange) bool { return c.Old != nil }) {
		a.Notef("ottla: group %s has no offsets in these partitions yet. Unless the group is new, check its name with 'ottla group list'", printable(r.Group))
	}
	a.Warn(r.Warnings(changes))
	failures := &items{app: a}
	if f.execute {
		if err := r.Execute(ctx, cl, changes); err != nil {
			return err
		}
		for _, c := range changes {
			failures.check(fmt.Sprintf("%s [%d]", c.Topic, c.Partition), c.Error)
		}
	}
	result := struct {
		Group    string                `json:"group"`
		Offsets  []client.OffsetChange `json:"offsets"`
		Executed bool                  `json:"executed"`
		Time     *timetext.Time        `json:"time,omitempty"`
	}{r.Group, changes, f.execute, r.Goal.Time}
	err = a.Print(result, func(w io.Writer) {
		if f.export {
			exportOffsets(w, changes)
		} else {
			writeChanges(w, changes)
		}
	})
	if err != nil {
		return err
	}
	if !f.execute && !f.export {
		a.Notef("Nothing was changed. Add --execute to run this plan.")
	}
	return failures.result()
}

func writeChanges(w io.Writer, changes []client.OffsetChange) {
	table := newTable("TOPIC", "#PARTITION", "#OLD", "OLD TIME", "#NEW", "NEW TIME", "RECORDS")
	for _, c := range changes {
		table.row(c.Topic, c.Partition, display.Optional(c.Old), display.Time(c.OldTime), c.New, display.Time(c.NewTime), c.Effect())
	}
	table.write(w)
}

// exportOffsets writes the lines that Kafka's tool exports for one group.
func exportOffsets(w io.Writer, changes []client.OffsetChange) {
	for _, c := range changes {
		fmt.Fprintf(w, "%s,%d,%d\n", c.Topic, c.Partition, c.New)
	}
}

// importOffsets parses the lines that Kafka's tool exports: "topic,partition,offset"
// or "group,topic,partition,offset". It skips lines of other groups.
func importOffsets(content []byte, group string, notef func(string, ...any)) (map[client.Partition]int64, error) {
	skipped := func(line int) { notef("ottla: line %d is skipped as a title: it is not topic,partition,offset", line) }
	rows, err := textfile.ParseCSV(content, skipped, []string{"topic", "partition", "offset"}, []string{"group", "topic", "partition", "offset"})
	if err != nil {
		return nil, err
	}
	offsets := map[client.Partition]int64{}
	for _, row := range rows {
		owner, named := row.Cells["group"]
		if row.Cells["topic"] == "" || named && owner == "" {
			return nil, fmt.Errorf("line %d: the topic or the group is empty", row.Line)
		}
		if named && owner != strings.TrimSpace(group) {
			continue
		}
		number, err := strconv.ParseInt(row.Cells["partition"], 10, 32)
		if err != nil || number < 0 {
			return nil, fmt.Errorf("line %d: %q is not a partition", row.Line, row.Cells["partition"])
		}
		offset, err := strconv.ParseInt(row.Cells["offset"], 10, 64)
		if err != nil || offset < 0 {
			return nil, fmt.Errorf("line %d: %q is not an offset; write all its digits and nothing else", row.Line, row.Cells["offset"])
		}
		partition := client.Partition{Topic: row.Cells["topic"], Number: int32(number)}
		if earlier, twice := offsets[partition]; twice && earlier != offset {
			notef("ottla: line %d replaces the offset %d, which an earlier line gives for %s", row.Line, earlier, partition)
		}
		offsets[partition] = offset
	}
	if len(offsets) == 0 {
		return nil, fmt.Errorf("no offsets of group %s", group)
	}
	return offsets, nil
}

// reset parses the flags. It requires exactly one goal and a scope. A file provides
// both.
func (f *resetFlags) reset(a *App, group string) (*client.OffsetReset, error) {
	goal, goals, err := f.goal(time.Now())
	if err != nil {
		return nil, err
	}
	if goals != 1 {
		return nil, errors.New("give exactly one of --to-earliest, --to-latest, --to-current, --to-offset, --shift-by, --to-datetime, --by-duration, --from-file")
	}
	if f.execute && f.export {
		return nil, errors.New("--execute and --export exclude each other")
	}
	r := &client.OffsetReset{Group: group, Goal: goal}
	if r.Topics, err = client.ParseTopics(f.topics); err != nil {
		return nil, fmt.Errorf("--topic %w", err)
	}
	scoped := len(r.Topics) > 0
	switch {
	case f.fromFile != "" && (scoped || f.allTopics):
		return nil, errors.New("--from-file names the partitions: it excludes --topic and --all-topics")
	case f.fromFile != "":
		r.Fixed, err = parseFile(a.Streams, f.fromFile, func(content []byte) (map[client.Partition]int64, error) {
			return importOffsets(content, group, a.Notef)
		})
		return r, err
	case scoped == f.allTopics:
		return nil, errors.New("give --topic or --all-topics")
	}
	return r, nil
}

// goal parses and counts the flags that set the target.
func (f *resetFlags) goal(now time.Time) (goal client.ResetGoal, given int, err error) {
	use := func(set bool, name, value string) {
		if set {
			var bad error
			goal, bad = client.ParseResetGoal(name, value, now)
			given, err = given+1, cmp.Or(bad, err)
		}
	}
	use(f.earliest, "to-earliest", "")
	use(f.latest, "to-latest", "")
	use(f.current, "to-current", "")
	use(f.offset != "", "to-offset", f.offset)
	use(f.shift != "", "shift-by", f.shift)
	use(f.at != "", "to-datetime", f.at)
	use(f.ago != "", "by-duration", f.ago)
	if f.fromFile != "" {
		given++
	}
	return goal, given, err
}
