package storage

import (
	"maps"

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
		if d.evidence.Valid && d.inventory.found < noted {
			m.env.repaired(d.path, "the log dir is an older copy; its partitions copy their newest records from other replicas, if there are any")
			_ = d.fail(d.markRecordsLost())
		}
		d.inventory.outdated = d.inventory.outdated || len(m.dirs) > 1
	}
	m.compared = true
}
