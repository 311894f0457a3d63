package budgets

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/config"
	"ottla/internal/testkit/golden"
)

func TestEachShareOfMemoryIsABudget(t *testing.T) {
	shares, names := map[config.MemoryShare]bool{}, map[string]bool{}
	for b, row := range table {
		if row.Name == "" || names[row.Name] || row.Unit == "" || row.Key == "" || row.What == "" || row.AtLimit == "" || row.advice == "" && row.kind != cache {
			t.Errorf("row %d is incomplete, or its name is taken: %+v", b, row)
		}
		if names[row.Name] = true; row.share != nil {
			shares[*row.share] = true
		}
	}
	if len(shares) != int(config.MemoryShares) {
		t.Errorf("%d of %d shares have a row", len(shares), config.MemoryShares)
	}
}

func TestAdviceNamesTheRestartThatAKeyNeeds(t *testing.T) {
	lower := regexp.MustCompile(`lower (\w+(?:\.\w+)+)( and restart)?`)
	for _, row := range table {
		for _, match := range lower.FindAllStringSubmatch(row.advice, -1) {
			key, known := config.Lookup(config.ScopeBroker, match[1])
			if dynamic := key.Dynamic == config.PerBroker || key.Dynamic == config.ClusterWide; !known || dynamic != (match[2] == "") {
				t.Errorf("%s: %q; the key is known: %t, and dynamic: %t", row.Name, row.advice, known, dynamic)
			}
		}
	}
}

func TestEachBudgetIsFilledByATest(t *testing.T) {
	files, err := filepath.Glob("../*/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	filled, want := map[string]bool{}, regexp.MustCompile(`budgettest\.Want\(.*, budgets\.(\w+),`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range want.FindAllSubmatch(text, -1) {
			filled[string(match[1])] = true
		}
	}
	if len(filled) != int(Count) {
		t.Errorf("budgettest.Want checks %d of %d budgets: %v", len(filled), Count, filled)
	}
}

func TestManualListsTheBudgets(t *testing.T) {
	var page strings.Builder
	page.WriteString("\n## The budgets\n\n| budget | what counts | set by | at the limit | health warns |\n|---|---|---|---|---|\n")
	warns := map[kind]string{limit: "at 80 %", limitWithFinding: "at 80 %", queue: "after a minute at 80 %", cache: "never"}
	code := strings.NewReplacer("__consumer_offsets", "`__consumer_offsets`", "/metrics", "`/metrics`")
	for _, row := range table {
		fmt.Fprintf(&page, "| `%s` | %s | `%s` | %s | %s |\n", row.Name, code.Replace(row.What), row.Key, row.AtLimit, warns[row.kind])
	}
	page.WriteString("\n## The shares of memory\n\n| budget | share of `ottla.memory.max` | of 256 MiB | of 1 GiB | of 4 GiB | if the memory is unknown |\n|---|---|---|---|---|---|\n")
	for _, row := range table {
		if row.share == nil {
			continue
		}
		fmt.Fprintf(&page, "| `%s` | %s |", row.Name, row.share.Rule())
		for _, total := range []int64{256 << 20, 1 << 30, 4 << 30, 0} {
			if size := (Use{Limit: row.share.Of(total)}); size.Unlimited() {
				page.WriteString(" no limit |")
			} else {
				fmt.Fprintf(&page, " %d MiB |", size.Limit>>20)
			}
		}
		page.WriteString("\n")
	}
	golden.Page(t, "../../docs/limits.md", "internal/budgets/table.go", page.String())
}
