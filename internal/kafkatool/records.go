package kafkatool

import (
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ottla/internal/cli"
)

// recordsTool translates its options into those of ottla produce or consume.
type recordsTool struct {
	*tool
	topic     string
	args      []string
	keyed     bool
	separator string
}

// newRecordsTool defines what producer and consumer share. keyProperty is the property
// of the option lineOption that puts keys into the lines.
func newRecordsTool(app *cli.App, role, instead, lineOption, keyProperty string) *recordsTool {
	t := &recordsTool{tool: newTool(app, "kafka-console-"+role, instead, role+".config"), separator: "\t"}
	t.Flags().Func("topic", "`name` of the topic", once(&t.topic))
	t.rename(role+"-property", "property")
	t.rename("command-property", "property")
	for _, option := range []string{"property", lineOption} {
		t.Flags().Func(option, keyProperty+"=true or key.separator=TEXT", func(property string) (err error) {
			switch name, value, _ := strings.Cut(property, "="); name {
			case keyProperty:
				t.keyed, err = strconv.ParseBool(value)
			case "key.separator":
				t.separator = value
			default:
				err = t.unsupported(name)
			}
			return err
		})
	}
	return t
}

// rename defines an option of Kafka that is a flag of Ottla's command.
func (t *recordsTool) rename(option, flag string) {
	t.Flags().Func(option, "as --"+flag+" of ottla "+t.instead, func(value string) error {
		t.args = append(t.args, "--"+flag+"="+value)
		return nil
	})
}

// run runs Ottla's command. If idle is positive, the command ends
// when it has printed nothing for so long.
func (t *recordsTool) run(idle time.Duration, args ...string) error {
	if t.topic == "" {
		return cli.Usagef("--topic is missing")
	}
	if t.keyed {
		args = append(args, "--key-delimiter="+strings.ReplaceAll(t.separator, `\`, `\\`))
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	streams := t.app.Streams
	if idle > 0 {
		timer := time.AfterFunc(idle, cancel)
		defer timer.Stop()
		streams.Out = idleWriter{streams.Out, timer, idle}
	}
	root := cli.New(streams).Root
	root.SetArgs(slices.Concat([]string{t.instead}, t.clusterArgs(), t.args, args, []string{"--", t.topic}))
	return root.ExecuteContext(ctx)
}

// idleWriter lets a timer run between writes.
type idleWriter struct {
	io.Writer
	timer *time.Timer
	idle  time.Duration
}

func (w idleWriter) Write(p []byte) (int, error) {
	w.timer.Stop()
	defer w.timer.Reset(w.idle)
	return w.Writer.Write(p)
}

func consoleProducer(app *cli.App) *cobra.Command {
	t := newRecordsTool(app, "producer", "produce", "reader-property", "parse.key")
	t.rename("request-required-acks", "acks")
	t.rename("compression-codec", "compression")
	t.RunE = func(*cobra.Command, []string) error { return t.run(0, "--quiet") }
	return t.Command
}

func consoleConsumer(app *cli.App) *cobra.Command {
	t := newRecordsTool(app, "consumer", "consume", "formatter-property", "print.key")
	t.rename("max-messages", "count")
	for _, same := range []string{"group", "partition", "isolation-level"} {
		t.rename(same, same)
	}
	offset := t.Flags().String("offset", "latest", "where to begin: earliest, latest or an offset")
	fromBeginning := t.Flags().Bool("from-beginning", false, "begin at the first record")
	idle := t.Flags().Uint32("timeout-ms", 0, "end when no record has come for so long")
	t.MarkFlagsMutuallyExclusive("offset", "from-beginning")
	t.RunE = func(*cobra.Command, []string) error {
		if *fromBeginning {
			*offset = "earliest"
		}
		return t.run(time.Duration(*idle)*time.Millisecond, "--offset="+*offset, "--raw")
	}
	return t.Command
}
