package replica

import (
	"slices"

	"ottla/internal/metadata"
)

// Hold pauses retention and compaction of these topics, and of no others.
func (m *Manager) Hold(topics []string) {
	topics = slices.Sorted(slices.Values(topics))
	m.mu.Lock()
	same := slices.Equal(m.held, topics)
	m.held = topics
	m.mu.Unlock()
	if !same {
		m.Reconfigure()
	}
}

func (m *Manager) isHeld(topic string) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, held := slices.BinarySearch(m.held, topic)
	return held
}

// Reconfigure passes the configs to all partitions again, after a change that is not in the metadata.
func (m *Manager) Reconfigure() {
	m.applying.Lock()
	defer m.applying.Unlock()
	if m.begun {
		m.reconfigure(m.image.Load(), []metadata.ConfigResource{{Type: metadata.ResourceBroker}}) // Apply has reported invalid ones
	}
}
