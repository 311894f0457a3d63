package operations

import (
	"cmp"
	"strconv"

	"ottla/internal/client"
)

// addPartitions grows the target in place of a delay topic, which cannot grow.
func (w *world) addPartitions(c choice) bool {
	t := w.topics[cmp.Or(w.settings.target(c.topic), c.topic)]
	w.ottla("topic add-partitions %s +1", t.name)
	w.settings.set(ofTopic, t.name, partitionCount, strconv.Itoa(w.settings.partitions(t.name)+1))

	w.mustWarn(t.any(func(r record) bool { return !r.removed && !r.bare }), client.KeysRepartitioned, t.name)
	w.mayWarn(t.offsets > 0, client.KeysRepartitioned, t.name)
	for _, name := range w.delayTopicsOf(t.name) {
		w.mustWarn(w.settings.partitions(name) == w.settings.partitions(t.name)-1, client.TopicRuleBroken, name)
	}
	w.mayWarnOfRules(t.name)
	return true
}
