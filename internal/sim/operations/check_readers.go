package operations

import "slices"

// handle notes that the reader of a topic has finished a record.
func (t *topic) handle(group string, at position, m *message) {
	if i := slices.Index(t.repeatable, at); i >= 0 {
		t.repeatable = slices.Delete(t.repeatable, i, i+1)
	} else if t.handled[at] {
		fail(doubled, t.name, "group %s gets %s at %v again", group, m.id, at)
	}
	t.handled[at] = true
}

// backlog returns, by topic, what the readers must finish in this round.
func (w *world) backlog() map[string][]record {
	backlog := map[string][]record{payments: w.topics[payments].stored()}
	for _, q := range queues {
		for _, r := range w.topics[q.topic].stored() {
			if r.fate != released || w.has(failed, r.id) {
				backlog[q.topic] = append(backlog[q.topic], r)
			}
		}
	}
	return backlog
}

// checkHandled leaves out what retention or compaction has taken meanwhile.
func (w *world) checkHandled(backlog map[string][]record) {
	for _, name := range w.topicNames() {
		t := w.topics[name]
		t.repeatable = nil
		for _, r := range backlog[name] {
			if !t.handled[r.position] && !t.records[r.position].removed {
				fail(skipped, name, "its reader is told that nothing waits, and has not had %s at %v", r.id, r.position)
			}
		}
	}
}
