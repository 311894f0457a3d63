package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"ottla/internal/cli"
	"ottla/internal/client"
	"ottla/internal/health"
)

const runningHelp = "\n\nThe running cluster does the work. This needs the right to alter the cluster."

func bucketRepair(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "repair [OBJECT…]",
		Short: "Let the cluster check its bucket now, and upload again what is missing",
		Long: `Start the check that the cluster otherwise makes every ottla.bucket.check.interval.ms. It
finds missing objects, and uploads their records again if a replica has them. It reads the
given objects whole: name those that 'ottla bucket verify' calls damaged. 'ottla cluster
health' shows the result.` + runningHelp,
		Example: "  ottla bucket repair -b localhost:9092",
	}
	send := bucketSender(app, cmd)
	cmd.RunE = func(_ *cobra.Command, objects []string) error {
		return send(health.BucketCommand{Action: health.Repair, Names: objects}, true, "", "The check has begun. 'ottla cluster health' shows what it finds.")
	}
	return cmd
}

func bucketAdopt(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "adopt",
		Short: "Go on with this cluster, although the bucket has newer objects",
		Long: `A cluster that finds objects in its folder which it did not write makes no restore points and
deletes nothing. It has started from older disks, or another cluster runs on a copy of them.
This command makes it the owner of the folder. Stop the other cluster for good first.

A restore then needs --at to take one of the other's points. The last of them, and the other's
records of tiered topics, are set aside until you delete them.` + runningHelp,
		Args:    cli.UsageArgs(cobra.NoArgs),
		Example: "  ottla bucket adopt --execute",
	}
	execute, send := cmd.Flags().Bool("execute", false, "adopt the folder"), bucketSender(app, cmd)
	cmd.RunE = func(*cobra.Command, []string) error {
		return send(health.BucketCommand{Action: health.Adopt}, *execute,
			"The cluster would go on with its own records, and its next restore point would be the newest.", "The cluster has adopted its folder in the bucket.")
	}
	return cmd
}

func bucketDelete(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete",
		Short: "Delete a backup that has ended, or a history that is set aside",
		Long: `Delete what the cluster never deletes by itself: the last restore points after backup was
switched off, or a history or a point that is set aside after an unclean election. Health names
them. Their objects go within minutes, unless restore points still need them.` + runningHelp,
		Args:    cli.UsageArgs(cobra.NoArgs),
		Example: "  ottla bucket delete --points --execute\n  ottla bucket delete --set-aside NAME --execute",
	}
	flags, send := cmd.Flags(), bucketSender(app, cmd)
	points, aside := flags.Bool("points", false, "all restore points; backup must be off"), flags.String("set-aside", "", "the history or point with this `name`")
	execute := flags.Bool("execute", false, "delete it")
	cmd.RunE = func(*cobra.Command, []string) error {
		switch {
		case *points == (*aside != ""):
			return cli.Usagef("give either --points or --set-aside NAME")
		case *points:
			return send(health.BucketCommand{Action: health.DeletePoints}, *execute, "All restore points would be deleted.", "The restore points are deleted.")
		}
		return send(health.BucketCommand{Action: health.DeleteSetAside, Names: []string{*aside}}, *execute, "What is set aside as "+*aside+" would be deleted.", "What was set aside is deleted.")
	}
	return cmd
}

// bucketSender adds the flags of a client. Without execute, the result only asks the cluster
// whether it would carry out the command, and prints plan.
func bucketSender(app *cli.App, cmd *cobra.Command) func(command health.BucketCommand, execute bool, plan, done string) error {
	connect := app.ClientFlags(cmd)
	return func(command health.BucketCommand, execute bool, plan, done string) error {
		cl, err := connect()
		if err != nil {
			return err
		}
		defer cl.Close()
		if warnings := bucketWarnings(command); warnings != nil { // a repair has none, and no dry run
			dry := command
			dry.DryRun = true
			if err := client.CommandBucket(cmd.Context(), cl, dry); err != nil {
				return err
			}
			app.Warn(warnings)
		}
		if execute {
			if err := client.CommandBucket(cmd.Context(), cl, command); err != nil {
				return err
			}
		} else {
			done = plan
			defer app.Notef("Nothing was changed. Add --execute to do it.")
		}
		return app.Print(map[string]any{"action": command.Action, "executed": execute}, func(w io.Writer) { fmt.Fprintln(w, done) })
	}
}
