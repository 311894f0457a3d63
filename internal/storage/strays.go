package storage

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"ottla/internal/storage/logfile"
)

// nameless tells whether a loaded log has records, but lost its topic id in a power loss. The records
// may belong to an earlier topic with this name (P14). None of them was flushed, because a flush
// includes the id. If the log was ever flushed, it has lost its id in another way, and nameless returns
// false.
func (l *Log) nameless(x logfile.Expected) bool {
	return l.tp.TopicID == [16]byte{} && l.end > l.start && !x.Clean && x.Flushed == 0
}

// setAside closes a log that the Manager does not list, and durably renames its folder
// to …-stray.
func (l *Log) setAside(why string) error {
	if _, err := l.retireFolder(stray); err != nil {
		return err
	}
	l.env.log.Warn("set aside the folder of a partition", "reason", why, "path", l.path)
	return l.dir.fail(l.env.fs.SyncDir(l.dir.path))
}

// SettleTwins keeps one log of each partition that was found in several dirs. That happens
// if a replica is deleted while its dir is offline, and is then created in another one.
//
// The log with a current topic id stays. Of two such logs it is the one with the later last
// record. The others are renamed to …-stray. Call SettleTwins before any log is used.
func (m *Manager) SettleTwins(current func(topicID [16]byte) bool) error {
	m.mu.Lock()
	twins := m.twins
	m.mu.Unlock()
	var errs []error
	for _, twin := range twins {
		kept := m.Log(twin.tp.Topic, twin.tp.Partition)
		later := cmp.Or(cmp.Compare(twin.LatestEpoch(), kept.LatestEpoch()), cmp.Compare(twin.EndOffset(), kept.EndOffset())) > 0
		if current(twin.TP().TopicID) && (later || !current(kept.TP().TopicID)) {
			twin, kept = kept, twin
		}
		m.mu.Lock()
		m.logs[kept.key()], m.twins, m.sorted = kept, m.twins[1:], nil
		twin.dir.logs--
		m.mu.Unlock()
		errs = append(errs, twin.setAside("another log dir has a newer one"))
	}
	return errors.Join(errs...)
}

func (d *dir) noteStray(path string) {
	d.env.log.Info("keeping a folder that may have the only copy of some records", "path", path)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.strays = append(d.strays, path)
}

// Strays returns the paths of the …-stray folders of partitions that nobody has removed yet.
func (m *Manager) Strays() (paths []string) {
	for _, d := range m.dirs {
		d.mu.Lock()
		if d.failure == nil {
			paths = append(paths, d.strays...)
		}
		d.mu.Unlock()
	}
	return slices.DeleteFunc(paths, func(path string) bool {
		_, err := m.env.fs.Stat(path)
		return errors.Is(err, fs.ErrNotExist)
	})
}
