package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/cli"
	"ottla/internal/config"
	"ottla/internal/xsync"
)

// fixture is the command with which a test in any language gets a cluster.
type fixture struct {
	size     int
	set      []string
	manifest startManifest
	cluster  fixtureCluster
}

func fixtureCommand(app *cli.App) *cobra.Command {
	f := &fixture{}
	cmd := &cobra.Command{
		Use:   "fixture",
		Short: "Run a node or a cluster for a test, on free ports, until the test ends",
		Long: `Run nodes on free ports of 127.0.0.1, with their data in a temporary folder.
When they are ready, one line of JSON on standard output has their addresses.

Each line of standard input is a command. The answer is such a line again, with "error" if it has failed.
  kill 2      end node 2 without handing over its partitions
  start 2 3   start nodes again, with their data and their ports
  stop        end, without an answer

The program also ends when standard input closes or its parent ends, and removes the data.
It takes no configs from the environment.`,
		Args:    cli.UsageArgs(cobra.NoArgs),
		Example: "  ottla fixture\n  ottla fixture -n 3 --set min.insync.replicas=2 --apply cluster.yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.size < 1 || f.size > maxDevNodes {
				return cli.Usagef("--nodes must be from 1 to %d", maxDevNodes)
			}
			defer takeSignals(app.Err)()
			return errors.Join(f.run(cmd.Context(), app.Streams), f.cluster.close())
		},
	}
	cmd.Flags().IntVarP(&f.size, "nodes", "n", 1, "`number` of nodes")
	cmd.Flags().StringArrayVar(&f.set, "set", nil, "config `name=value` of all nodes (repeatable)")
	f.manifest.addFlag(cmd.Flags())
	return cmd
}

func (f *fixture) run(ctx context.Context, s cli.Streams) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	go func() {
		awaitEndOfParent(ctx)
		end()
	}()
	if err := f.start(ctx, s); err != nil || ctx.Err() != nil {
		return err
	}
	go paceCollector(ctx)
	commands := make(chan []string)
	go readCommands(ctx, s.In, commands)
	for state := f.cluster.state(nil); ; {
		if err := json.NewEncoder(s.Out).Encode(state); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case words, open := <-commands:
			if !open {
				return nil
			}
			state = f.cluster.state(f.cluster.obey(ctx, words[0], words[1:]))
		}
	}
}

func (f *fixture) start(ctx context.Context, s cli.Streams) error {
	for _, setting := range f.set { // nobody reads the warnings of a test that passes
		name, _, _ := strings.Cut(setting, "=")
		if why := config.WhyUnknown(strings.TrimSpace(name)); why != "" {
			return cli.Usagef("%s", why)
		}
	}
	c := &f.cluster
	if err := c.configure(f.size, f.set, s); err != nil {
		return err
	}
	first := c.nodes[0]
	if err := f.manifest.read(s, first.config); err != nil {
		return err
	}
	c.log = slog.New(slog.NewTextHandler(s.Err, &slog.HandlerOptions{Level: first.config.LogLevel}))
	if err := c.start(ctx, c.nodes); err != nil {
		return err
	}
	return f.manifest.apply(ctx, first.node, c.log)
}

// readCommands sends the words of each line, up to stop or the end of the input.
func readCommands(ctx context.Context, in io.Reader, commands chan<- []string) {
	defer close(commands)
	for lines := bufio.NewScanner(in); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if len(words) == 0 {
			continue
		}
		if words[0] == "stop" && len(words) == 1 {
			return
		}
		select {
		case commands <- words:
		case <-ctx.Done():
			return
		}
	}
}

// awaitEndOfParent is for a parent whose other children keep standard input open.
func awaitEndOfParent(ctx context.Context) {
	parent := os.Getppid()
	for xsync.Sleep(ctx, 200*time.Millisecond) {
		if os.Getppid() != parent {
			return
		}
	}
}
