package health

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/testkit/golden"
)

var sections = []struct {
	scope Scope
	title string
}{
	{OfCluster, "Quorum, replicas and the check itself"},
	{OfNode, "Nodes and their services"},
	{OfBucket, "Tiering, backup and restores"},
	{OfController, "Sick brokers and balancing"},
	{OfMigration, "Migration"},
}

func TestCodesAreUniqueAndExplained(t *testing.T) {
	seen, snakeCase := map[Code]bool{}, regexp.MustCompile(`^[a-z]+(_[a-z]+)*$`)
	for _, rows := range definitions {
		for _, d := range rows {
			if seen[d.Code] || !snakeCase.MatchString(d.Code.name) || d.Meaning == "" || d.Remedy == "" {
				t.Errorf("%+v needs a name of its own in lower_snake_case, a meaning and a remedy", d)
			}
			seen[d.Code] = true
		}
	}
}

func TestManualListsTheCodes(t *testing.T) {
	const file = "../../docs/findings.md"
	if len(sections) != len(definitions) {
		t.Fatal("each scope needs a section")
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, tables, _ := strings.Cut(string(got), "<!--")
	var want []byte
	for _, s := range sections {
		want = fmt.Appendf(want, "\n## %s\n\nScope `%s`.\n\n| code | meaning | remedy |\n|---|---|---|\n", s.title, s.scope)
		for _, d := range s.scope.Definitions() {
			want = fmt.Appendf(want, "| `%s` | %s | %s |\n", d.Code, d.Meaning, d.Remedy)
		}
	}
	for _, row := range regexp.MustCompile("(?m)^\\| `\\w+`").FindAllString(tables, -1) {
		if !strings.Contains(string(want), "\n"+row) {
			t.Fatalf("the code %s is gone, and alerts may rely on it; if no release has it, delete its row in %s", row[2:], file)
		}
	}
	golden.Page(t, file, "internal/health/codes.go", string(want))
}
