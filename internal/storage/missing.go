package storage

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"ottla/internal/storage/logfile"
)

// A partition without records has no folder. So a missing folder is a loss only if the checkpoint files
// list records of the partition.

// Absence says whether the folder of a partition with records was missing at the open.
type Absence int

const (
	// NotMissing is also the answer for a partition that never had records here.
	NotMissing Absence = iota
	// MaybeMissing means that the folder was missing after a crash. The checkpoint files may then still
	// list a deleted topic of that name.
	MaybeMissing
	// SurelyMissing means that the folder was missing after a clean stop.
	SurelyMissing
)

func (d *dir) noteRetired(folder string) {
	var key logfile.PartitionKey
	var ok bool
	if key.Topic, key.Partition, ok = logfile.ParsePartitionDir(folder[:max(0, strings.LastIndexByte(folder, '.'))]); !ok {
		return
	}
	if d.retired == nil {
		d.retired = map[logfile.PartitionKey]bool{}
	}
	d.retired[key] = true
}

// findMissing compares the checkpoints with the folders, before either changes.
func (d *dir) findMissing(folders []logfile.PartitionKey) {
	d.missing = map[logfile.PartitionKey]Absence{}
	for _, offsets := range []map[logfile.PartitionKey]int64{d.points, d.flushed} {
		for key, offset := range offsets {
			if offset > 0 && d.clean {
				d.missing[key] = SurelyMissing
			} else if offset > 0 && !d.retired[key] {
				d.missing[key] = MaybeMissing
			}
		}
	}
	for key := range d.missingOnDisk {
		d.missing[key] = SurelyMissing
	}
	for _, key := range folders {
		delete(d.missing, key)
	}
	d.retired = nil
	_ = d.writeMissing() // on a full disk this process still knows
}

// writeMissing saves the partitions that are SurelyMissing, because the next checkpoint files will no
// longer list them.
func (d *dir) writeMissing() error {
	var lines []logfile.OffsetLine
	d.manager.mu.Lock()
	for key, absence := range d.missing {
		if absence == SurelyMissing {
			lines = append(lines, logfile.OffsetLine{PartitionKey: key})
		}
	}
	d.manager.mu.Unlock()
	slices.SortFunc(lines, func(a, b logfile.OffsetLine) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return d.write(logfile.MissingFile, &d.missingOnDisk, noLine, lines...)
}

// Missing tells whether a partition without a log had records in some dir. Later opens repeat the
// answer SurelyMissing until ForgetMissing is called.
func (m *Manager) Missing(topic string, partition int32) (absence Absence) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.dirs {
		absence = max(absence, d.missing[logfile.PartitionKey{Topic: topic, Partition: partition}])
	}
	return absence
}

// ForgetMissing forgets the partitions for which keep is false.
func (m *Manager) ForgetMissing(keep func(topic string, partition int32) bool) {
	for _, d := range m.dirs {
		m.mu.Lock()
		before := d.missing
		m.mu.Unlock()
		if len(before) == 0 {
			continue
		}
		left := maps.Clone(before)
		maps.DeleteFunc(left, func(key logfile.PartitionKey, _ Absence) bool { return !keep(key.Topic, key.Partition) })
		m.mu.Lock()
		d.missing = left
		m.mu.Unlock()
		if d.failed() == nil {
			_ = d.writeMissing() // the next open drops a partition that has a folder again
		}
	}
}
