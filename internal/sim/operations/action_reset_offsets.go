package operations

import "ottla/internal/client"

// resetOffsets lets the reader of the chosen part skip all records, or read them again.
func (w *world) resetOffsets(c choice) bool {
	group, t := bookingGroup, w.topics[payments]
	lettersMayWait := false // a rejected job is unfinished until its letter is written, but the model has it as handled
	if partOf(c.topic) != partOf(payments) {
		q := queueFor(c)
		group, t, lettersMayWait = q.group, w.topics[q.topic], w.settings.compacted(q.letters())
	}
	if c.IntN(2) == 0 {
		w.ottla("group reset-offsets %s --topic %s --to-latest --execute", group, t.name)
		w.mayWarn(t.offsets > 0, client.RecordsSkipped, t.name)
		for _, r := range t.stored() {
			w.mustWarn(!t.handled[r.position], client.RecordsSkipped, t.name)
			t.handled[r.position] = true
		}
		return true
	}
	w.ottla("group reset-offsets %s --topic %s --to-earliest --execute", group, t.name)
	w.mayWarn(t.offsets > 0, client.RecordsRepeated, t.name)
	for _, r := range t.stored() {
		w.mustWarn(t.handled[r.position] && !lettersMayWait, client.RecordsRepeated, t.name)
	}
	clear(t.handled)
	return true
}
