package storage

import (
	"slices"

	"ottla/internal/storage/logfile"
)

// SavedStartOffset returns the log start that a recovery would find at least. The owner of a log
// outside a Manager saves the start itself.
func (l *Log) SavedStartOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dir.flusher == nil || !l.startNeedsLine() {
		return l.start
	}
	saved := l.dir.startOnDisk(l)
	if l.evictedTo == 0 {
		saved = max(saved, l.segments[0].base)
	}
	return min(saved, l.start)
}

// SaveStartOffset makes the log start durable. It saves the starts of all logs of the dir with one
// file, so move all starts before the first call.
func (l *Log) SaveStartOffset() error {
	if l.StartOffset() <= l.SavedStartOffset() {
		return nil
	}
	if err := l.dir.failed(); err != nil {
		return err
	}
	return l.dir.writeStarts()
}

// startNeedsLine tells whether the log start must be in the checkpoint file, because it is not simply
// the base of the first segment. The caller holds mu.
func (l *Log) startNeedsLine() bool { return l.start > l.segments[0].base || l.evictedTo > 0 }

// arrivingStarts returns the starts of the copies that are about to become logs of the dir. The caller
// holds writing.
func (d *dir) arrivingStarts() (lines []logfile.OffsetLine) {
	for _, f := range d.arriving {
		lines = append(lines, logfile.OffsetLine{PartitionKey: f.source.key(), Offset: f.source.StartOffset()})
	}
	return lines
}

// brokenStarts returns the saved starts of the logs that could not be opened. They stay in the
// checkpoint file, because the logs need them after a repair. The caller holds writing.
func (d *dir) brokenStarts() (lines []logfile.OffsetLine) {
	d.manager.mu.Lock()
	broken := sortedKeys(d.manager.broken)
	d.manager.mu.Unlock()
	for _, key := range broken {
		arriving := slices.ContainsFunc(d.arriving, func(f *Future) bool { return f.source.key() == key })
		if start, saved := d.starts[key]; saved && !arriving && d.manager.Log(key.Topic, key.Partition) == nil {
			lines = append(lines, logfile.OffsetLine{PartitionKey: key, Offset: start})
		}
	}
	return lines
}
