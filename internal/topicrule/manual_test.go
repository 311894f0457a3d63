package topicrule

import (
	"fmt"
	"testing"

	"ottla/internal/testkit/golden"
)

// Package controller tests the rules through each change that can break them.
func TestManualListsTheConflicts(t *testing.T) {
	text := "\n| role or mode | given by |\n|---|---|\n"
	for _, trait := range All {
		by := "its name"
		if trait.Config != "" {
			by = "`" + trait.Config + "`"
		}
		text += fmt.Sprintf("| %s | %s |\n", trait.Name, by)
	}
	text += "\n| pair | verdict | reason | remedy |\n|---|---|---|---|\n"
	for _, c := range Conflicts {
		verdict := map[Changes]string{warned: "warns", AnyChange: "refused"}[c.Refuses]
		text += fmt.Sprintf("| %s, %s | %s | %s | %s |\n", c.First.Trait().Name, c.Second.Trait().Name, verdict, fmt.Sprintf(c.Problem, "T"), c.Remedy)
	}
	golden.Page(t, "../../docs/topic-roles.md", "internal/topicrule", text)
}
