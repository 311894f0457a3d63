package storage

import (
	"errors"
	"io/fs"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/xsync"
)

// incompleteMark tracks whether the dirs of a node have the mark logfile.MetaProperties.Incomplete,
// which other programs refuse. The dirs need it while segments are evicted, and once a journal is in use.
type incompleteMark struct {
	mu xsync.Mutex // held during I/O
	// some is true if any dir may have the mark.
	some bool
	// all is true if each online dir has the mark.
	all bool
	// holders counts the calls of holdMark without releaseMark.
	holders int
}

// whileMarked calls evict while all dirs have the mark. m is nil for a log outside a Manager.
func (m *Manager) whileMarked(evict func() error) error {
	if m == nil {
		return evict()
	}
	defer m.releaseMark()
	if err := m.holdMark(); err != nil {
		return err
	}
	return evict()
}

// holdMark gives all dirs the mark. It needs a releaseMark, also after an error.
func (m *Manager) holdMark() error {
	m.mark.mu.Lock()
	defer m.mark.mu.Unlock()
	m.mark.holders++
	return m.setMark(true)
}

// releaseMark lets the next settleMark remove the mark.
func (m *Manager) releaseMark() {
	m.mark.mu.Lock()
	defer m.mark.mu.Unlock()
	m.mark.holders--
}

// settleMark removes the mark if no log needs it, and otherwise gives it to new dirs.
func (m *Manager) settleMark() {
	for _, l := range m.list(nil) {
		l.settleEvicted()
	}
	m.mark.mu.Lock()
	defer m.mark.mu.Unlock()
	needed := slices.ContainsFunc(m.list(nil), func(l *Log) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.evictedTo > 0
	})
	if !needed && (m.mark.holders > 0 || !m.AllOnline() || len(m.Broken()) > 0) {
		return
	}
	if err := m.setMark(needed); err != nil {
		m.env.log.Warn("cannot change the version in meta.properties", "err", err)
	}
}

// setMark rewrites meta.properties where necessary. The caller holds mark.mu.
func (m *Manager) setMark(on bool) error {
	if on && m.mark.all || !on && !m.mark.some {
		return nil
	}
	m.mark.some, m.mark.all = true, false
	var paths []string
	for _, d := range m.Dirs() {
		paths = append(paths, d.Path)
	}
	if m.options.MetadataDir != "" {
		paths = append(paths, m.options.MetadataDir)
	}
	if !on {
		slices.Reverse(paths) // the next open looks only at the log dirs
	}
	all := on
	for _, path := range paths {
		meta, err := logfile.ReadMetaProperties(m.env.fs, path)
		if err == nil && meta.Incomplete != on {
			meta.Incomplete = on
			err = logfile.WriteMetaProperties(m.env.fs, path, meta)
		} else if err == nil {
			err = m.env.fs.SyncDir(path) // an earlier attempt may have ended before this
		}
		if errors.Is(err, fs.ErrNotExist) { // a new metadata dir
			all = false
		} else if err != nil {
			return &StorageError{Dir: path, Err: err}
		}
	}
	m.mark.some, m.mark.all = on, all
	return nil
}

// settleMarkAtClose saves the log starts, and then removes the mark if no log needs it. An evicted log
// needs the mark until its start on disk has passed the evicted records.
func (m *Manager) settleMarkAtClose() {
	m.mark.mu.Lock()
	marked := m.mark.some
	m.mark.mu.Unlock()
	if marked && m.eachDir((*dir).writeStarts) == nil {
		m.settleMark()
	}
}
