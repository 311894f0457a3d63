package operations

import (
	"slices"

	"ottla/internal/client"
)

// plan has the warnings of one action: those that its commands gave, and those that the model calls for.
type plan struct {
	given client.Warnings
	risks []risk
}

// risk justifies a warning.
type risk struct {
	code  client.WarningCode
	topic string
	// certain makes the warning necessary.
	certain bool
}

// mustWarn notes a departure, if it happens.
func (w *world) mustWarn(happens bool, code client.WarningCode, topic string) {
	if happens {
		w.plan.risks = append(w.plan.risks, risk{code, topic, true})
	}
}

// mayWarn notes a risk that may not come true, or that a plan cannot rule out.
func (w *world) mayWarn(atRisk bool, code client.WarningCode, topic string) {
	if atRisk {
		w.plan.risks = append(w.plan.risks, risk{code, topic, false})
	}
}

// warned reports whether a command of this action has given a warning.
func (w *world) warned(code client.WarningCode, topic string) bool {
	return slices.ContainsFunc(w.plan.given, func(given client.Warning) bool { return given.Code == code && given.Topic == topic })
}

func (w *world) checkWarnings() {
	for _, r := range w.plan.risks {
		if r.certain && !w.warned(r.code, r.topic) {
			fail(unwarned, r.topic, "no plan had the warning %s", r.code)
		}
	}
	for _, given := range w.plan.given {
		if !slices.ContainsFunc(w.plan.risks, func(r risk) bool { return r.code == given.Code && r.topic == given.Topic }) {
			fail(needless, given.Topic, "nothing is at risk: %s", given)
		}
	}
}

// mayWarnOfRules is for an action that has changed a topic's partitions, or has created it.
func (w *world) mayWarnOfRules(topic string) {
	s := w.settings
	w.mayWarn(s.takesLetters(topic) && s.compacted(topic), client.TopicRuleBroken, topic)
	for _, name := range w.topicNames() {
		if target := s.target(name); target != "" && (name == topic || target == topic) {
			w.mayWarn(s.partitions(name) != s.partitions(target), client.TopicRuleBroken, name)
		}
	}
}

// warnOfExpiry is for an action after which the retention of a topic deletes more.
func (w *world) warnOfExpiry(t *topic) {
	expires := t.any(func(r record) bool { return !r.removed && w.settings.expired(t.name, r.time) })
	w.mustWarn(expires && !w.settings.retentionPaused(), client.RecordsDeleted, t.name)
	compacted := t.offsets > 0 && t.any(func(r record) bool { return w.settings.expired(t.name, r.time) }) // a plan counts offsets
	w.mayWarn(compacted || w.settings.expired(t.name, t.oldest), client.RecordsDeleted, t.name)
}
