package replica

import (
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// noteIncomplete updates the list of the partitions that have no replica known to be complete. The
// controller needs their log ends to elect a leader; see LogEnds.
func (m *Manager) noteIncomplete(p *Partition, now *metadata.Partition) {
	k := key{p.tp.Topic, p.tp.Partition}
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Incomplete() && len(now.Replicas) > 1 {
		m.incomplete[k] = now.LeaderEpoch
	} else {
		delete(m.incomplete, k)
	}
}

// LogEnds returns the log ends of the partitions of which no replica is known to be complete.
// If there are more than limit, each call returns another selection. It does no I/O.
func (m *Manager) LogEnds(limit int) (ends []protocol.LogEnd) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for k, leaderEpoch := range m.incomplete {
		if len(ends) == limit {
			break
		}
		if p := m.partitions[k]; p != nil && p.err() == nil {
			end := p.Log().EndOffset()
			if d := m.doubts[k]; d != nil && !d.truncated && d.gone {
				end = protocol.LogIsGone
			} else if d != nil && !d.truncated {
				end = min(end, d.trusted)
			}
			ends = append(ends, protocol.LogEnd{
				TopicID: p.tp.TopicID, Partition: k.partition, LeaderEpoch: leaderEpoch, LastEpoch: p.Log().EpochAt(end - 1), Offset: end,
			})
		}
	}
	return ends
}
