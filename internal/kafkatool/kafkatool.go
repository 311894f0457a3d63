// Package kafkatool implements the scripts in /opt/kafka/bin of the container image, as
// far as health checks and init containers use them. Options and output are Kafka's. Any
// other option is refused with the name of Ottla's own command.
//
// Start reading at Commands.
package kafkatool

import (
	"context"
	"errors"
	"regexp"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/cli"
	"ottla/internal/xsync"
)

// adminTimeout is default.api.timeout.ms of Kafka's tools. Init containers rely on it to
// wait for a broker.
const adminTimeout = time.Minute

// Commands returns one command for each script.
func Commands(app *cli.App) []*cobra.Command {
	return []*cobra.Command{
		topics(app), brokerAPIVersions(app), cluster(app), metadataQuorum(app), consoleProducer(app), consoleConsumer(app),
		absent("kafka-acls", "use 'ottla acl'"),
		absent("kafka-configs", "use 'ottla topic config', 'ottla config', 'ottla user' or 'ottla quota'"),
		absent("kafka-consumer-groups", "use 'ottla group'"),
		absent("kafka-server-start", "use '/etc/kafka/docker/run -c FILE'"),
		absent("kafka-storage", "leave it out, because 'ottla serve' formats an empty folder and takes --add-scram"),
	}
}

func absent(name, remedy string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: "Not supported: " + remedy, DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error { return cli.Usagef("%s.sh is not supported: %s", name, remedy) },
	}
}

// tool is one script.
type tool struct {
	*cobra.Command
	app           *cli.App
	instead       string // Ottla's command for the same job
	servers, file string
}

// newTool returns a tool with the options that name a cluster. fileOptions are older
// names of --command-config.
func newTool(app *cli.App, use, instead string, fileOptions ...string) *tool {
	t := &tool{app: app, instead: instead}
	t.Command = &cobra.Command{Use: use, Short: "A part of Kafka's script; 'ottla " + instead + "' does more"}
	t.Flags().StringVarP(&t.servers, "bootstrap-server", "b", "", "`host:port`,… of the cluster")
	for _, name := range append(fileOptions, "command-config") {
		t.Flags().StringVar(&t.file, name, "", "`file` of client settings")
	}
	t.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
			return t.unsupported("the option " + unknown.GetSpecifiedName())
		}
		return cli.Usagef("%w", err)
	})
	t.Args = t.checkArgs
	return t
}

// checkArgs requires a cluster, and exactly the words of ValidArgs.
func (t *tool) checkArgs(_ *cobra.Command, args []string) error {
	for i, arg := range args {
		if i >= len(t.ValidArgs) || arg != t.ValidArgs[i] {
			return t.unsupported(arg)
		}
	}
	switch {
	case t.Flags().Changed("format"):
		return t.unsupported("--format")
	case len(args) < len(t.ValidArgs):
		return cli.Usagef("the argument %s is missing", t.ValidArgs[len(args)])
	case t.servers == "":
		return cli.Usagef("--bootstrap-server is missing")
	}
	return nil
}

func (t *tool) unsupported(what string) error {
	return cli.Usagef("%s.sh of this image does not support %s: use 'ottla %s'", t.Name(), what, t.instead)
}

// clusterArgs names the cluster to a command of Ottla. Kafka's clients skip a listener's
// name before an address.
func (t *tool) clusterArgs() []string {
	return []string{"--bootstrap-server=" + regexp.MustCompile(`[\w-]+://`).ReplaceAllString(t.servers, ""), "--command-config=" + t.file}
}

// connect tries again for the time of wait while no broker answers.
func (t *tool) connect(wait time.Duration) (*kgo.Client, error) {
	flags := &cobra.Command{}
	flags.SetContext(t.Context())
	connect := t.app.ClientFlags(flags)
	if err := flags.ParseFlags(t.clusterArgs()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.Context(), wait)
	defer cancel()
	for first := true; ; first = false {
		cl, err := connect()
		if !errors.Is(err, cli.ErrNoKafka) || ctx.Err() != nil {
			return cl, err
		}
		if first {
			t.app.Notef("ottla: %v; trying for %v", err, wait)
		}
		if !xsync.Sleep(ctx, 200*time.Millisecond) {
			return nil, err
		}
	}
}

// request connects, and runs the requests of a tool.
func (t *tool) request(wait time.Duration, run func(context.Context, *kgo.Client) error) error {
	cl, err := t.connect(wait)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), adminTimeout)
	defer cancel()
	return run(ctx, cl)
}
