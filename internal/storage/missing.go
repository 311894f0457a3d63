package storage

import (
	"fmt"
	"maps"

	"ottla/internal/storage/logfile"
)

// This file keeps the verdict on the partitions that have no log, because their folder is missing or
// cannot be opened. The inventory keeps their entries meanwhile, for the day when the folder returns.

// writeMissing saves the names in missing.
func (d *dir) writeMissing() error {
	var lines []logfile.OffsetLine
	d.manager.mu.Lock()
	for _, key := range sortedKeys(d.missing) {
		lines = append(lines, logfile.OffsetLine{PartitionKey: key})
	}
	d.manager.mu.Unlock()
	return d.write(logfile.MissingFile, &d.missingOnDisk, noLine, lines...)
}

// missingFrom returns the dir from which the folder of a partition is missing, or nil.
func (m *Manager) missingFrom(tp TopicPartition) *dir {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.dirs {
		if id, missing := d.missing[logfile.PartitionKey{Topic: tp.Topic, Partition: tp.Partition}]; missing && logfile.SameTopic(id, tp.TopicID) {
			return d
		}
	}
	return nil
}

// forgetMoved forgets the missing folders that another dir has. The inventory of that dir must have them first.
func (m *Manager) forgetMoved() {
	m.ForgetMissing(func(tp TopicPartition) bool {
		l := m.Log(tp.Topic, tp.Partition)
		return l == nil || !logfile.SameTopic(l.TP().TopicID, tp.TopicID)
	})
}

// ForgetMissing ends the verdict logfile.Absent of the partitions for which keep is false. Until then,
// later opens repeat it.
func (m *Manager) ForgetMissing(keep func(TopicPartition) bool) {
	for _, d := range m.dirs {
		m.mu.Lock()
		left := maps.Clone(d.missing)
		m.mu.Unlock()
		before := len(left)
		maps.DeleteFunc(left, func(key logfile.PartitionKey, id [16]byte) bool {
			return !keep(TopicPartition{Topic: key.Topic, TopicID: id, Partition: key.Partition})
		})
		if len(left) == before {
			continue
		}
		m.mu.Lock()
		d.missing = left
		m.mu.Unlock()
		if d.failed() == nil && d.writeMissing() == nil {
			_ = d.record() // after a failure the next open repeats the verdict, which is safe
		}
	}
}

// BrokenBy returns the error for which the folder of a partition could not be opened, or nil.
func (m *Manager) BrokenBy(topic string, partition int32) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.broken[logfile.PartitionKey{Topic: topic, Partition: partition}]
}

// SetAsideBroken renames the folder of a partition that could not be opened to …-stray. The partition
// is logfile.Absent from then on, and Create accepts it.
func (m *Manager) SetAsideBroken(tp TopicPartition) error {
	key := logfile.PartitionKey{Topic: tp.Topic, Partition: tp.Partition}
	for _, d := range m.dirs {
		if _, err := m.env.fs.Stat(d.partitionPath(key)); err != nil || d.failed() != nil {
			continue
		}
		m.mu.Lock()
		d.missing[key] = tp.TopicID
		m.mu.Unlock()
		if err := d.writeMissing(); err != nil {
			return err
		}
		path := d.retiredPath(tp, logfile.StrayDirSuffix)
		if err := m.env.fs.Rename(d.partitionPath(key), path); err != nil {
			return d.writeFailed(err)
		}
		d.noteStray(path)
		m.env.repaired(d.partitionPath(key), fmt.Sprintf("it cannot be opened, and was renamed to %s: %v", path, m.BrokenBy(tp.Topic, tp.Partition)))
		if err := m.env.fs.SyncDir(d.path); err != nil {
			return d.fail(err)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.broken, key)
	return nil
}
