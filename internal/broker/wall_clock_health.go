package broker

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/health"
)

const clockRemedy = "correct the wrong clock; if it is right, run 'ottla config broker --set " + config.ClockConfirm +
	"=$(date +%s)' on a machine whose time you have checked"

// clockWarnings describes the own clock.
func (n *Node) clockWarnings() []health.Finding {
	switch s := n.wall.Status(); {
	case s.Undecided:
		return []health.Finding{{
			Message: fmt.Sprintf("the clocks disagree and none has a majority, so nothing expires on node %d", n.static.NodeID),
			Detail:  "its clock shows " + n.env.Now().UTC().Format(time.RFC3339),
			Remedy:  clockRemedy,
		}}
	case s.StoppedMs > 0:
		return []health.Finding{{
			Message: fmt.Sprintf("node %d was stopped for long or has a wrong clock, so that time counts for expiry only an hour after its start",
				n.static.NodeID),
			Detail: describeLead(s.StoppedMs) + " of the last run",
			Remedy: clockRemedy,
		}}
	case s.AheadMs == 0:
		return nil
	case s.Alone:
		return []health.Finding{{
			Message: fmt.Sprintf("the clock of node %d has jumped, and nothing expires because of the jump", n.static.NodeID),
			Detail:  describeLead(s.AheadMs),
			Remedy:  clockRemedy,
		}}
	default:
		return []health.Finding{farClock(n.static.NodeID, s.AheadMs)}
	}
}

func (n *Node) silentClockWarnings(silent bool) []health.Finding {
	if !silent || n.wall.Expiry() > 0 {
		return nil
	}
	return []health.Finding{{
		Message: fmt.Sprintf("node %d cannot compare its clock with any other, so nothing expires there", n.static.NodeID),
		Remedy:  "restore its connections to the other nodes",
	}}
}

// farClock has the same message on all nodes, so that a client shows it once.
func farClock(node int32, aheadMs int64) health.Finding {
	return health.Finding{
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
	return fmt.Sprintf("it is %v %s", (time.Duration(ms) * time.Millisecond).Round(time.Second), direction)
}

// reportClocks also names other nodes, because no client asks a dedicated controller. It logs
// what has changed since the warnings that it returned last.
func (n *Node) reportClocks(far map[int32]int64, logged []health.Finding) []health.Finding {
	own := n.clockWarnings()
	var others []health.Finding
	if len(own) == 0 {
		for _, id := range slices.Sorted(maps.Keys(far)) {
			others = append(others, farClock(id, far[id]))
		}
	}
	n.SetWarnings("clocks", others)
	all := slices.Concat(own, others)
	for _, w := range all {
		if !slices.ContainsFunc(logged, func(old health.Finding) bool { return old.Message == w.Message }) {
			n.env.Log.Warn(w.Message, "detail", w.Detail, "remedy", w.Remedy)
		}
	}
	if len(all) == 0 && len(logged) > 0 {
		n.env.Log.Info("no clock is in doubt any more")
	}
	return all
}
