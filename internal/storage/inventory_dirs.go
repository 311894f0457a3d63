package storage

import (
	"maps"
	"slices"

	"ottla/internal/storage/logfile"
)

// otherSequences returns logfile.Inventory.Dirs for the next frame. It keeps what the inventory knows
// of a dir that is offline, and changes nothing before findOlderDirs has used it. The caller holds writing.
func (d *dir) otherSequences() map[string]int64 {
	m, sequences := d.manager, map[string]int64{}
	if !m.compared || len(m.offline) > 0 {
		maps.Copy(sequences, d.inventory.Dirs)
	}
	for _, other := range m.dirs {
		if m.compared && other != d {
			sequences[logfile.FormatID(other.id)] = other.sequence.Load()
		}
	}
	return sequences
}

// findOlderDirs finds the dirs that are behind what another dir has noted of them. Any of their logs may
// lack its end, so the broker must leave all ISRs, as after the loss of a journal.
func (m *Manager) findOlderDirs() {
	for _, d := range m.dirs {
		var noted int64
		for _, other := range m.dirs {
			noted = max(noted, other.inventory.Dirs[logfile.FormatID(d.id)])
		}
		if d.inventory.trusted && d.inventory.found < noted {
			m.env.repaired(d.path, "the log dir is an older copy; its partitions copy their newest records from other replicas, if there are any")
			if err := d.markRecordsLost(); err != nil {
				_ = d.fail(err)
			}
		}
		if len(m.dirs) > 1 {
			d.inventory.outdated = true
			m.atStart = append(m.atStart, logfile.Inventory{Logs: maps.Clone(d.inventory.Logs)})
		}
	}
	m.compared = true
}

// movedByHand returns the entry that another dir has for a log, or nil. Only that entry has the start
// of a log whose folder an operator has moved.
func (m *Manager) movedByHand(l *Log) *logfile.LogEntry {
	for _, v := range m.atStart {
		if e := v.Entry(l.key()); e != nil && e.TopicID == l.tp.TopicID {
			return e
		}
	}
	return nil
}

// settleMoved makes the other dirs forget the logs that were moved by hand, and so not miss their folders.
func (m *Manager) settleMoved() {
	m.atStart = nil
	if !slices.ContainsFunc(m.list(nil), func(l *Log) bool { return l.moved }) {
		return
	}
	m.ForgetMissing(func(topic string, partition int32) bool {
		l := m.Log(topic, partition)
		return l == nil || !l.moved
	})
	_ = m.eachDir((*dir).writePoints) // on a full disk the next checkpoint does it
}
