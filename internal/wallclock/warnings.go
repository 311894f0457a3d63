package wallclock

import (
	"fmt"
	"time"

	"ottla/internal/config"
	"ottla/internal/health"
)

const clockRemedy = "correct the wrong clock. If the clock is right, run 'ottla config broker --set " + config.ClockConfirm + "=$(date +%s)' on a machine whose time you have checked"

// Warnings describes the clock of a node, which shows now.
func (s Status) Warnings(node int32, now time.Time) []health.Finding {
	switch {
	case s.Undecided:
		return []health.Finding{{
			Code:    health.ClocksDisagree,
			Node:    &node,
			Message: fmt.Sprintf("the clocks disagree and none has a majority, so nothing expires on node %d", node),
			Detail:  "its clock shows " + now.UTC().Format(time.RFC3339),
			Remedy:  clockRemedy,
		}}
	case s.StoppedMs > 0:
		return []health.Finding{{
			Code:    health.ClockGap,
			Node:    &node,
			Message: fmt.Sprintf("node %d was stopped for a long time or has a wrong clock. That time counts for expiry only when the node has run for an hour", node),
			Detail:  describeLead(s.StoppedMs) + " of the last run",
			Remedy:  clockRemedy,
		}}
	case s.AheadMs == 0:
		return nil
	case s.Alone:
		return []health.Finding{{
			Code:    health.ClockJumped,
			Node:    &node,
			Message: fmt.Sprintf("the clock of node %d has jumped, and nothing expires because of the jump", node),
			Detail:  describeLead(s.AheadMs),
			Remedy:  clockRemedy,
		}}
	default:
		return []health.Finding{Skewed(node, s.AheadMs)}
	}
}

// SilenceWarnings explains why nothing expires while all other nodes are silent.
func (c *Clock) SilenceWarnings(node int32, silent bool) []health.Finding {
	if !silent || c.Expiry() > 0 {
		return nil
	}
	return []health.Finding{{
		Code:    health.ClockNotCompared,
		Node:    &node,
		Message: fmt.Sprintf("node %d cannot compare its clock with any other, so nothing expires there", node),
		Remedy:  "restore its connections to the other nodes",
	}}
}

// Skewed is the finding about a clock that is far from the others. Any node may report it.
func Skewed(node int32, aheadMs int64) health.Finding {
	return health.Finding{
		Code:    health.ClockSkewed,
		Node:    &node,
		Message: fmt.Sprintf("the clock of node %d is far from the time of the cluster, which pauses expiry there", node),
		Detail:  describeLead(aheadMs),
		Remedy:  clockRemedy,
	}
}

func describeLead(ms int64) string {
	const day = 24 * 60 * 60 * 1000
	direction := "ahead"
	if ms < 0 {
		ms, direction = -ms, "behind"
	}
	if ms >= 2*day {
		return fmt.Sprintf("it is %.1f days %s", float64(ms)/day, direction)
	}
	return fmt.Sprintf("it is %s %s", config.FormatDuration((time.Duration(ms) * time.Millisecond).Round(time.Second)), direction)
}
