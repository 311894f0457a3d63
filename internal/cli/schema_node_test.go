package cli

import (
	"strings"
	"testing"

	"ottla/internal/testkit/golden"
	"ottla/ottlatest"
)

// TestSchemaCommands types commands at a node. What follows " < " is standard input.
func TestSchemaCommands(t *testing.T) {
	t.Parallel()
	golden.Run(t, "testdata/schema.txt", func(t *testing.T, told *golden.Output) func(golden.Command) {
		node := ottlatest.Start(t, ottlatest.With(map[string]string{"ottla.http.listener": "127.0.0.1:0"}))
		env := []string{BootstrapEnv + "=" + node.Addr(), RegistryEnv + "=http://" + node.HTTPAddr()}
		return func(c golden.Command) {
			line, input, _ := strings.Cut(c.Rest, " < ")
			code, out, errs := run(t, Streams{Env: env, In: strings.NewReader(input)}, strings.Fields(line)...)
			for line := range strings.Lines(out + errs) {
				if line = strings.TrimSuffix(line, "\n"); strings.Contains(line, "\x00") {
					told.Line("%q", line)
				} else {
					told.Line("%s", line)
				}
			}
			if code != 0 {
				told.Line("exit %d", code)
			}
		}
	})
}

// TestConsumeWithoutRegistry: records stay as they are, with one note.
func TestConsumeWithoutRegistry(t *testing.T) {
	t.Parallel()
	const records = "\x00\x00\x00\x00\x01a\n\x00\x00\x00\x00\x02b\n"
	s := Streams{Env: []string{BootstrapEnv + "=" + ottlatest.Start(t).Addr()}, In: strings.NewReader(records)}
	run(t, s, "produce", "t")
	if code, out, errs := run(t, s, "consume", "t", "-e"); code != 0 || out != records || strings.Count(errs, "no schema registry") != 1 {
		t.Errorf("exit %d, %q, %s", code, out, errs)
	}
	if code, out, errs := run(t, s, "consume", "t", "-e", "--decode"); code != 1 || out != "" {
		t.Errorf("--decode: exit %d, %q, %s", code, out, errs)
	}
}

func TestTypedValues(t *testing.T) {
	t.Parallel()
	node := ottlatest.Start(t, ottlatest.With(map[string]string{"ottla.http.listener": "127.0.0.1:0"}))
	env := []string{BootstrapEnv + "=" + node.Addr(), RegistryEnv + "=http://" + node.HTTPAddr()}
	for _, c := range []struct{ command, input, want string }{
		{"schema create t-value --type avro", `{"type":"record","name":"R","fields":[{"name":"sum","type":{"type":"bytes","logicalType":"decimal","precision":10,"scale":2}}]}`, "has id 1"},
		{"produce t --schema latest --typed", `{"sum":"9.99"}`, "1 of 1"},
		{"produce t --schema latest", `{"sum":"9.99"}`, `field sum: "9.99" is stored as 9593306.17`},
		{"produce t --schema latest", `{"Sum":1}`, "there is no field Sum; did you mean sum?"},
		{"consume t -e --typed -f %s", "", `{"sum":9.99}{"sum":9593306.17}`},
		{"consume t -e -f %s", "", `{"sum":"\u0003\u00e7"}{"sum":"9.99"}`},
		{"produce t --typed", "1", "--typed needs --schema"},
		{"consume t -e --typed --raw", "", "exclude each other"},
	} {
		if _, out, errs := run(t, Streams{Env: env, In: strings.NewReader(c.input)}, strings.Fields(c.command)...); !strings.Contains(out+errs, c.want) {
			t.Errorf("%s: %s%s, want %s", c.command, out, errs, c.want)
		}
	}
}
