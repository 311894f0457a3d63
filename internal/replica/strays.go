package replica

import (
	"fmt"
	"slices"

	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/storage"
)

// OldCopy is the log of a partition that moved to other brokers while this node was down.
//
//  1. It stays open and is not served. If the partition returns, its replica goes on from there.
//  2. When all replicas of the partition are in sync, package replication asks the leader.
//  3. If the leader has the copy's committed records, the copy is deleted. Otherwise an unclean
//     election has lost them, and its folder is renamed to …-stray.
type OldCopy struct {
	Log *storage.Log
	// Partition is the state in the metadata.
	Partition *metadata.Partition
}

// Whole tells whether the partition has a leader, and all its replicas are in sync.
func (c OldCopy) Whole() bool {
	p := c.Partition
	return p.Leader != metadata.NoLeader && !p.Recovering && len(p.ISR) == len(p.Replicas)
}

// Committed returns the end of the records that the partition must still have, and the epoch of the
// last of them. The log of a killed leader may have further records, which nobody has acknowledged.
func (c OldCopy) Committed() EpochEnd {
	end := c.Log.HighWatermark()
	if end <= c.Log.LocalStartOffset() { // the high watermark may not have been saved
		end = c.Log.EndOffset()
	}
	return EpochEnd{LeaderEpoch: c.Log.EpochAt(end - 1), EndOffset: end}
}

// findStrays notes the logs that the metadata does not place on this node.
func (m *Manager) findStrays(img *metadata.Image) {
	var strays []*storage.Log
	for log := range m.options.Storage.All() {
		switch tp, p := log.TP(), partitionOf(img, log); {
		case p == nil:
			m.options.Log.Warn("the topic of a folder is not in the metadata; the folder is left unchanged", "topic", tp.Topic, "partition", tp.Partition, "id", metadata.FormatUUID(tp.TopicID), "path", log.Path())
		case slices.Contains(p.Replicas, m.options.NodeID):
			continue
		}
		strays = append(strays, log)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.strays = strays
}

func partitionOf(img *metadata.Image, log *storage.Log) *metadata.Partition {
	if t := img.TopicByID(log.TP().TopicID); t != nil {
		return t.Partition(log.TP().Partition)
	}
	return nil
}

// unplaced returns the strays that are neither gone nor served: the old copies, and the logs of unknown topics.
func (m *Manager) unplaced() (copies []OldCopy, unknown []*storage.Log) {
	m.mu.RLock()
	strays := m.strays
	m.mu.RUnlock()
	img := m.image.Load()
	for _, log := range strays {
		switch p := partitionOf(img, log); {
		case !m.isOpen(log):
		case p == nil:
			unknown = append(unknown, log)
		case !slices.Contains(p.Replicas, m.options.NodeID):
			copies = append(copies, OldCopy{log, p})
		}
	}
	return copies, unknown
}

func (m *Manager) isOpen(log *storage.Log) bool {
	return m.options.Storage.Log(log.TP().Topic, log.TP().Partition) == log
}

// OldCopies returns the old copies that are not settled yet. Only the start of a node finds new ones.
func (m *Manager) OldCopies() []OldCopy {
	copies, _ := m.unplaced()
	return copies
}

// SettleOldCopy deletes an old copy if the leader has its committed records, and otherwise renames its
// folder to …-stray. onLeader is where the epoch of Committed ends in the leader's log. It does nothing
// if the partition has changed since OldCopies.
func (m *Manager) SettleOldCopy(c OldCopy, onLeader EpochEnd) error {
	m.applying.Lock()
	defer m.applying.Unlock()
	now := partitionOf(m.image.Load(), c.Log)
	if now == nil || now.PartitionEpoch != c.Partition.PartitionEpoch || !c.Whole() || !m.isOpen(c.Log) {
		return nil
	}
	tp, own := c.Log.TP(), c.Committed()
	if c.Log.Size() > 0 && (onLeader.LeaderEpoch != own.LeaderEpoch || onLeader.EndOffset < own.EndOffset) {
		m.options.Log.Warn("setting aside an old copy with records that its partition may have lost", "topic", tp.Topic, "partition", tp.Partition, "path", c.Log.Path())
		return m.options.Storage.Quarantine(tp.Topic, tp.Partition)
	}
	m.options.Log.Info("deleting an old copy of a partition that is whole on other brokers", "topic", tp.Topic, "partition", tp.Partition, "replicas", now.Replicas)
	return m.options.Storage.Drop(tp.Topic, tp.Partition)
}

func (m *Manager) strayWarnings(node int32) (warnings []health.Finding) {
	warn := func(code health.Code, logs []*storage.Log, what, remedy string) {
		w, bytes := health.Finding{Code: code, Node: &node, Remedy: remedy}, int64(0)
		for _, log := range logs {
			w.Topics, bytes = append(w.Topics, log.TP().Topic), bytes+log.Size()
		}
		if bytes > 0 {
			w.Message, w.Topics = fmt.Sprintf("broker %d keeps %d MiB in %s", node, (bytes+1<<20-1)>>20, what), slices.Compact(w.Topics)
			warnings = append(warnings, w)
		}
	}
	copies, unknown := m.unplaced()
	var old []*storage.Log
	for _, c := range copies {
		old = append(old, c.Log)
	}
	warn(health.OldCopies, old, "old copies of partitions that moved away", "it removes them when all replicas of these partitions are in sync")
	warn(health.StrayFolders, unknown, "folders of topics that the metadata does not have",
		"if you have deleted these topics, stop the node and remove the folders that its log names")
	return warnings
}
