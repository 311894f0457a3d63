package cli

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"ottla/internal/cli"
	"ottla/ottlatest"
)

var (
	quotedCommand = regexp.MustCompile("['`]ottla ([a-z][^'`]*)['`]")
	formatVerb    = regexp.MustCompile(`%(\[\d\])?[a-z]`)
)

// textOf joins the strings of a sum. Any other operand becomes "1", which most flags accept.
func textOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		return textOf(e.X) + textOf(e.Y)
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return formatVerb.ReplaceAllString(text, "1")
	}
	return "1"
}

// commandsIn returns the quoted commands in the strings of a Go file.
func commandsIn(path string) (lines []string, _ error) {
	source, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(source), "ottla ") {
		return nil, err
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for node := range ast.Preorder(file) {
		if e, ok := node.(ast.Expr); ok {
			for _, match := range quotedCommand.FindAllStringSubmatch(textOf(e), -1) {
				lines = append(lines, match[1])
			}
		}
	}
	return lines, nil
}

// parseCommand accepts a command or a last flag without its arguments: a text may only name it.
func parseCommand(line string) error {
	cmd, rest, err := New(cli.Streams{}).Root.Find(strings.Fields(line))
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); strings.HasPrefix(fmt.Sprint(err), "flag needs an argument") {
		return nil
	} else if err != nil || cmd.Flags().NArg() == 0 {
		return err
	}
	if cmd.HasSubCommands() && cmd.Args == nil {
		return fmt.Errorf("%s has no command %s", cmd.CommandPath(), cmd.Flags().Arg(0))
	}
	return cmd.ValidateArgs(cmd.Flags().Args())
}

func TestQuotedCommandsExist(t *testing.T) {
	files := map[string]string{}
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		lines, err := commandsIn(path)
		for _, line := range lines {
			files[line] = path
		}
		return err
	})
	if err != nil || files["bucket adopt --execute"] == "" {
		t.Fatalf("found %d commands, %v", len(files), err)
	}
	for line, path := range files {
		if err := parseCommand(line); err != nil {
			t.Errorf("%s: 'ottla %s': %v", path, line, err)
		}
	}
	for _, wrong := range []string{"buckets", "bucket adapt", "cluster elected", "bucket repair --execute"} {
		if parseCommand(wrong) == nil {
			t.Errorf("'ottla %s' is accepted", wrong)
		}
	}
}

func TestTooFewReplicasAreRaisedAsAdvised(t *testing.T) {
	cluster := ottlatest.Start(t, ottlatest.Nodes(3), ottlatest.With(map[string]string{
		"offsets.topic.replication.factor": "2", "offsets.topic.num.partitions": "1", "min.insync.replicas": "1", "group.initial.rebalance.delay.ms": "0",
	}))
	o := &operator{T: t}
	o.node.Bootstrap = strings.Join(cluster.Addrs(), ",")
	o.want("topic create single -r 1", 0, "")
	o.want("topic create raised -r 2 -c min.insync.replicas=2", 0, "")
	o.want("topic create lowered -r 2 -c min.insync.replicas=2", 0, "")
	o.want("produce single", 0, "")
	o.want("consume single -g g -c 2", 0, "a\nb\n")
	const alter = "'ottla topic alter TOPIC --replication-factor 3 --execute'"
	for _, advice := range []string{
		"(single). With three brokers, run " + alter, "(__consumer_offsets). Run " + alter, "(lowered, raised). Add replicas, or lower min.insync.replicas",
	} {
		o.awaitOutput("cluster health", with(advice))
	}
	o.want("topic alter single raised __consumer_offsets --replication-factor 3 --execute", 0, "")
	o.want("topic config lowered --set min.insync.replicas=1", 0, "")
	o.awaitOutput("cluster health --format json", with(`"warnings": []`))
}
