package operations

import (
	"fmt"
	"maps"
	"slices"

	"ottla/internal/client"
	"ottla/internal/config"
)

// restoreTopic deletes a topic by mistake, and brings it back.
func (w *world) restoreTopic(c choice) bool {
	from, flags := w.snapshots[len(w.snapshots)-1], ""
	if c.IntN(2) == 0 {
		from = w.earlier(c)
		flags = " --at " + timeText(from.time)
	}
	w.ottla("topic delete %s", c.topic)
	w.deleteTopic(c.topic)
	w.ottla("restore %s --topic %s%s", bucketURL, c.topic, flags)
	w.bringBack(from, c.topic, c.topic)
	return true
}

// restoreAs restores a copy beside its topic. One in four gets a name of the other team.
func (w *world) restoreAs(c choice) bool {
	from, team := w.earlier(c), teamOf(c.topic)
	if c.IntN(4) == 0 && w.settings.target(c.topic) == "" {
		team = teams[(slices.Index(teams, team)+1)%len(teams)]
	}
	name := fmt.Sprintf("%s.copy%d", team, w.round)
	w.ottla("restore %s --topic %s --at %s --as %s", bucketURL, c.topic, timeText(from.time), name)
	t := w.bringBack(from, c.topic, name)

	w.mustWarn(team != teamOf(c.topic) && len(t.stored()) > 0, client.RecordsExposed, c.topic)
	w.mayWarn(team != teamOf(c.topic) && t.written > 0, client.RecordsExposed, c.topic)
	return true
}

// bringBack adds a topic of a snapshot to the model. No reader has offsets in it.
func (w *world) bringBack(from snapshot, source, name string) *topic {
	old, t := from.topics[source], w.createTopic(name, from.settings.of(source))
	t.source, t.records, t.extent = source, maps.Clone(old.records), old.extent
	t.former = append(slices.Clone(old.former), old.id)
	w.mustWarn(true, client.RecordsLost, name) // a plan does not know what came after the point
	w.mayWarn(w.settings.compacted(name), client.ValuesReverted, name)
	w.mayWarn(w.settings.expired(name, t.oldest), client.RecordsDeleted, name)

	if w.settings.target(name) == "" {
		w.mustWarn(len(t.stored()) > 0, client.OffsetsDeleted, name)
		w.mayWarn(t.written > 0, client.OffsetsDeleted, name)
		return t
	}
	w.settings.set(ofTopic, name, config.DelayPaused, "true")
	w.mayWarn(t.written > 0, client.RecordsRepeated, name)
	for _, a := range from.pending(source) {
		a.from = name
		w.expected = append(w.expected, a)
		w.mustWarn(w.has(cancelled, a.label), client.RecordsRepeated, name)
	}
	return t
}
