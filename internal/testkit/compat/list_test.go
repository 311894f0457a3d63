package compat

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"ottla/internal/cli"
	"ottla/internal/client"
	"ottla/internal/health"
	nodecli "ottla/internal/node/cli"
)

var rewrite = flag.Bool("rewrite", false, "add what is new to the lists in testdata")

const (
	root     = "../../.."
	howToAdd = "go test ./internal/testkit/compat -rewrite"
)

// entries is a set of lines of a list.
type entries map[string]bool

func (e entries) addf(format string, args ...any) { e[fmt.Sprintf(format, args...)] = true }

// without returns the entries that other lacks, sorted.
func (e entries) without(other entries) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(e)), func(line string) bool { return other[line] })
}

func readList(t *testing.T, name string) entries {
	text, err := os.ReadFile(filepath.Join("testdata", name))
	check(t, err)
	listed := entries{}
	for line := range strings.Lines(string(text)) {
		listed[strings.TrimSpace(line)] = true
	}
	return listed
}

// checkList compares what the program offers with a list in testdata. An earlier
// release (-program) may offer less.
func checkList(t *testing.T, name string, offered entries) {
	t.Helper()
	listed := readList(t, name)
	if gone := listed.without(offered); len(gone) > 0 && *program == "" {
		t.Errorf("%s: removed or changed, although users rely on it:\n%s", name, strings.Join(gone, "\n"))
	}
	switch added := offered.without(listed); {
	case len(added) == 0:
	case *rewrite:
		maps.Copy(listed, offered)
		check(t, os.WriteFile(filepath.Join("testdata", name), []byte(strings.Join(listed.without(nil), "\n")+"\n"), 0o644))
	default:
		t.Errorf("%s: not listed yet; run `%s`:\n%s", name, howToAdd, strings.Join(added, "\n"))
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// commands returns all commands by their path, such as "ottla topic list".
func commands() map[string]*cobra.Command {
	all := map[string]*cobra.Command{}
	for queue := []*cobra.Command{nodecli.New(cli.Streams{}).Root}; len(queue) > 0; queue = append(queue[1:], queue[0].Commands()...) {
		all[queue[0].CommandPath()] = queue[0]
	}
	return all
}

func TestCommands(t *testing.T) {
	names, flags := entries{}, entries{}
	for path, cmd := range commands() {
		names[path] = true
		for _, alias := range cmd.Aliases {
			names.addf("%s = %s", path, alias)
		}
		add := func(f *pflag.Flag) {
			flags.addf("%s --%s %s", path, f.Name, f.Value.Type())
			if f.Shorthand != "" {
				flags.addf("%s --%s = -%s", path, f.Name, f.Shorthand)
			}
		}
		cmd.LocalFlags().VisitAll(add)
		cmd.InheritedFlags().VisitAll(add)
	}
	checkList(t, "commands.txt", names)
	checkList(t, "flags.txt", flags)
}

func TestConfigKeys(t *testing.T) {
	var list struct {
		Keys []struct{ Scope, Name, Type, Default string }
	}
	check(t, json.Unmarshal([]byte(newShell(t).must("config list --format json")), &list))
	keys, defaults := entries{}, entries{}
	for _, k := range list.Keys {
		keys.addf("%s %s %s", k.Scope, k.Name, k.Type)
		defaults.addf("%s %s %q", k.Scope, k.Name, k.Default)
	}
	checkList(t, "config.txt", keys)
	checkList(t, "defaults.txt", defaults)
}

// Alerts and scripts match the codes of findings and warnings.
func TestCodes(t *testing.T) {
	codes := entries{}
	for _, scope := range []health.Scope{health.OfCluster, health.OfNode, health.OfBucket, health.OfController, health.OfMigration} {
		for _, d := range scope.Definitions() {
			codes.addf("finding %s", d.Code)
		}
	}
	for _, w := range client.WarningCodes {
		codes.addf("warning %s", w.Code)
	}
	checkList(t, "codes.txt", codes)
}

func TestChartValues(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "packaging", "helm", "ottla", "values.yaml"))
	check(t, err)
	var all any
	check(t, yaml.Unmarshal(text, &all))
	values := entries{}
	values.addLeaves("", all)
	checkList(t, "chart.txt", values)
}

// addLeaves adds the path and the value of each leaf of a YAML document.
func (e entries) addLeaves(path string, value any) {
	members, _ := value.(map[string]any)
	if len(members) == 0 {
		e.addf("%s %q", path, fmt.Sprint(value))
	}
	for name, member := range members {
		e.addLeaves(path+"."+name, member)
	}
}
