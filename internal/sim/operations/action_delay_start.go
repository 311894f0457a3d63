package operations

import (
	"slices"
	"strings"
	"time"

	"ottla/internal/client"
	"ottla/internal/config"
)

// startDelays ends a pause. The topic must skip what its target has, and what another topic will deliver.
func (w *world) startDelays(name string) {
	target := w.topics[w.settings.target(name)]
	out := w.try("delay start %s --execute", name)
	// After a trim, the target cannot show whether the mirror had copied a delivery.
	trimmed := w.standby != nil && target.offsets < target.written
	w.mayWarn(trimmed, client.RecordsLost, target.name)
	// Nor can it after compaction, once the tombstones have expired.
	forgotten := w.standby != nil && w.settings.compacted(target.name) && w.deliveredBefore(name, time.Now().Add(-day))
	if (trimmed || forgotten) && strings.Contains(out.stderr, "whether the mirror had copied") {
		out = w.allowRepeats(name, target)
	}
	w.mustSucceed(out)
	w.settings.set(ofTopic, name, config.DelayPaused, "")
	for _, a := range w.delayed { // a standby may lack the checkpoint of a delivery that compaction has removed since
		w.mayWarn(w.standby != nil && a.to == target.name && w.has(delivered, a.label) && w.isSuperseded(target, a.message), client.PendingDeleted, name)
	}
	for _, a := range w.pending(name) {
		w.forget(a)
		w.mayWarn(w.isSuperseded(target, a.message), client.PendingDeleted, name) // compaction may have hidden its delivery
		done := w.has(delivered, a.label)
		if done && target.holds(a.label) || w.isRunningElsewhere(a) {
			continue
		}
		// The restore has warned that these may come: the target has lost them, or they were cancelled since.
		a.repeats, a.reverts = done, w.warned(client.ValuesReverted, target.name)
		a.optional = a.optional || done || w.has(cancelled, a.label)
		w.expected = append(w.expected, a)
		w.mayWarn(w.settings.compacted(target.name) && time.Since(a.due) > day, client.ValuesReverted, target.name) // tombstones last a day
	}
}

// allowRepeats follows the remedy for a target that was emptied or compacted after a failover. Its deleted deliveries may come again.
func (w *world) allowRepeats(name string, target *topic) output {
	w.mayWarn(true, client.RecordsRepeated, target.name)
	for _, a := range w.delayed {
		if a.from == name && w.has(delivered, a.label) && !target.holds(a.label) {
			w.forget(a)
			if w.settings.compacted(target.name) { // one whose key has a newer record does not come
				a.optional, a.reverts = true, true
			}
			w.expected = append(w.expected, a)
		}
	}
	return w.try("delay start %s --execute --allow-repeats", name)
}

// deliveredBefore reports whether a delay topic has delivered a record that was due before a time.
func (w *world) deliveredBefore(name string, at time.Time) bool {
	for _, a := range w.delayed {
		if a.from == name && w.has(delivered, a.label) && a.due.Before(at) {
			return true
		}
	}
	return false
}

// isRunningElsewhere reports whether a delay topic that is not paused owes the same record.
func (w *world) isRunningElsewhere(a arrival) bool {
	return slices.ContainsFunc(w.expected, func(other arrival) bool {
		return other.label == a.label && other.from != "" && !w.settings.paused(other.from) && w.isOwed(other)
	})
}
