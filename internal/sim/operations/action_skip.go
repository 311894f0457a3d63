package operations

import (
	"slices"

	"ottla/internal/client"
)

// skipDelayed gives up a record that waits in the delay topic of the chosen part.
func (w *world) skipDelayed(c choice) bool {
	target := queueFor(c).topic
	waiting := slices.DeleteFunc(slices.Clone(w.expected), func(a arrival) bool {
		return a.to != target || a.from == "" || !w.isOwed(a)
	})
	if len(waiting) == 0 {
		return false
	}
	chosen := pick(c.Rand, waiting)
	w.ottla("delay skip %s -p %d --offset %d --execute", chosen.from, chosen.at.partition, chosen.at.offset)
	w.mustWarn(true, client.PendingDeleted, chosen.from)
	w.giveUp(chosen)
	return true
}
