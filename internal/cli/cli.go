// Package cli implements the Ottla commands that are plain Kafka clients. They use
// franz-go, work against any Kafka, and import no server packages. Package node/cli
// adds the commands that run a node.
//
// Every command follows these rules:
//
//   - The exit code is 0 on success, 1 on failure (even of one item among many), and 2
//     on a usage or configuration error. get has 3 for a key without a value.
//   - --format json and yaml print exactly one object to standard output, even for an
//     empty result or an error. All other output goes to standard error.
//   - A command that may lose, skip, repeat or expose records calls Warn before it acts.
//   - Flags follow kcat where it has one (-b -t -o -e -c -f -J -K -D -Z -X), and use
//     Kafka's terms otherwise.
//
// Start reading at New and Execute. Each command has a file named after it
// (topic_create.go). Shared code is in client.go (connecting to a cluster),
// format.go (-f), input.go (what to produce), output.go and table.go. The requests
// that the console needs too are in package client.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"ottla/internal/client"
	"ottla/internal/config"
)

// The exit codes of every command.
const (
	ExitOK     = 0
	ExitFailed = 1 // the command or one of its items failed
	ExitUsage  = 2 // usage or configuration error; nothing was done
	// ExitNotFound is only for get: a complete search has found no value.
	ExitNotFound = 3
)

// Streams holds a command's I/O and environment. Tests pass buffers.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
	// InTTY and OutTTY are true if In and Out are an interactive terminal.
	InTTY, OutTTY bool
	// Env is the environment, each "NAME=value".
	Env []string
	// Program is the name that the program was invoked with, for commands that users
	// paste.
	Program string
	// ReadFile reads a file that the user named.
	ReadFile func(name string) ([]byte, error)
	// WriteFile replaces a file that only the user may read, and creates its directory. If it
	// is nil, files cannot be written.
	WriteFile func(name string, content []byte) error
	// LockFile waits until no other command has locked a file. Single sign-on needs it.
	LockFile func(ctx context.Context, name string) (io.Closer, error)
	// Dial, if set, opens the connections to brokers and registries that have no TLS.
	// Tests reach a cluster in memory with it.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
}

// Getenv returns the value of an environment variable, or "" if it is not set. The
// last entry wins.
func (s Streams) Getenv(name string) (value string) {
	for _, line := range s.Env {
		if rest, ok := strings.CutPrefix(line, name+"="); ok {
			value = rest
		}
	}
	return value
}

// App is the command line: the tree of commands and where they write.
type App struct {
	Streams
	// Root is the command `ottla`; package node adds its own to it.
	Root *cobra.Command

	noting   sync.Mutex      // serializes Notef, and guards warnings
	warnings client.Warnings // nil until Warn is called
	format   string
	printed  bool // the JSON object has been printed

	completions []flagCompletion
	profileNote sync.Once
}

// New builds the tree of client commands.
func New(s Streams) *App {
	if s.Program == "" {
		s.Program = "ottla"
	}
	a := &App{Streams: s}
	a.Root = &cobra.Command{
		Use:           "ottla",
		Short:         "Apache Kafka as one program: a broker and the tools for it",
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          usageArgs(cobra.NoArgs),
		Example: example(`
# a broker on 127.0.0.1:9092 with its data in ./ottla-data
ottla serve
# in another terminal
echo hello | ottla produce greetings
ottla consume greetings`),
	}
	version := a.Root.Flags().Bool("version", false, "print the version")
	a.Root.RunE = func(cmd *cobra.Command, _ []string) error {
		if *version {
			return a.version().RunE(cmd, nil)
		}
		return cmd.Help()
	}
	a.Root.SetIn(s.In)
	a.Root.SetGlobalNormalizationFunc(normalizeFlag)
	a.Root.SetOut(s.Out)
	a.Root.SetErr(s.Err)
	a.Root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usage(err) })
	help := a.Root.HelpFunc()
	a.Root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if unknownCommand(cmd) == nil {
			help(cmd, args)
		}
	})
	a.Root.PersistentFlags().StringVar(&a.format, "format", "text", "output format: text, json or yaml")
	a.Root.PersistentPreRunE = func(*cobra.Command, []string) error { return a.checkFormat() }
	a.addCommands()
	return a
}

func (a *App) checkFormat() error {
	switch a.format {
	case "text", "json", "yaml":
		return nil
	}
	bad := a.format
	a.format = "text"
	return usagef("--format %s: must be text, json or yaml", bad)
}

// structured reports whether the output format is JSON or YAML.
func (a *App) structured() bool { return a.format == "json" || a.format == "yaml" }

// Execute runs the command given by args and returns the exit code. It is the only
// place that reports an error to the user.
func (a *App) Execute(ctx context.Context, args []string) int {
	a.Root.SetArgs(args)
	a.registerCompletions(args)
	cmd, err := a.Root.ExecuteContextC(ctx)
	if err = cmp.Or(unknownCommand(cmd), err); err == nil {
		return ExitOK
	}
	a.report(cmd, suggestFlag(cmd, err))
	if advised, ok := errors.AsType[*advisedError](err); ok {
		a.Notef("\n%s", advised.advice)
	}
	switch {
	case isUsage(err):
		return ExitUsage
	case errors.Is(err, client.ErrNoValue):
		return ExitNotFound
	}
	return ExitFailed
}

// report prints err once: on standard error always, and as the JSON object
// when the command has not printed one.
func (a *App) report(cmd *cobra.Command, err error) {
	if errors.Is(err, errItems) {
		return
	}
	first, _, _ := strings.Cut(client.Explain(err), "\n")
	fmt.Fprintf(a.Err, "ottla: %s\n", first)
	var u *client.InputError
	if errors.As(err, &u) {
		fmt.Fprintf(a.Err, "See '%s --help'.\n", cmd.CommandPath())
	}
	if a.objectWanted(cmd) && !a.printed {
		a.printObject(struct {
			Error *client.Problem `json:"error"`
		}{client.NewProblem(err, "")})
	}
}

// objectWanted is like structured, but also works if flag parsing failed partway.
func (a *App) objectWanted(cmd *cobra.Command) bool {
	if f := cmd.Flag("format"); f != nil && (f.Value.String() == "json" || f.Value.String() == "yaml") {
		return true
	}
	return a.structured()
}

func usage(err error) error {
	if err == nil {
		return nil
	}
	return &client.InputError{Err: err}
}

func usagef(format string, args ...any) error { return usage(fmt.Errorf(format, args...)) }

// isUsage reports whether err is a usage or configuration error.
func isUsage(err error) bool {
	var u *client.InputError
	var c *config.Error
	return errors.As(err, &u) || errors.As(err, &c)
}

// usageArgs turns a wrong argument count into a usage error.
func usageArgs(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		if err != nil && strings.Contains(err.Error(), "arg(s)") { // Cobra's text counts the arguments, but does not name them
			return usagef("the number of arguments is wrong (%d). Use: %s", len(args), cmd.UseLine())
		}
		return usage(err)
	}
}

// UsageArgs is usageArgs for the commands of other packages.
func UsageArgs(check cobra.PositionalArgs) cobra.PositionalArgs { return usageArgs(check) }

// Usagef returns a usage error, formatted like fmt.Errorf.
func Usagef(format string, args ...any) error { return usagef(format, args...) }

// ErrItems is returned by a command that has already reported its failed items.
var ErrItems = errItems

// errItems is returned by a command that has already reported its failed items.
var errItems = errors.New("some items failed")

// example formats an example for help output. It trims the leading newline and indents
// each line by two spaces.
func example(text string) string {
	return "  " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n  ")
}
