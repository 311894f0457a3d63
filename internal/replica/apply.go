package replica

import (
	"errors"
	"fmt"
	"slices"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/storage"
	"ottla/internal/storage/logfile"
)

// Apply applies a change of the committed metadata. img is the image after the
// change, delta the difference. The first call contains everything, with the
// delta from an empty image, after the node has caught up (M12).
//
//  1. Deleted topics, and partitions that moved to other nodes, are deleted.
//     Only this step and SettleOldCopy delete data (M13): a folder of a topic that is not in the
//     metadata is left unchanged and logged once, unless Replayed saw its deletion.
//  2. New partitions get a log in the dir that the metadata names.
//  3. Leader, epochs and ISR are passed to the partitions.
//  4. Changed configs are passed to the partitions and their logs.
//  5. Logs that have become durable are flushed.
//
// The returned error joins the errors of single partitions. Requests to these
// partitions are answered with their error; the other partitions are served.
func (m *Manager) Apply(img *metadata.Image, delta *metadata.Delta) error {
	m.applying.Lock()
	defer m.applying.Unlock()
	defer m.flushNoted()
	m.image.Store(img)
	m.options.byMajority.Store(m.options.CommitsByMajority != nil && m.options.CommitsByMajority(img))
	var errs []error
	if !m.begun {
		errs = append(errs, m.options.Storage.SettleTwins(func(id [16]byte) bool { return img.TopicByID(id) != nil }))
		errs = append(errs, m.deleteReplayed(img)...)
	}
	for _, d := range delta.Topics {
		errs = append(errs, m.deleteDeparted(d)...)
		if d.New == nil && img.TopicByName(d.Old.Name) == nil {
			m.options.Metrics.ForgetTopic(d.Old.Name)
		}
	}
	for _, d := range delta.Topics {
		if d.New != nil {
			errs = append(errs, m.applyPartitions(img, d)...)
		}
	}
	if m.begun {
		errs = append(errs, m.reconfigure(img, delta.Configs)...)
	} else {
		m.begun = true
		m.findStrays(img)
		errs = append(errs, m.resumeMoves())
	}
	m.options.Storage.ForgetMissing(func(tp storage.TopicPartition) bool { return m.lacksRecords(tp.Topic, tp.Partition) })
	if len(delta.Brokers) > 0 {
		for p := range m.All() {
			p.brokersChanged()
			m.runHooks(img, p)
		}
	}
	return errors.Join(errs...)
}

// Retry opens or creates the logs for which Apply failed, for example for lack
// of space or file descriptors. The owner calls it periodically. It does
// nothing if no log failed. tried lists the partitions.
func (m *Manager) Retry() (tried []metadata.TopicDelta, err error) {
	m.mu.RLock()
	var waiting []key
	for k, err := range m.failed {
		if storage.IsTransient(err) {
			waiting = append(waiting, k)
		}
	}
	m.mu.RUnlock()
	if len(waiting) == 0 {
		return nil, nil
	}
	m.applying.Lock()
	defer m.applying.Unlock()
	defer m.flushNoted()
	img := m.image.Load()
	var errs []error
	for _, k := range waiting {
		if t := img.TopicByName(k.topic); t != nil {
			d := metadata.TopicDelta{New: t, Partitions: []int32{k.partition}}
			tried, errs = append(tried, d), append(errs, m.applyPartitions(img, d)...)
		}
	}
	return tried, errors.Join(errs...)
}

// deleteDeparted deletes the partitions of a topic that were deleted, or have moved to other nodes.
func (m *Manager) deleteDeparted(d metadata.TopicDelta) (errs []error) {
	if d.Old == nil {
		return nil
	}
	var gone []int32
	for _, id := range d.Partitions {
		was := d.Old.Partition(id)
		if was == nil || d.New != nil && !slices.Contains(was.Replicas, m.options.NodeID) { // a deleted topic also loses its old copies on this node
			continue
		}
		if d.New != nil {
			if now := d.New.Partition(id); now != nil && slices.Contains(now.Replicas, m.options.NodeID) {
				continue
			}
		}
		if m.end(d.Old, id) {
			gone = append(gone, id)
		}
	}
	remove := m.options.Storage.Drop
	if d.New == nil {
		remove = m.options.Storage.Delete
	}
	if err := remove(d.Old.Name, gone...); err != nil {
		errs = append(errs, fmt.Errorf("delete %s: %w", d.Old.Name, err))
	}
	return errs
}

// end ends the service of a deleted partition, and tells whether its log must
// be deleted. A log of another topic id with the same name is not touched
// (P14).
func (m *Manager) end(t *metadata.Topic, partition int32) bool {
	k := key{t.Name, partition}
	m.mu.Lock()
	p := m.partitions[k]
	delete(m.failed, k)
	if p != nil && p.tp.TopicID == t.ID {
		delete(m.partitions, k)
		delete(m.leaderless, k)
		delete(m.doubts, k)
	}
	m.mu.Unlock()
	if p != nil && p.tp.TopicID == t.ID {
		p.close(fmt.Errorf("%w: %s-%d was deleted", ErrUnknownTopicOrPartition, t.Name, partition))
	}
	log := m.options.Storage.Log(t.Name, partition)
	return log != nil && log.TP().TopicID == t.ID
}

// applyPartitions opens or creates the logs of a topic's changed partitions on this node, and passes the new
// state to them.
func (m *Manager) applyPartitions(img *metadata.Image, d metadata.TopicDelta) (errs []error) {
	c, err := m.topicConfig(img, d.New.Name)
	if err != nil {
		errs = append(errs, err)
	}
	elected := false
	for _, id := range d.Partitions {
		now := d.New.Partition(id)
		if now == nil || !slices.Contains(now.Replicas, m.options.NodeID) {
			continue
		}
		p, err := m.obtain(d.New, now, c)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		m.followDoubt(p, now, c.UncleanLeader)
		p.apply(now, c)
		m.noteLeaderless(p, now)
		m.runHooks(img, p)
		elected = elected || now.Leader == m.options.NodeID && len(now.Replicas) > 1
	}
	if elected {
		m.announce()
	}
	return errs
}

// topicConfig returns the config of a topic. It is usable also with an error, which
// names an invalid override.
func (m *Manager) topicConfig(img *metadata.Image, topic string) (*config.Topic, error) {
	overrides := img.Configs(metadata.ResourceTopic, topic)
	c, err := m.options.TopicConfig(overrides)
	if err != nil {
		err = fmt.Errorf("config of topic %s: %w", topic, err)
	}
	c.KeepState(topic, overrides)
	if m.options.Pause != nil {
		m.options.Pause(img.TopicByName(topic), overrides, &c)
	}
	if m.isHeld(topic) {
		c.KeepAll()
	}
	return m.configs.Share(c), err
}

// obtain returns the partition of t, opening or creating its log if necessary.
func (m *Manager) obtain(t *metadata.Topic, part *metadata.Partition, c *config.Topic) (*Partition, error) {
	k := key{t.Name, part.ID}
	m.mu.RLock()
	p := m.partitions[k]
	m.mu.RUnlock()
	if p != nil && p.tp.TopicID == t.ID {
		return p, nil
	}
	if p != nil {
		p.close(fmt.Errorf("%w: another topic took the name %s", ErrUnknownTopicOrPartition, t.Name))
	}
	tp := storage.TopicPartition{Topic: t.Name, TopicID: t.ID, Partition: part.ID}
	log, err := m.openLog(tp, part, c)
	emptied := m.options.Storage.Verdict(tp).Condition == logfile.Absent
	var d *doubt
	if err == nil {
		d = m.findDoubt(log, part)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		err = fmt.Errorf("%w: log of %s-%d: %w", storage.ErrStorage, t.Name, part.ID, err)
		m.failed[k] = err
		return nil, err
	}
	delete(m.failed, k)
	if m.doubts[k] = d; d == nil {
		delete(m.doubts, k)
	}
	p = newPartition(tp, &m.options, log)
	p.emptied, m.partitions[k] = emptied, p
	m.noteUnflushed(p)
	if f, offline := m.offline[log.DirID()]; offline {
		p.failOffline(f)
	}
	return p, p.err()
}

// openLog returns the log that was found at start, or creates a new one. A folder without a topic id
// belongs to the topic of its name, as in Kafka. Storage has set it aside if its records may belong to
// another topic. A log of another topic id with the same name was left by a crash between commit and
// delete: names are unique, so the other topic no longer exists. It is set aside, not deleted (M13).
func (m *Manager) openLog(tp storage.TopicPartition, part *metadata.Partition, c *config.Topic) (*storage.Log, error) {
	if log := m.options.Storage.Log(tp.Topic, tp.Partition); log != nil {
		if log.TP().TopicID == [16]byte{} {
			if err := log.AssignTopicID(tp.TopicID); err != nil {
				return nil, err
			}
		}
		if log.TP().TopicID == tp.TopicID {
			log.UpdateConfig(*c)
			return log, nil
		}
		m.options.Log.Warn("set aside the folder of a topic that was replaced", "topic", tp.Topic, "partition", tp.Partition, "path", log.Path(), "id", metadata.FormatUUID(log.TP().TopicID))
		if err := m.options.Storage.Quarantine(tp.Topic, tp.Partition); err != nil {
			return nil, err
		}
	}
	return m.createLog(tp, part, c)
}

// affected returns the partitions whose configs may have changed. A change of a
// broker's config may change the defaults of every topic.
func (m *Manager) affected(img *metadata.Image, changed []metadata.ConfigResource) (affected []*Partition) {
	if slices.ContainsFunc(changed, func(r metadata.ConfigResource) bool { return r.Type == metadata.ResourceBroker }) {
		return slices.Collect(m.All())
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, r := range changed {
		if t := img.TopicByName(r.Name); r.Type == metadata.ResourceTopic && t != nil {
			for placed := range t.Partitions() {
				if p := m.partitions[key{t.Name, placed.ID}]; p != nil {
					affected = append(affected, p)
				}
			}
		}
	}
	return affected
}

// reconfigure passes changed configs to the partitions and their logs.
func (m *Manager) reconfigure(img *metadata.Image, changed []metadata.ConfigResource) (errs []error) {
	configs := map[string]*config.Topic{}
	for _, p := range m.affected(img, changed) {
		c, ok := configs[p.tp.Topic]
		if !ok {
			var err error
			if c, err = m.topicConfig(img, p.tp.Topic); err != nil {
				errs = append(errs, err)
			}
			configs[p.tp.Topic] = c
		}
		wasDurable := p.durable.Load()
		p.configure(c)
		if !wasDurable {
			m.noteUnflushed(p)
			p.flushed(0) // a flush may have ended while the log was durable and p was not yet
		}
		m.runHooks(img, p)
	}
	return errs
}
