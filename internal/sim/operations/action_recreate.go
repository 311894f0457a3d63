package operations

import (
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/internal/client"
	"ottla/internal/config"
)

// recreate deletes a topic, and creates it with the same configs.
func (w *world) recreate(c choice) bool {
	w.ottla("topic delete %s", c.topic)
	own := w.deleteTopic(c.topic)
	w.fitToTarget(own)
	flags := []string{"-p " + own[partitionCount]}
	for _, key := range slices.Sorted(maps.Keys(own)) {
		if key != partitionCount {
			flags = append(flags, "-c "+key+"="+own[key])
		}
	}
	w.ottla("topic create %s %s", c.topic, strings.Join(flags, " "))
	w.createTopic(c.topic, own)
	return true
}

// deleteTopic takes a topic out of the model, and returns its settings.
func (w *world) deleteTopic(name string) map[string]string {
	w.deleteRecords(w.topics[name], time.Now().Add(time.Millisecond))
	for _, delayTopic := range w.delayTopicsOf(name) {
		owed := slices.ContainsFunc(w.pending(delayTopic), w.isOwed)
		w.mustWarn(owed, client.PendingBlocked, delayTopic)
		w.mayWarn(len(w.pending(delayTopic)) > 0, client.PendingBlocked, delayTopic)
		w.mayWarn(true, client.TopicRuleBroken, delayTopic)
	}
	w.mustWarn(slices.ContainsFunc(queues, func(q queue) bool { return q.letters() == name }), client.DeadLettersBlocked, name)

	own := w.settings.of(name)
	delete(own, config.DelayPaused) // it is a state, which an export leaves out
	w.settings.replace(name, nil)
	delete(w.topics, name)
	return own
}

// fitToTarget gives a new delay topic the partitions of its target.
func (w *world) fitToTarget(own map[string]string) {
	if target := own[config.DelayTarget]; target != "" {
		own[partitionCount] = w.settings.config(target, partitionCount)
	}
}

// createTopic adds an empty topic to the model.
func (w *world) createTopic(name string, own map[string]string) *topic {
	w.topics[name] = newTopic(name)
	w.settings.replace(name, own)
	w.mayWarnOfRules(name)
	return w.topics[name]
}
