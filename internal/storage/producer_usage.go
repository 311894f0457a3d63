package storage

// ProducerIDs returns the number of producer ids in all logs, and its limit. It leaves out those
// of finished transactions, which make room for any other.
func (m *Manager) ProducerIDs() (unfinished, limit int64) {
	return m.env.limit.unfinished.Load(), m.env.limit.max
}

// ProducerIDsByTopic calls add for each log, with the number of its unfinished producer ids. It leaves
// out a log that is busy.
func (m *Manager) ProducerIDsByTopic(add func(topic string, ids int)) {
	for _, l := range m.list(nil) {
		if l.mu.TryLock() {
			ids := l.counted.unfinished
			l.mu.Unlock()
			add(l.tp.Topic, ids)
		}
	}
}
