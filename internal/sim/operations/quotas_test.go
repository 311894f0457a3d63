package operations

import (
	"slices"
	"testing"

	"ottla/internal/testkit/race"
)

// A reversal that takes a throttled answer for the end of a log saves only some records, and cuts off all.
func TestReversalUnderAQuota(t *testing.T) {
	race.Skip(t)
	t.Parallel()
	failover := Step{action: action{run: func(w *world, c choice) bool {
		w.failoverAfter(c, func() { w.mirror("pause", "") })
		if n := len(w.standby.unmirrored[payments]); n < 2 {
			t.Errorf("the failover leaves only %d payments to save", n)
		}
		return true
	}}}
	result := runInBubble(t, Sequence{
		TwoSites: true, Writers: []string{"payments"}, Quotas: []string{reversalReads},
		Steps: []Step{failover, {action: actionNamed("reverse")}},
	})
	if result.Failure != nil || !slices.Contains(result.Ran, "reverse") {
		t.Errorf("%v, after the commands %q", result.Failure, result.Commands)
	}
}

func TestModelReadsAllUnderAQuota(t *testing.T) {
	race.Skip(t)
	t.Parallel()
	throttle := Step{action: action{run: func(w *world, _ choice) bool {
		w.ottla("quota set --user bank consumer_byte_rate=100")
		w.settings = w.readSettings()
		return true
	}}}
	if failure := runInBubble(t, Sequence{Writers: []string{"payments"}, Steps: []Step{throttle}}).Failure; failure != nil {
		t.Error(failure)
	}
}
