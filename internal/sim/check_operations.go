package sim

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/metadata"
	"ottla/internal/testkit/workload"
)

// checkMayStop checks a node's answer that it may stop.
func (m *machine) checkMayStop() {
	topic := m.metadata.newest.TopicByName(workload.Topic)
	if topic == nil { // the plan has no clients
		return
	}
	for p := range topic.Partitions() {
		if len(p.Replicas) >= 3 && slices.Contains(p.ISR, m.id) {
			m.check("R17", len(p.ISR) >= 3, "%s may stop, but partition %d has the ISR %v", m.name, p.ID, p.ISR)
		}
	}
}

func isInternal(t *metadata.Topic) bool { return strings.HasPrefix(t.Name, "__") }

// checkFactor checks that an internal topic has its configured replicas from its start.
func (w *world) checkFactor(p described) {
	if isInternal(p.topic) && !w.rebuilt {
		w.check("R18", len(p.Replicas) >= min(3, len(w.brokers)), "too few replicas: %v", p)
	}
}

// grown returns an error until an internal topic has used the brokers that were added.
func (w *world) grown(p described) error {
	brokers := slices.DeleteFunc(w.present(), func(m *machine) bool { return !m.broker })
	if isInternal(p.topic) && len(p.Replicas) < min(3, len(brokers)) {
		return fmt.Errorf("it has not grown: %v", p)
	}
	return nil
}
