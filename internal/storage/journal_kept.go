package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

func (d *dir) replicated() bool {
	return d.manager.options.Replicated != nil && d.manager.options.Replicated()
}

// giveUpJournal lets a dir open without its journal, if other nodes have the records. It refuses a dir
// that lacks .ottla_flushed too. That is a copy without the hidden files: the original still has the
// journal, and the other nodes may have been copied in the same way.
func (d *dir) giveUpJournal(state logfile.JournalState) error {
	if !state.HasFlushed || !d.replicated() {
		return logfile.ErrJournalMissing
	}
	d.env.repaired(d.journalPath(), "it is missing or empty; the replicas copy its records from their leaders")
	return d.markRecordsLost()
}

// keepJournal renames a journal that could not be replayed in full. Only an operator removes it then.
// If other nodes have its records, no operator is asked, and the next such journal replaces it.
func (d *dir) keepJournal(why string, incomplete []string, replicated bool) error {
	name, err := d.keptJournalName()
	if err != nil {
		return err
	}
	if replicated {
		name = filepath.Join(d.path, logfile.DamagedJournalFile)
		d.env.repaired(d.journalPath(), fmt.Sprintf("%s; it was renamed to %s, and the replicas copy its records from their leaders", why, name))
	} else {
		d.keptJournals = append(d.keptJournals, name)
		d.env.log.Error("keeping the journal; partitions may lack records that `ottla storage dump` shows in it",
			"kept in", name, "reason", why, "not replayed", incomplete)
	}
	if err := d.markRecordsLost(); err != nil {
		return err
	}
	// Once the journal is renamed, only the flushed offsets tell a recovery that the batches after
	// damage are not a torn tail.
	if err := d.writeFlushed(); err != nil {
		return err
	}
	if err := d.unmarkJournal(); err != nil {
		return err
	}
	if err := d.env.fs.Rename(d.journalPath(), name); err != nil {
		return err
	}
	return d.env.fs.SyncDir(d.path)
}

// keptJournalName returns an unused path.
func (d *dir) keptJournalName() (string, error) {
	for {
		name := fmt.Sprintf("%s.%x%s", d.journalPath(), d.env.newID(), logfile.CutSuffix)
		if _, err := d.env.fs.Stat(name); err != nil {
			return name, vfs.IgnoreNotExist(err)
		}
	}
}

// KeptJournals returns the paths of the journals that this start or an earlier one has kept.
// It does no I/O. A file that is removed leaves the list within seconds.
func (m *Manager) KeptJournals() (paths []string) {
	for _, d := range m.dirs {
		d.mu.Lock()
		paths = append(paths, d.keptJournals...)
		d.mu.Unlock()
	}
	return paths
}

// refreshKeptJournals drops the files that an operator has removed from keptJournals. It is the only
// writer of that list after the open, so it reads the list without mu.
func (d *dir) refreshKeptJournals() {
	kept := slices.DeleteFunc(slices.Clone(d.keptJournals), func(name string) bool {
		_, err := d.env.fs.Stat(name)
		return errors.Is(err, fs.ErrNotExist)
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.keptJournals = kept
}

func (d *dir) markRecordsLost() error {
	d.recordsLost = true
	return d.createMarker(logfile.RecordsLostFile)
}

// RecordsLost tells whether the logs may lack flushed records, because the open found a journal that
// was given up or had to be kept (R11). Later opens give the same answer until LossReported is called.
func (m *Manager) RecordsLost() bool {
	return slices.ContainsFunc(m.dirs, func(d *dir) bool { return d.recordsLost })
}

// LossReported must be called when the controller knows of RecordsLost.
func (m *Manager) LossReported() {
	if m.RecordsLost() {
		_ = m.eachDir(func(d *dir) error { return d.removeMarker(logfile.RecordsLostFile) }) // the next start reports it again
	}
}

// createMarker durably creates an empty file in the dir.
func (d *dir) createMarker(name string) error {
	if err := writeFile(d.env.fs, filepath.Join(d.path, name), nil); err != nil {
		return err
	}
	return d.env.fs.SyncDir(d.path)
}

// removeMarker durably removes a file of the dir, if it exists.
func (d *dir) removeMarker(name string) error {
	path := filepath.Join(d.path, name)
	if _, err := d.env.fs.Stat(path); err != nil {
		return vfs.IgnoreNotExist(err)
	}
	if err := d.env.fs.Remove(path); err != nil {
		return err
	}
	return d.env.fs.SyncDir(d.path)
}
