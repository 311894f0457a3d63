package cli

import (
	"context"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/cli"
	"ottla/internal/kafkatool"
	"ottla/internal/node/container"
)

func containerCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "container", Short: "What the container image and the Helm chart run", Hidden: true,
		Args: cli.UsageArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(containerRun(app), awaitStop(), awaitRoll())
	cmd.AddCommand(kafkatool.Commands(app)...)
	return cmd
}

func containerRun(app *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:                "run [FLAG…] | run PROGRAM [ARGUMENT…]",
		Short:              "Run a node with these flags of serve, or another program",
		DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 || strings.HasPrefix(args[0], "-") {
				app.Root.SetArgs(slices.Concat([]string{"serve", "--container"}, container.ServeArgs(os.DirFS("/")), args))
				return app.Root.ExecuteContext(cmd.Context())
			}
			path, err := exec.LookPath(args[0])
			if err != nil {
				return cli.Usagef("%w: give flags of 'ottla serve', or a whole command such as 'ottla topic list'", err)
			}
			return syscall.Exec(path, args, app.Env)
		},
	}
}

func awaitStop() *cobra.Command {
	cmd := &cobra.Command{Use: "await-stop URL", Short: "Wait until the node with this HTTP listener may stop", Args: cli.UsageArgs(cobra.ExactArgs(1))}
	others := cmd.Flags().String("others", "", "DNS `name` of the nodes that stay; the wait ends if it does not exist")
	return withTimeout(cmd, func(ctx context.Context, args []string) error {
		return container.AwaitStop(ctx, args[0], func() (err error) {
			if *others != "" {
				_, err = net.DefaultResolver.LookupHost(ctx, *others)
			}
			return err
		})
	})
}

func awaitRoll() *cobra.Command {
	cmd := &cobra.Command{Use: "await-roll URL…", Short: "Wait until the nodes with these HTTP listeners may restart, the last one first", Args: cli.UsageArgs(cobra.MinimumNArgs(1))}
	return withTimeout(cmd, container.AwaitRoll)
}

func withTimeout(cmd *cobra.Command, run func(context.Context, []string) error) *cobra.Command {
	var timeout time.Duration
	cmd.Flags().Var(cli.Duration(&timeout, 5*time.Minute), "timeout", "time after which the command fails")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
		defer cancel()
		return run(ctx, args)
	}
	return cmd
}
