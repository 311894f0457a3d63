package operations

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/testkit/race"
)

func TestStatusLeadsToAWorkingStandby(t *testing.T) {
	race.Skip(t)
	t.Parallel()
	for slip, command := range map[string]string{"probe": "ottla mirror resume standby --save-records", "outage": "ottla mirror reverse", "wrong-undo": "ottla mirror reverse"} {
		t.Run(slip, func(t *testing.T) {
			t.Parallel()
			result := runInBubble(t, Sequence{Seed: 4, TwoSites: true, Writers: []string{"payments"}, Slips: []Slip{{slip, 1}}})
			advised := slices.ContainsFunc(result.Commands, func(line string) bool { return strings.HasPrefix(line, command) })
			if result.Failure != nil || !advised {
				t.Errorf("want no failure and %q, got %v after:\n%s", command, result.Failure, strings.Join(result.Commands, "\n"))
			}
		})
	}
}
