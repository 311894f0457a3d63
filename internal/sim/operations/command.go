package operations

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"time"

	"ottla/internal/broker"
	"ottla/internal/cli"
	"ottla/internal/client"
	nodecli "ottla/internal/node/cli"
)

// output is what a command has printed.
type output struct {
	code           int
	stdout, stderr string
}

var login = []string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=" + admin, "sasl.password=" + password}

// profile is what a profile would give to each command.
func (s *site) profile() []string {
	flags := []string{"-b", s.bootstrap(), "-X", client.RegistryURL + "=" + s.webURL(), "-X", client.RegistryUser + "=" + admin + ":" + password}
	for _, property := range login {
		flags = append(flags, "-X", property)
	}
	return flags
}

// ottla runs a command that must succeed. No argument has a space.
func (w *world) ottla(format string, args ...any) output {
	out := w.try(format, args...)
	w.mustSucceed(out)
	return out
}

func (w *world) mustSucceed(out output) {
	if out.code != cli.ExitOK {
		fail(refused, "", "the last command fails: %s", strings.TrimSpace(out.stderr))
	}
}

// try runs a command that may fail.
func (w *world) try(format string, args ...any) output {
	return w.execute(fmt.Sprintf(format, args...), w.site.profile())
}

// execute runs a line as the program would, and adds its warnings to the plan.
func (w *world) execute(line string, flags []string) output {
	if w.standby == nil {
		w.journal.command("ottla %s", line)
	} else {
		w.journal.command("ottla %s -b %s", line, w.site.bootstrap())
	}
	var stdout, stderr bytes.Buffer
	streams := cli.Streams{In: strings.NewReader(""), Out: &stdout, Err: &stderr, ReadFile: w.readFile, Dial: w.site.clientHost().Dial}
	env := func(log *slog.Logger) broker.Env { return w.site.env(w.site.machines[0], log) }
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour) // a quota can make it slow
	defer cancel()
	code := nodecli.NewWithEnv(streams, env).Execute(ctx, slices.Concat(strings.Fields(line), flags, []string{"--format", "json"}))
	out := output{code, stdout.String(), stderr.String()}
	w.journal.logf("exit code %d\n%s%s", code, out.stderr, out.stdout)

	time.Sleep(50 * time.Millisecond) // brokers learn of a change one by one, and no operator is faster

	var printed struct {
		Warnings client.Warnings `json:"plan_warnings"`
	}
	out.decode(&printed)
	w.plan.given = append(w.plan.given, printed.Warnings...)
	return out
}

func (o output) decode(result any) {
	if err := json.Unmarshal([]byte(o.stdout), result); err != nil {
		fail(refused, "", "the last command prints no JSON object: %v; %s", err, o.stderr)
	}
}

func (w *world) readFile(name string) ([]byte, error) {
	text, exists := w.files[name]
	if !exists {
		return nil, fs.ErrNotExist
	}
	return []byte(text), nil
}
