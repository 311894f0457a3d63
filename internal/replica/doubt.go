package replica

import (
	"fmt"
	"maps"
	"slices"

	"ottla/internal/metadata"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
)

// A replica is in doubt if a start finds that it may lack its last records: its storage.Verdict is
// Incomplete, its folder cannot be opened, or it has a leader epoch that the partition
// has not reached. If it led, the followers would truncate their intact logs. So it steps back:
//
//  1. While the controller would elect it without comparing logs, the broker reports it as lost. That
//     takes it out of the ISR, the ELR and the last ISR. The broker is not unfenced before.
//  2. The broker then reports its log dir again. If no replica of the ISR and the ELR runs, the
//     controller elects the longest log, and LogEnds counts only the intact part of this one.
//  3. When the partition has a leader, the replica truncates its log to that part, and keeps the rest
//     in .cut files. It then fetches like any follower, or leads as after an unclean election.
//  4. The doubt ends when the replica is in the ISR again.
//
// A partition's only replica has no doubt. It keeps the missing offsets as damage.
//
// Rejected: registering as after an unclean stop. That takes all of the broker's partitions out of the
// ELR. Also rejected: truncating before there is a leader. An operator could then no longer put the
// files back.

// doubt is the state of a replica in doubt. It is immutable: a new state replaces it.
type doubt struct {
	storage.Verdict
	// trusted is the offset up to which the log counts if another replica leads. It is below Intact if
	// a leader epoch is wrong.
	trusted int64
	// lost is true during step 1.
	lost bool
	// truncated is true after step 3.
	truncated bool
}

// findDoubt returns the doubt of a log that has just been opened or created, or nil.
func (m *Manager) findDoubt(log *storage.Log, part *metadata.Partition) *doubt {
	tp := log.TP()
	if len(part.Replicas) == 1 {
		if v := m.options.Storage.Verdict(tp); v.Incomplete() && v.Condition != logfile.Absent {
			m.options.Repairs.Note(v.File, v.Reason+"; no other replica exists, so the partition goes on with these files; to get its records back, put the right ones back and restart before producers write")
			m.logFailure(tp, log.EndDoubt())
		}
		return nil
	}
	trusted := log.EndOffset()
	if latest := log.LatestEpoch(); latest > part.LeaderEpoch {
		_, trusted = log.EpochEnd(part.LeaderEpoch)
		m.logFailure(tp, log.RaiseDoubt(fmt.Sprintf("it has the leader epoch %d, but the partition is at %d", latest, part.LeaderEpoch)))
	}
	if v := m.options.Storage.Verdict(tp); v.Incomplete() {
		return &doubt{Verdict: v, trusted: min(trusted, v.Intact)}
	}
	return nil
}

func (m *Manager) logFailure(tp storage.TopicPartition, err error) {
	if err != nil {
		m.options.Log.Warn("cannot note on disk whether a log lacks its end", "topic", tp.Topic, "partition", tp.Partition, "error", err)
	}
}

// stepsBack tells whether a replica that lacks records must be reported as lost. The last leader
// must, unless the controller compares the logs before it elects.
func (m *Manager) stepsBack(part *metadata.Partition, uncleanElections bool) bool {
	if part.Electable(m.options.NodeID) {
		return true
	}
	return m.electable(part) && (m.options.ComparesLogs == nil || !m.options.ComparesLogs(m.image.Load(), part, uncleanElections))
}

// followDoubt takes the steps of a replica in doubt that a new state of its partition allows. It must
// be called before the partition gets that state.
func (m *Manager) followDoubt(p *Partition, now *metadata.Partition, uncleanElections bool) {
	k := key{p.tp.Topic, p.tp.Partition}
	old := m.doubtOf(k)
	if old == nil {
		return
	}
	d := *old
	d.lost = m.stepsBack(now, uncleanElections)
	leads := now.Leader == p.node
	if now.Leader != metadata.NoLeader && !d.truncated {
		d.truncated = true
		switch {
		case !leads:
			p.dropEnd(d.trusted)
		case now.Recovering: // otherwise the controller cannot be told of lost replicas, and the damage stays
			p.lacksEnd = true
			p.dropEnd(d.Intact)
		}
	}
	ends := now.Leader != metadata.NoLeader && slices.Contains(now.ISR, p.node)
	m.mu.Lock()
	if m.doubts[k] = &d; ends {
		delete(m.doubts, k)
	}
	m.mu.Unlock()
	if !ends {
		return
	}
	m.logFailure(p.tp, p.Log().EndDoubt())
	outcome := "the replica has copied the records from its leader"
	if leads {
		outcome = fmt.Sprintf("no other replica was known to have more, so the partition continues at offset %d", p.Log().EndOffset())
	}
	m.options.Repairs.Note(d.File, d.Reason+"; "+outcome)
}

func (m *Manager) doubtOf(k key) *doubt {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.doubts[k]
}

// dropEnd truncates the log of a partition that has had no leader since the start, so nothing writes it.
func (p *Partition) dropEnd(offset int64) {
	log := p.Log()
	if offset >= log.EndOffset() {
		return
	}
	p.options.Log.Warn("truncating the end of a log that is damaged or missing", "topic", p.tp.Topic, "partition", p.tp.Partition,
		"offset", offset, "kept", log.KeepEnd(offset))
	if err := p.truncateTo(offset); err != nil {
		p.fail(fmt.Errorf("%w: truncating %s-%d: %w", storage.ErrStorage, p.tp.Topic, p.tp.Partition, err))
	}
}

// Unreported tells whether the metadata has a replica as lost that no longer is, or the other way round.
// Until that is corrected, an election could choose the wrong replica.
func (m *Manager) Unreported() bool {
	m.applying.Lock()
	defer m.applying.Unlock()
	for k, placed := range m.lacking() {
		if dir, ok := placed.Directory(m.options.NodeID); ok && m.Lost(k.topic, k.partition) != (dir == metadata.DirLost) {
			return true
		}
	}
	return false
}

// lacking returns the metadata of the replicas for which lacksRecords is true.
func (m *Manager) lacking() map[key]*metadata.Partition {
	m.mu.RLock()
	keys := slices.AppendSeq(slices.Collect(maps.Keys(m.doubts)), maps.Keys(m.failed))
	m.mu.RUnlock()
	found := map[key]*metadata.Partition{}
	for _, k := range keys {
		if t := m.image.Load().TopicByName(k.topic); t != nil && t.Partition(k.partition) != nil && m.lacksRecords(k.topic, k.partition) {
			found[k] = t.Partition(k.partition)
		}
	}
	return found
}

// lacksRecords tells whether a replica is Lost or in doubt.
func (m *Manager) lacksRecords(topic string, partition int32) bool {
	return m.Lost(topic, partition) || m.doubtOf(key{topic, partition}) != nil
}
