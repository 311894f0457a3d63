package sim

import (
	"slices"
	"time"

	"ottla/internal/metadata"
)

// The hold of a broker's first demotion, and the limit of its doubling.
const (
	firstHold = 30 * time.Second
	maxHold   = 15 * time.Minute
)

// checkSickness checks and logs a change of a broker's registration.
func (m *machine) checkSickness(was, is metadata.Sickness) {
	if m.plan.HasEqualNodes() {
		m.check("N2", !is.Demoted, "%s is demoted as %v, and no node is sick", m.name, is.Cause)
	}
	if is != was {
		m.logf("@%d %s: %v, demoted %t", m.metadata.newest.Offset, m.name, is.Cause, is.Demoted)
	}
	switch {
	case is.Demoted && !was.Demoted:
		m.reach("demoted-" + is.Cause.String())
		m.demotions, m.demotedAt = m.demotions+1, time.Now()
	case was.Demoted && !is.Demoted:
		m.reach("demotion-ended")
		// A shorter one excuses no stall. The hold begins a little before its record is applied.
		if time.Since(m.demotedAt) > firstHold-5*time.Second {
			m.progress.holdEnded, m.awaitsElection = time.Now(), true
		}
	}
}

// becameLeader begins the bound of N1 again at the first election after a hold. A fault that only harms
// a leader cannot show before then.
func (m *machine) becameLeader() {
	if m.awaitsElection {
		m.progress.holdEnded, m.awaitsElection = time.Now(), false
	}
}

// longestHold is how long any broker may stay demoted after its fault.
func (w *world) longestHold() (hold time.Duration) {
	for _, m := range w.machines {
		if m.demotions > 0 {
			hold = max(hold, firstHold<<min(m.demotions-1, 5))
		}
	}
	return min(hold, maxHold)
}

func (w *world) isDemoted(m *machine) bool {
	return !m.removed && w.metadata.newest.Broker(m.id).Sickness().Demoted
}

// awaitHolds waits until no broker is demoted. Call it when the faults have ended.
func (w *world) awaitHolds() {
	for end := time.Now().Add(w.longestHold() + convergeTimeout); ; time.Sleep(inspectInterval) {
		i := slices.IndexFunc(w.machines, w.isDemoted)
		if i < 0 {
			return
		}
		w.check("N3", time.Now().Before(end), "%s is healthy and stays demoted", w.machines[i].name)
	}
}
