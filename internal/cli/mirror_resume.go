package cli

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/client/sites"
	mirror "ottla/internal/mirror/link"
)

func (a *App) mirrorResume(l *link) *cobra.Command {
	u := &sites.Undo{Command: mirror.Command{Action: mirror.Resume}}
	cmd := &cobra.Command{
		Use:   "resume NAME",
		Short: "Continue copying after a pause, or undo a needless failover",
		Long: `Continue copying after a pause, or after a planned promotion that did not finish.

After a failover or a promotion, the command makes the topics read-only again, and the mirror
continues where it stopped. If producers have written to the topics here, the command refuses
unless you give --save-records. While clients still use the topics here, the command waits
for them to stop, and then refuses unless you give --active-clients.

If you promoted a single topic, name it with --topic. If you have since deleted that topic
here, the mirror copies it again from the start.

If a topic no longer matches the source, give both --topic and --save-records. The command
then moves all its records to a new topic, and the mirror copies it again from the start.`,
		Args:    checkTopicFlag,
		Example: example("ottla mirror resume old\nottla mirror resume old --topic clicks --accept-loss"),
		RunE: func(cmd *cobra.Command, args []string) error {
			u.Name, u.Connect, u.Timeout, u.OnWait = args[0], l.connect, l.timeout, a.noteWait(u.Wait)
			return l.withAdvice(cmd.Context(), u.Name, func(cl *kgo.Client) error {
				u.Client = cl
				return a.resumeMirror(cmd.Context(), l, u)
			})
		},
	}
	topicFlag(cmd, &u.Topics)
	cmd.Flags().BoolVar(&u.AcceptLoss, "accept-loss", false, "go on without the records that the source has removed before they were copied")
	cmd.Flags().BoolVar(&u.SaveRecords, "save-records", false, "undo a failover although producers have written here; their records move to new topics")
	cmd.Flags().BoolVar(&u.ActiveClients, "active-clients", false, "undo a failover although clients still use this cluster")
	cmd.Flags().Var(Duration(&u.Wait, promotionWait), "wait", "how long undoing a failover waits for each obstacle to pass")
	cmd.Flags().BoolVar(&u.DryRun, "dry-run", false, "only show what undoing a failover would do")
	return cmd
}

func (a *App) resumeMirror(ctx context.Context, l *link, u *sites.Undo) error {
	if applies := u.Applies(ctx); !applies && u.DryRun {
		return errors.New("there is no failover or promotion to undo, and --dry-run applies only to undoing one")
	} else if !applies {
		return a.sendToMirror(ctx, l, u.Client, u.Command, func(r *mirror.Result) string { return "Resumed " + client.CountOf(len(r.Topics), "topic") + "." })
	}
	r, err := u.Run(ctx, a.Warn)
	if err != nil {
		return err
	}
	return a.printResult(r, r.Result, func(w io.Writer) {
		if u.DryRun && len(r.Obstacles) == 0 {
			fmt.Fprintf(w, "This cluster would follow the source again for %s. Nothing was changed.\n", extent(r.Result))
		} else {
			fmt.Fprintln(w, outcome(r.Result, "This cluster follows the source again for "+extent(r.Result)+". Clients must write to the source.", ""))
		}
		writeSaved(w, "These topics contain records that only this cluster has. Those records move to new topics:", r.Saved)
	}, l)
}
