package replica

import (
	"ottla/internal/config"
	"ottla/internal/storage"
)

// setDurability sets durable from a config that the log has already got. Called with mu held.
func (p *Partition) setDurability(c *config.Topic) {
	durable := c.Durable(p.options.Durability == config.Fsync) || config.Internal(p.tp.Topic).Flushed
	if !p.durable.Swap(durable) || durable {
		return
	}
	// The unflushed records count now, because no flush may follow.
	if p.role.is(leading) {
		p.counting = max(p.counting, p.Log().EndOffset())
	} else if p.follower != nil {
		p.follower.signalFlush()
	}
}

// awaitsFlush tells whether the log has records below end that count only after a flush.
func (p *Partition) awaitsFlush(log *storage.Log, end int64) bool {
	flushed, marker := log.UnflushedMarker()
	return flushed < end && (marker || p.durable.Load())
}

// Flush makes the records of this replica durable, whatever the mode.
func (p *Partition) Flush() error { return p.Log().Flush() }

// noteUnflushed remembers a durable partition with unflushed records, for flushNoted. It got or
// recovered those records while it was in page-cache mode. The caller holds applying.
func (m *Manager) noteUnflushed(p *Partition) {
	if log := p.Log(); p.durable.Load() && log.FlushedOffset() < log.EndOffset() {
		m.unflushed = append(m.unflushed, p)
	}
}

// flushNoted flushes the partitions that noteUnflushed has remembered. It runs before Apply returns,
// because the controller concludes from the metadata offset in a heartbeat that they are flushed. The
// caller holds applying.
func (m *Manager) flushNoted() {
	var logs []*storage.Log
	for _, p := range m.unflushed {
		logs = append(logs, p.Log())
	}
	storage.MakeDurable(logs)
	m.unflushed = nil
}
