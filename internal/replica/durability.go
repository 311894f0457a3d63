package replica

import (
	"ottla/internal/config"
	"ottla/internal/storage"
)

// setDurability follows the topic's mode, after the log has got it. Called with mu held.
func (p *Partition) setDurability(c *config.Topic) {
	durable := c.Durable(p.options.Durability == config.Fsync) || config.Internal(p.tp.Topic).Flushed
	if p.durable.Swap(durable) && !durable && p.leading {
		p.counting = max(p.counting, p.Log().EndOffset()) // no flush may come for these
	}
}

// awaitsFlush tells whether the log has records below end that count only after a flush.
func (p *Partition) awaitsFlush(log *storage.Log, end int64) bool {
	flushed, marker := log.UnflushedMarker()
	return flushed < end && (marker || p.durable.Load())
}

// Flush makes the records of this replica durable, whatever the mode.
func (p *Partition) Flush() error { return p.Log().Flush() }

// noteUnflushed remembers a durable partition with records that it got, or recovered, in
// page-cache mode. The caller holds applying.
func (m *Manager) noteUnflushed(p *Partition) {
	if log := p.Log(); p.durable.Load() && log.FlushedOffset() < log.EndOffset() {
		m.unflushed = append(m.unflushed, p)
	}
}

// flushNoted flushes those partitions. It does so before Apply returns: the controller takes the
// metadata offset of a heartbeat as proof of it. The caller holds applying.
func (m *Manager) flushNoted() {
	var logs []*storage.Log
	for _, p := range m.unflushed {
		logs = append(logs, p.Log())
	}
	storage.MakeDurable(logs)
	m.unflushed = nil
}
