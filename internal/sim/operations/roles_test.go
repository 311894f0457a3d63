package operations

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/topicrule"
)

// excusedRoles has the traits that no topic of the application is created with.
var excusedRoles = map[string]string{
	"internal":  "the brokers create such topics for the application's groups, transactions and schemas",
	"restoring": "a topic has it during each restore",
	"audit":     "no application reads it",
	"mirrored":  "the topics of the standby have it",
	"protected": "it only refuses the deletions and mirrors that the sequences need",
}

func TestEachRoleIsDrawnOrExcused(t *testing.T) {
	for _, trait := range topicrule.All {
		drawn := slices.ContainsFunc(topics, func(spec topicSpec) bool { return strings.Contains(spec.flags, "-c "+trait.Config+"=") })
		if excused := excusedRoles[trait.Name] != ""; drawn == excused {
			t.Errorf("%s: either give the role to one of topics, or add it to excusedRoles", trait.Name)
		}
	}
}
