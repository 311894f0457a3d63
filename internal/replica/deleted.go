package replica

import (
	"ottla/internal/metadata"
	"ottla/internal/storage"
)

// Replayed must get each committed change of the metadata, also those before the first
// Apply. It notes the topics that were deleted while the node was down, and the first
// Apply deletes their logs. It also notes unclean elections (cuts.go). It does no I/O.
//
// Rejected: deleting every folder whose topic is not in the metadata. Metadata that was
// lost, or restored from an old copy, would take the records with it (M13).
func (m *Manager) Replayed(_ *metadata.Image, delta *metadata.Delta) {
	for _, d := range delta.Topics {
		m.options.cuts.follow(m.options.NodeID, d)
		if d.New != nil {
			continue
		}
		m.mu.Lock()
		if _, onDisk := m.deleted[d.Old.ID]; onDisk {
			m.deleted[d.Old.ID] = true
		}
		m.mu.Unlock()
	}
}

// topicsOnDisk returns the ids of the topics that have a log on this node, each with the value false;
// see Manager.deleted.
func topicsOnDisk(store *storage.Manager) map[metadata.UUID]bool {
	topics := map[metadata.UUID]bool{}
	for log := range store.All() {
		topics[log.TP().TopicID] = false
	}
	return topics
}

// deleteReplayed deletes the logs that Replayed has noted. A topic that img still has is
// left to a later Apply.
func (m *Manager) deleteReplayed(img *metadata.Image) (errs []error) {
	m.mu.Lock()
	deleted := m.deleted
	m.deleted = nil
	m.mu.Unlock()
	partitions := map[string][]int32{}
	for log := range m.options.Storage.All() {
		if tp := log.TP(); deleted[tp.TopicID] && img.TopicByID(tp.TopicID) == nil {
			partitions[tp.Topic] = append(partitions[tp.Topic], tp.Partition)
		}
	}
	for topic, gone := range partitions {
		m.options.Log.Info("deleting the folders of a topic that was deleted while this broker was down", "topic", topic, "partitions", len(gone))
		errs = append(errs, m.options.Storage.Delete(topic, gone...))
	}
	return errs
}
