package tidy

import (
	"regexp"
	"strings"
)

// invariant matches the number of an invariant, such as R6, but no percentile.
var invariant = regexp.MustCompile(`\b[GLMNOPRTX][1-4]?\d\b`)

// Invariants finds comments that cite a number without a row in doc, the text of
// docs/invariants.md.
func Invariants(sources []Source, doc string) []Finding {
	var found []Finding
	for _, s := range sources {
		for _, group := range s.ast.Comments {
			for _, number := range invariant.FindAllString(group.Text(), -1) {
				if !strings.Contains(doc, "\n| "+number+" |") {
					found = append(found, Finding{s.at(group), number + " is not in docs/invariants.md: add its row"})
				}
			}
		}
	}
	return found
}
