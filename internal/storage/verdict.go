package storage

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// Doubt says that a log may lack its last records, although they were flushed. Such a log must not
// lead while another replica may have them; replica/doubt.go acts on it.
//
// A recovery continues the log after the missing offsets, and the next checkpoint forgets them. So an
// empty file END.INTACT.doubt keeps the doubt until EndDoubt. END is the log end when it was written.
type Doubt struct {
	// File is the damaged file, or the folder of the log.
	File   string
	Reason string
	// Intact is the offset after the last batch that can be trusted.
	Intact int64
}

// doubts has what a log knows of its Doubt.
type doubts struct {
	Doubt
	// markers are the names of the files that keep it.
	markers []string
}

// DoubtfulEnd returns the doubt that the recovery or RaiseDoubt has noted, until EndDoubt.
func (l *Log) DoubtfulEnd() (Doubt, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.doubts == nil {
		return Doubt{}, false
	}
	return l.doubts.Doubt, true
}

// InDoubt tells whether any log has a Doubt.
func (m *Manager) InDoubt() bool {
	return slices.ContainsFunc(m.list(nil), func(l *Log) bool { _, found := l.DoubtfulEnd(); return found })
}

// findDoubt notes a doubt if the end of the recovered log is missing or damaged, or if an earlier
// start has found that. It must run before the recovery changes anything that shows the damage.
func (r *recovery) findDoubt() error {
	l := r.log
	if !l.keepsDamage() {
		return nil
	}
	if err := r.readDoubts(); err != nil {
		return err
	}
	found := Doubt{Intact: l.end}
	for _, d := range slices.Backward(l.damage) {
		if d.To >= found.Intact && d.From < found.Intact {
			found = Doubt{File: d.File, Reason: d.Reason, Intact: d.From}
		}
	}
	if l.end < r.known { // missEnd could not tell whether the folder or the recovery point is wrong
		found.File, found.Reason = l.path, endsEarly(l.end, r.known)
	}
	if found.File == "" || max(l.end, r.known) <= l.start { // no record above the log start is missing
		return nil
	}
	return l.raiseDoubt(found)
}

// readDoubts finds the markers of earlier starts. An earlier release or Kafka leaves them in place, so
// INTACT counts only if nothing was appended or truncated since.
func (r *recovery) readDoubts() error {
	l := r.log
	for name := range r.folder.Sizes {
		if !strings.HasSuffix(name, logfile.DoubtSuffix) {
			continue
		}
		end, suffix, _ := logfile.ParseSegmentName(name)
		intact, err := strconv.ParseInt(strings.Trim(strings.TrimSuffix(suffix, logfile.DoubtSuffix), "."), 10, 64)
		if err != nil || end != l.end || l.active().size > 0 {
			intact = l.end
		} else if intact < end && l.wholeFrom(intact) { // an operator has put the file back
			if err := l.env.fs.Remove(filepath.Join(l.path, name)); err != nil {
				return err
			}
			l.names++
			continue
		}
		l.addDoubt(Doubt{File: l.path, Reason: "an earlier start found its end missing or damaged", Intact: intact}, name)
	}
	return nil
}

// wholeFrom tells whether valid batches reach from an offset to the log end.
func (l *Log) wholeFrom(offset int64) bool {
	epoch := l.epochs.At(offset - 1)
	for _, s := range l.segments[floor(l.segments, offset):] {
		err := l.walk(s, func(scan *logfile.Scanner) error {
			if b := scan.Header; b.BaseOffset() >= offset && b.LeaderEpoch() >= epoch {
				offset, epoch = b.NextOffset(), b.LeaderEpoch()
				return scan.CheckCRC()
			}
			return nil
		})
		if err != nil {
			return false
		}
	}
	return offset == l.end
}

// addDoubt merges a doubt with the known one. The caller holds mu or owns the log.
func (l *Log) addDoubt(d Doubt, marker string) {
	var markers []string
	if old := l.doubts; old != nil {
		d.Intact, markers = min(d.Intact, old.Intact), old.markers
	}
	d.Intact = max(d.Intact, l.localStart())
	l.doubts = &doubts{d, append(markers, marker)}
}

// RaiseDoubt durably notes a doubt that only the metadata can show.
func (l *Log) RaiseDoubt(reason string) error {
	l.write.Lock()
	defer l.write.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.raiseDoubt(Doubt{File: l.path, Reason: reason, Intact: l.end})
}

// raiseDoubt notes the doubt in memory even if it returns an error. The caller holds write or owns the log.
func (l *Log) raiseDoubt(d Doubt) error {
	name := logfile.SegmentName(l.end, fmt.Sprintf(".%d%s", d.Intact, logfile.DoubtSuffix))
	l.mu.Lock()
	l.addDoubt(d, name)
	l.mu.Unlock()
	if err := writeFile(l.env.fs, filepath.Join(l.path, name), nil); err != nil {
		return err
	}
	return l.env.fs.SyncDir(l.path)
}

// EndDoubt durably forgets the doubt. If that fails, the next start has the doubt again, which is safe.
func (l *Log) EndDoubt() error {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	ended := l.doubts
	l.doubts = nil
	l.mu.Unlock()
	if ended == nil {
		return nil
	}
	if err := l.usable(); err != nil {
		return err
	}
	for _, name := range ended.markers {
		if err := vfs.IgnoreNotExist(l.env.fs.Remove(filepath.Join(l.path, name))); err != nil {
			return l.dir.writeFailed(err)
		}
	}
	if err := l.env.fs.SyncDir(l.path); err != nil {
		return l.dir.fail(err)
	}
	return nil
}

// BrokenBy returns the error for which the folder of a partition could not be opened, or nil.
func (m *Manager) BrokenBy(topic string, partition int32) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.broken[logfile.PartitionKey{Topic: topic, Partition: partition}]
}

// SetAsideBroken renames the folder of a partition that could not be opened to …-stray. The partition
// is SurelyMissing from then on, and Create accepts it.
func (m *Manager) SetAsideBroken(tp TopicPartition) error {
	key := logfile.PartitionKey{Topic: tp.Topic, Partition: tp.Partition}
	for _, d := range m.dirs {
		if _, err := m.env.fs.Stat(d.partitionPath(key)); err != nil || d.failed() != nil {
			continue
		}
		m.mu.Lock()
		d.missing[key] = SurelyMissing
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
