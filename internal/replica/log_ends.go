package replica

import (
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/storage/logfile"
)

// leaderless is the state of a replica whose partition has no leader. The controller may need its log
// end to elect one; see LogEnds.
type leaderless struct {
	leaderEpoch int32
	// complete is true if the replica has been in the ISR or the ELR in that epoch, since this start.
	complete bool
	// misplaced is true if the metadata has the replica in a log dir that this node does not have.
	misplaced bool
}

// noteLeaderless updates the list of the partitions that have no leader.
func (m *Manager) noteLeaderless(p *Partition, now *metadata.Partition) {
	k := key{p.tp.Topic, p.tp.Partition}
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Leader != metadata.NoLeader || len(now.Replicas) == 1 {
		delete(m.leaderless, k)
		return
	}
	dir, _ := now.Directory(p.node)
	place := m.stateOf(dir)
	is := leaderless{
		leaderEpoch: now.LeaderEpoch, complete: slices.Contains(now.ISR, p.node) || slices.Contains(now.ELR, p.node),
		misplaced: dir != metadata.DirLost && (place == dirRenamed || place == dirGone),
	}
	was := m.leaderless[k]
	is.complete = is.complete || was.complete && was.leaderEpoch == is.leaderEpoch
	m.leaderless[k] = is
}

// Misplaced tells whether the controller takes a replica for offline whose partition has no leader,
// because it does not know the replica's new log dir yet. An election would pass over that log.
func (m *Manager) Misplaced() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, state := range m.leaderless {
		if state.misplaced {
			return true
		}
	}
	return false
}

// HasLogEnds tells whether a partition has no leader, so that LogEnds may return something.
func (m *Manager) HasLogEnds() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.leaderless) > 0
}

// LogEnds returns the log ends of the partitions that have no leader. If there are more than limit,
// each call returns another selection. It does no I/O.
func (m *Manager) LogEnds(limit int) (ends []protocol.LogEnd) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for k := range m.leaderless {
		if len(ends) == limit {
			break
		}
		if e, ok := m.logEnd(k); ok {
			ends = append(ends, e)
		}
	}
	return ends
}

// LogEnd returns the element of LogEnds for one partition, if there is one.
func (m *Manager) LogEnd(topic string, partition int32) (protocol.LogEnd, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.logEnd(key{topic, partition})
}

// logEnd is called with mu held.
func (m *Manager) logEnd(k key) (e protocol.LogEnd, ok bool) {
	state, ok := m.leaderless[k]
	p := m.partitions[k]
	if !ok || p == nil || p.err() != nil {
		return e, false
	}
	log := p.Log()
	e = protocol.LogEnd{TopicID: p.tp.TopicID, Partition: k.partition, LeaderEpoch: state.leaderEpoch, Offset: log.EndOffset()}
	d := m.doubts[k]
	if d != nil {
		e.Doubt = &protocol.LogDoubt{LastEpoch: log.EpochAt(e.Offset - 1), Offset: e.Offset}
	}
	if d != nil && !d.truncated {
		// A log continues after the offsets that it has lost. Only a clean stop has noted them all.
		e.Doubt.Complete = state.complete && d.Intact < e.Offset && m.options.StoppedCleanly != nil && m.options.StoppedCleanly()
		if e.Offset = min(e.Offset, d.trusted); d.Condition == logfile.Absent {
			e.Offset = protocol.LogIsGone
		}
	}
	e.LastEpoch = log.EpochAt(e.Offset - 1)
	return e, true
}
