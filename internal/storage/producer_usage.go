package storage

// ProducerIDs returns the number of producer ids in all logs, and its limit.
func (m *Manager) ProducerIDs() (known, limit int64) {
	return m.env.limit.known.Load(), m.env.limit.max
}

// ProducerIDsByTopic calls add with the number of each log. It leaves out a log that is busy.
func (m *Manager) ProducerIDsByTopic(add func(topic string, ids int)) {
	for _, l := range m.list(nil) {
		if l.mu.TryLock() {
			ids := l.counted
			l.mu.Unlock()
			add(l.tp.Topic, ids)
		}
	}
}
