package cli

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/client"
	"ottla/internal/client/redrive"
	"ottla/internal/timetext"
)

// redriveFlags are the flags of group redrive.
type redriveFlags struct {
	redrive.Options
	letters []string
	from    string
	// fromTime is nil unless from is a time.
	fromTime *timetext.Time
}

func (a *App) groupRedrive(l *link) *cobra.Command {
	f := &redriveFlags{}
	cmd := &cobra.Command{
		Use:   "redrive GROUP",
		Short: "Show the dead letters of a share group, and send them back with --execute",
		Long: "Copy the dead letters of a share group back to the topics in which they failed, up to the present end of\n" +
			"the dead-letter topic. A copy has the key, value and headers of the failed record, and a new timestamp.\n" +
			"Without --execute only the plan is shown, with the other groups that will see the copies.\n\n" +
			"Readers with read_committed get each letter once: the progress is committed with the copies, in the group\n" +
			"ottla-redrive-GROUP. After an interruption, run the command again. If the progress may have expired or\n" +
			"was deleted, the command stops until --from says where to begin.\n\n" +
			"A letter without key and value stands for a record in its topic, which is read from there. If that is\n" +
			"gone, the command stops at the letter, unless --skip-missing is given. It also stops at a letter that\n" +
			"the target refuses, unless --skip-refused is given.\n\n" +
			"A record of an aborted transaction is not copied. Nor is one whose key has a newer record in a compacted target.",
		Args:              usageArgs(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeGroups(l, 1),
		Example: example(`
ottla group redrive workers
ottla group redrive workers --execute
# only the letters at the offsets 12 and 15 of partition 0, to another topic
ottla group redrive workers --letter 0:12,0:15 --to jobs.retry --execute`),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.parse(cmd, args[0], l.timeout); err != nil {
				return usage(err)
			}
			a.NoteTime(f.fromTime)
			f.Warn = a.Warn
			result, err := redrive.Run(cmd.Context(), l.connect, f.Options)
			if err != nil && interrupted(cmd.Context()) {
				err = errors.New("interrupted. Run the same command again to continue from here")
			}
			if result == nil || err != nil && !f.Execute {
				return err
			}
			return errors.Join(err, a.printRedrive(result, f))
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.Target, "to", "", "copy to this `topic` (default: the topic in which each record failed)")
	flags.StringSliceVar(&f.letters, "letter", nil, "only the letters at these `PARTITION:OFFSET` of the dead-letter topic")
	flags.StringVar(&f.Topic, "dead-letter-topic", "", "read the letters from this `topic` (default: the group's errors.deadletterqueue.topic.name)")
	flags.StringVar(&f.from, "from", "", "`where` partitions without progress begin: beginning, end or @TIME")
	flags.BoolVar(&f.SkipMissing, "skip-missing", false, "give up the letters whose record is gone")
	flags.BoolVar(&f.SkipRefused, "skip-refused", false, "give up the letters whose record the target refuses, such as for its size or schema")
	flags.BoolVar(&f.AllowAborted, "allow-aborted", false, "copy the letters that do not tell their transaction and whose record is gone, although it may have been aborted")
	flags.BoolVar(&f.AllowUntrusted, "allow-untrusted", false, "copy the letters that any producer may have written, although no record of the group confirms them")
	flags.BoolVar(&f.SkipUntrusted, "skip-untrusted", false, "give up those letters")
	flags.Var(Duration(&f.ClockSkew, 0), "clock-skew", "how much newer than its letter a record may be, and still count as the one that failed")
	flags.BoolVar(&f.Execute, "execute", false, "copy the letters; without it, only show the plan")
	for _, name := range []string{"to", "dead-letter-topic"} {
		a.mustComplete(cmd, name, a.completeTopics(func() *link { return l }, 0))
	}
	return cmd
}

func (f *redriveFlags) parse(cmd *cobra.Command, group string, timeout time.Duration) (err error) {
	f.Group, f.Timeout = group, timeout
	// An unset variable of a script must not widen what is copied, or where to.
	for name, empty := range map[string]bool{"to": f.Target == "", "letter": len(f.letters) == 0, "dead-letter-topic": f.Topic == "", "from": f.from == ""} {
		if empty && cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s is empty", name)
		}
	}
	if f.AllowUntrusted && f.SkipUntrusted {
		return errors.New("give either --allow-untrusted or --skip-untrusted")
	}
	if group == "" {
		return errors.New("GROUP is empty")
	}
	if f.from != "" {
		at, err := client.ParseBoundary(f.from, time.Now())
		if err != nil && strings.HasPrefix(f.from, "@") {
			return fmt.Errorf("--from %w", err)
		} else if err != nil {
			return fmt.Errorf("--from %s: must be beginning, end or @TIME", f.from)
		}
		f.From, f.fromTime = at.Position, at.Time
	}
	f.Letters, err = redrive.ParseLetterIDs(f.letters)
	return err
}

func (a *App) printRedrive(r *redrive.Result, f *redriveFlags) error {
	shown := struct {
		*redrive.Result
		Time *timetext.Time `json:"time,omitempty"`
	}{r, f.fromTime}
	err := a.Print(shown, func(w io.Writer) { writeRedrive(w, r) })
	for _, warning := range r.Warnings {
		a.Notef("ottla: warning: %s", warning)
	}
	if r.Missing > 0 {
		a.Notef("ottla: warning: %s", r.FirstMissing)
	}
	if r.Untrusted > 0 {
		a.Notef("ottla: warning: %s", r.FirstUntrusted)
	}
	switch {
	case r.Executed, !r.Changes():
	case r.Doubt != "":
		a.Notef("Nothing was changed, and --execute will stop: %s. To continue, %s.", r.Doubt, redrive.DoubtRemedy)
	case r.Untrusted > 0 && !f.SkipUntrusted:
		a.Notef("Nothing was changed. --execute stops at that letter. %s.", redrive.UntrustedRemedy)
	case r.Missing > 0 && !f.SkipMissing:
		a.Notef("Nothing was changed. --execute stops at that letter, unless --skip-missing gives up such letters.")
	default:
		a.Notef("Nothing was changed. Add --execute to run this plan.")
	}
	return err
}

func writeRedrive(w io.Writer, r *redrive.Result) {
	fmt.Fprintln(w, r.Summary())
	if r.Letters == 0 {
		return
	}
	routes, causes := newTable("FAILED IN", "TO", "#LETTERS", "OTHER GROUPS"), newTable("#LETTERS", "CAUSE")
	if r.Executed {
		routes = newTable("FAILED IN", "TO", "#LETTERS")
	}
	for _, route := range r.Routes {
		routes.row(route.Source, route.Target, route.Letters, printable(strings.Join(route.Groups, " ")))
	}
	for _, c := range r.Causes {
		causes.row(c.Letters, printable(c.Cause))
	}
	for _, t := range []*table{routes, causes} {
		fmt.Fprintln(w)
		t.write(w)
	}
}

// printable escapes what a terminal would obey.
func printable(text string) string {
	quoted := strconv.QuoteToGraphic(text)
	return quoted[1 : len(quoted)-1]
}
