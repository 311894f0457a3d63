package operations

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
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

// profilesFile exists only in an incident.
const profilesFile = "profiles.yaml"

var login = []string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=" + admin, "sasl.password=" + password}

// profile is what a profile would give to each command.
func (s *site) profile() []string {
	flags := []string{"-b", s.bootstrap(), "-X", client.RegistryURL + "=" + s.webURL(), "-X", client.RegistryUser + "=" + admin + ":" + password}
	return append(flags, loginFlags("-X")...)
}

func loginFlags(flag string) (flags []string) {
	for _, property := range login {
		flags = append(flags, flag, property)
	}
	return flags
}

// sourceLogin returns the flags that a line with --from needs.
func sourceLogin(line string) []string {
	if !strings.Contains(line, "--from") {
		return nil
	}
	return loginFlags("--from-property")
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

// execute runs a line to its end. It must print a JSON object.
func (w *world) execute(line string, flags []string) output {
	if w.standby == nil {
		w.journal.command("ottla %s", line)
	} else {
		w.journal.command("ottla %s -b %s", line, w.site.bootstrap())
	}
	out := w.invoke(line, flags, interruption{})
	out.decode(&struct{}{})
	return out
}

// invoke runs a line as the program would, and adds its warnings to the plan.
func (w *world) invoke(line string, flags []string, stop interruption) output {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour) // a quota can make it slow
	defer cancel()
	var stdout, stderr bytes.Buffer
	dial := stop.dialer(w.site.network.Host("operator"), cancel)
	streams := cli.Streams{In: strings.NewReader(""), Out: &stdout, Err: &stderr, ReadFile: w.readFile, Dial: dial, Env: []string{cli.ConfigEnv + "=" + profilesFile}}
	env := func(log *slog.Logger) broker.Env { return w.site.env(w.site.machines[0], log) }
	code := nodecli.NewWithEnv(streams, env).Execute(ctx, slices.Concat(strings.Fields(line), flags, []string{"--format", "json"}))
	out := output{code, stdout.String(), stderr.String()}
	w.journal.logf("exit code %d\n%s%s", code, out.stderr, out.stdout)
	if errors.Is(ctx.Err(), context.Canceled) {
		w.journal.command("# it is interrupted after %d requests", stop.requests)
	}

	time.Sleep(50 * time.Millisecond) // brokers learn of a change one by one, and no operator is faster

	var printed struct {
		Warnings client.Warnings `json:"plan_warnings"`
	}
	if json.Unmarshal(stdout.Bytes(), &printed) == nil {
		w.plan.given = append(w.plan.given, printed.Warnings...)
	}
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
