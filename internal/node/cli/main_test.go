package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"ottla/internal/cli"
)

func allCommands() []*cobra.Command {
	all := []*cobra.Command{New(cli.Streams{}).Root}
	for i := 0; i < len(all); i++ {
		all = append(all, all[i].Commands()...)
	}
	return all
}

func TestAllFlagsTakeUnits(t *testing.T) {
	for _, cmd := range allCommands() {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			var values map[string]string
			if f.Value.Type() == "duration" {
				values = map[string]string{"1 day 2h": "26h0m0s", "1w": "168h0m0s", "1.5us": "1.5µs", "0": "0"}
			} else if strings.HasSuffix(f.Name, "bytes") && f.Value.Type() != "bool" {
				values = map[string]string{"1.5 KiB": "1536", "2MB": "2000000", "7": "7"}
			}
			for text, want := range values {
				if err := f.Value.Set(text); err != nil || f.Value.String() != want {
					t.Errorf("%s --%s %s: %s, %v", cmd.CommandPath(), f.Name, text, f.Value, err)
				}
			}
		})
	}
}

func TestMisspeltCommandBeforeFlags(t *testing.T) {
	for _, cmd := range allCommands() {
		if !cmd.HasSubCommands() {
			continue
		}
		meant := cmd.Commands()[0].Name()
		for _, flags := range []string{"-b x", "more --unknown", "--help"} {
			args := strings.Fields(cmd.CommandPath() + " " + meant + "x " + flags)[1:]
			code, out, errs := call(t, cli.Streams{}, args...)
			if code != cli.ExitUsage || out != "" || !strings.Contains(errs, `unknown command "`+meant+`x"`) {
				t.Errorf("%s: exit %d, %s", args, code, errs)
			}
		}
	}
}

func TestHelpGroupsAllCommands(t *testing.T) {
	for _, cmd := range New(cli.Streams{}).Root.Commands() {
		if cmd.GroupID == "" {
			t.Errorf("%s is in no group of --help: add it with App.Add", cmd.Name())
		}
	}
	if _, out, _ := call(t, cli.Streams{}, "--help"); !strings.Contains(out, cli.NodeCommands) || strings.Contains(out, "Additional Commands") {
		t.Errorf("the help is:\n%s", out)
	}
}
