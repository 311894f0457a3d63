package operations

import (
	"slices"
	"testing"

	"ottla/internal/client"
	"ottla/internal/testkit/race"
)

// untold is a step that runs commands without telling the model, and whose warnings nobody sees.
func untold(lines ...string) Step {
	return Step{action: action{run: func(w *world, _ choice) bool {
		for _, line := range lines {
			w.ottla("%s", line)
		}
		w.plan = plan{}
		return true
	}}}
}

func TestModelNoticesEachDeparture(t *testing.T) {
	race.Skip(t)
	for want, steps := range map[Kind][]Step{
		lost:    {untold("topic trim bank.payments --before end --execute")},
		skipped: {untold("group reset-offsets shop.workers --topic shop.jobs --to-latest --execute")},
		doubled: {{action: idle}, untold("group reset-offsets bank.booking --topic bank.payments --to-earliest --execute")},
		stuck:   {untold("topic trim shop.jobs.later --before end --execute")},
		changed: {untold("quota set --user bank producer_byte_rate=1000000")},
		unwarned: {{action: action{run: func(w *world, _ choice) bool {
			w.mustWarn(true, client.RecordsDeleted, jobs)
			return true
		}}}},
		needless: {{action: action{run: func(w *world, _ choice) bool {
			w.ottla("topic delete %s --dry-run", payments)
			return true
		}}}},
	} {
		t.Run(string(want), func(t *testing.T) {
			t.Parallel()
			got := runInBubble(t, Sequence{Writers: []string{"payments", "jobs", "delayed jobs"}, Steps: steps}).Failure
			if got == nil || got.Kind != want {
				t.Errorf("the failure is %v", got)
			}
		})
	}
}

func TestShrinkLeavesTheCommandsThatMatter(t *testing.T) {
	race.Skip(t)
	t.Parallel()
	const line = "topic trim bank.payments --before end --execute"
	run := func(s Sequence) Result { return runInBubble(t, s) }
	drawn := Sequence{Writers: []string{"jobs", "payments"}, Steps: []Step{{action: actionNamed("restart")}, untold(line)}}
	shrunk, result := Shrink(drawn, run(drawn), run)
	if !slices.Equal(result.Commands, []string{"ottla " + line}) || !slices.Equal(shrunk.Writers, []string{"payments"}) {
		t.Errorf("left are the commands %q and the writers %q", result.Commands, shrunk.Writers)
	}
}
