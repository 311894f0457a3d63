package cli

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/sites"
	mirror "ottla/internal/mirror/link"
	"ottla/internal/words"
)

// mirror is the parent of the commands about mirrors.
func (a *App) mirror() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mirror",
		Short: "Follow another Kafka cluster with the same offsets, and take over from it",
		Long: "Follow another Kafka cluster with the same offsets, and take over from it.\n" +
			"-b and the other usual flags name the Ottla cluster that receives the records. --from names the source.",
		Args: usageArgs(cobra.NoArgs),
		RunE: needCommand,
		Example: example(`
ottla mirror create old --from kafka.example.com:9092
ottla mirror status old
ottla mirror promote old --execute`),
	}
	l := a.linkFlags(cmd.PersistentFlags())
	cmd.AddCommand(a.mirrorCreate(l, mirror.Check), a.mirrorCreate(l, mirror.Create), a.mirrorStatus(l), a.mirrorVerify(l), a.mirrorPause(l), a.mirrorResume(l))
	cmd.AddCommand(a.mirrorPromote(l), a.mirrorFailover(l), a.mirrorReverse(l), a.mirrorDelete(l), a.mirrorSchemas(l))
	return cmd
}

// withMirrors limits only the connection by the timeout, because the brokers wait for the source.
func (l *link) withMirrors(ctx context.Context, name string, run func(*kgo.Client) error) error {
	if err := mirror.CheckName(name); err != nil {
		return usage(err)
	}
	cl, err := l.connect(ctx, sites.MirrorOptions()...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return run(cl)
}

// withAdvice is withMirrors for a command whose refusal names the next step.
func (l *link) withAdvice(ctx context.Context, name string, run func(*kgo.Client) error) error {
	return l.withMirrors(ctx, name, func(cl *kgo.Client) error { return l.app.withNextStep(ctx, run(cl), name, "", l) })
}

// commandMirror sends a command, and prints its result after a first line.
func (a *App) commandMirror(ctx context.Context, l *link, c mirror.Command, headline func(*mirror.Result) string) error {
	return l.withAdvice(ctx, c.Name, func(cl *kgo.Client) error { return a.sendToMirror(ctx, l, cl, c, headline) })
}

func (a *App) sendToMirror(ctx context.Context, l *link, cl *kgo.Client, c mirror.Command, headline func(*mirror.Result) string) error {
	a.Warn(sites.MirrorWarnings(ctx, cl, c))
	r, err := sites.CommandMirror(ctx, cl, c)
	if err != nil {
		return err
	}
	return a.printResult(r, r, func(w io.Writer) { fmt.Fprintln(w, headline(r)) }, l)
}

// printResult fails if the result has obstacles. The links are the sites that its lines are about.
func (a *App) printResult(object any, r *mirror.Result, head func(io.Writer), links ...*link) error {
	err := a.Print(object, func(w io.Writer) {
		head(w)
		writeLines(w, "Obstacles", r.Obstacles)
		writeLines(w, "Notices", r.Notices)
		writeSiteFlags(w, slices.Concat(r.Obstacles, r.Notices), links...)
	})
	if err == nil && len(r.Obstacles) > 0 {
		return errItems
	}
	return err
}

// writeLines prints texts that may come from the other cluster.
func writeLines(w io.Writer, title string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(w, "\n%s:\n", title)
	}
	for _, line := range lines {
		fmt.Fprintf(w, "  - %s\n", printable(line))
	}
}

// extent says how much a result is about.
func extent(r *mirror.Result) string {
	if len(r.Topics) == 0 {
		return "no topics"
	}
	return fmt.Sprintf("%s (%s) with %s", client.CountOf(len(r.Topics), "topic"), printable(words.List(r.Topics, 5)), client.CountOf(r.Partitions, "partition"))
}

func topicFlag(cmd *cobra.Command, topics *[]string) {
	cmd.Flags().StringSliceVar(topics, "topic", nil, "only the topics of these `names` (default: the whole mirror)")
}

// checkTopicFlag keeps an empty variable of a script from meaning the whole mirror.
func checkTopicFlag(cmd *cobra.Command, args []string) error {
	if topics, _ := cmd.Flags().GetStringSlice("topic"); cmd.Flags().Changed("topic") && len(topics) == 0 {
		return usagef("--topic is empty: give a name, or leave the flag out for all")
	}
	return usage(cobra.ExactArgs(1)(cmd, args))
}

func (a *App) mirrorPause(l *link) *cobra.Command {
	c := mirror.Command{Action: mirror.Pause}
	cmd := &cobra.Command{
		Use:     "pause NAME",
		Short:   "Stop copying for a while; the topics stay read-only",
		Long:    "Stop copying for a while. The topics stay read-only. What the source deletes meanwhile cannot be copied later.",
		Args:    checkTopicFlag,
		Example: example("ottla mirror pause old\nottla mirror pause old --topic clicks"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c.Name = args[0]
			return a.commandMirror(cmd.Context(), l, c, func(r *mirror.Result) string { return "Paused " + extent(r) + "." })
		},
	}
	topicFlag(cmd, &c.Topics)
	return cmd
}

func (a *App) mirrorDelete(l *link) *cobra.Command {
	var execute bool
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a mirror and its login; its promoted topics stay",
		Long: "Delete a mirror and its login. Its topics must be promoted or deleted first. Promoted topics, groups and ACLs stay.\n" +
			"Afterwards nothing notices a producer that still writes to the source.",
		Args:    usageArgs(cobra.ExactArgs(1)),
		Example: example("ottla mirror delete old --execute"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.commandMirror(cmd.Context(), l, mirror.Command{Action: mirror.Delete, Name: args[0], DryRun: !execute}, func(r *mirror.Result) string {
				return outcome(r, "The mirror "+args[0]+" is deleted.", "The mirror "+args[0]+" can be deleted.")
			})
		},
	}
	cmd.Flags().BoolVar(&execute, "execute", false, "delete it; without it, only show what would happen")
	return cmd
}

// outcome is the first line of a command with --execute.
func outcome(r *mirror.Result, done, possible string) string {
	switch {
	case r.Done:
		return done
	case len(r.Obstacles) > 0:
		return "The command could not finish. Remove the obstacles, and repeat the command."
	}
	return possible + " Nothing was changed: --execute does it."
}
