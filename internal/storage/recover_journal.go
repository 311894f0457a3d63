package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// readJournal sets recovered from the journal that a crash has left. It must run while the
// marker of a clean stop exists: this program leaves no journal beside that, so another
// one has used the dir since.
func (d *dir) readJournal() error {
	entries, err := logfile.ReadJournal(d.env.fs, d.journalPath())
	if _, corrupt := errors.AsType[*logfile.CorruptError](err); corrupt {
		return d.setJournalAside(err.Error())
	} else if err != nil {
		return vfs.IgnoreNotExist(err)
	}
	if _, err := d.env.fs.Stat(filepath.Join(d.path, logfile.CleanShutdownFile)); err == nil {
		return d.removeJournal()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.recovered = map[logfile.PartitionKey][]logfile.JournalEntry{}
	for _, e := range entries {
		d.recovered[e.PartitionKey] = append(d.recovered[e.PartitionKey], e)
	}
	return nil
}

// finishJournal syncs the loaded logs that have entries, and removes the journal.
func (d *dir) finishJournal() error {
	if d.recovered == nil {
		return nil
	}
	for _, l := range d.manager.list(d) {
		entries := d.recovered[l.key()]
		if entries != nil {
			d.flusher.add(l)
		}
		if !slices.ContainsFunc(entries, l.endsBefore) {
			delete(d.recovered, l.key())
		}
	}
	unused := len(d.recovered)
	d.recovered = nil
	d.flusher.round()
	if err := d.failed(); err != nil {
		return err
	}
	if unused > 0 {
		return d.setJournalAside(fmt.Sprintf("it has records of %d partitions that are missing, damaged, or were changed by another program", unused))
	}
	return d.removeJournal()
}

// endsBefore tells whether damage or another program has kept an entry out of its segment.
func (l *Log) endsBefore(e logfile.JournalEntry) bool {
	s := l.segments[floor(l.segments, e.Segment)]
	return s.base == e.Segment && s.size < e.Pos+int64(len(e.Batches)) && (s == l.active() || len(l.damage) > 0)
}

// setJournalAside keeps a journal that may have the only copy of some records.
func (d *dir) setJournalAside(why string) error {
	name := fmt.Sprintf("%s.%x%s", d.journalPath(), d.env.newID(), logfile.CutSuffix)
	d.env.log.Error("moving the journal aside; after a power loss, partitions may lack records that `ottla storage dump` shows in it", "kept in", name, "reason", why)
	if err := d.env.fs.Rename(d.journalPath(), name); err != nil {
		return err
	}
	return d.env.fs.SyncDir(d.path)
}

// journalEntries returns the entries of a segment. Only the last one can need them, because
// a roll syncs its segment. Compaction may have replaced the others.
func (r *recovery) journalEntries(s *segment) []logfile.JournalEntry {
	l, none := r.log, [16]byte{}
	if s != l.active() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.dir.recovered[l.key()]), func(e logfile.JournalEntry) bool {
		return e.Segment != s.base || e.TopicID != l.tp.TopicID && e.TopicID != none && l.tp.TopicID != none
	})
}

// continuation returns the entries from pos on, where the valid batches of the segment
// end. Kafka may have changed the log since the crash, and was then killed, too. So there
// are none unless a batch at exactly that position continues the offsets and leader epochs.
func (r *recovery) continuation(entries []logfile.JournalEntry, pos int64) []logfile.JournalEntry {
	i := slices.IndexFunc(entries, func(e logfile.JournalEntry) bool { return e.Pos+int64(len(e.Batches)) > pos })
	if i < 0 {
		return nil
	}
	for e := entries[i]; e.Pos <= pos; {
		b, rest, err := record.Next(e.Batches)
		if err != nil {
			break
		}
		if e.Pos == pos && b.BaseOffset() >= r.log.end && b.LeaderEpoch() >= r.epoch {
			return append([]logfile.JournalEntry{e}, entries[i+1:]...)
		}
		e.Pos, e.Batches = e.Pos+int64(len(b)), rest
	}
	return nil
}

// restore writes entries to their segment. The scan then checks them like any other bytes.
func (r *recovery) restore(s *segment, entries []logfile.JournalEntry) error {
	for _, e := range entries {
		_, err := s.pinned.WriteAt(e.Batches, e.Pos)
		if vfs.IsNoSpace(err) && r.log.dir.releaseReserve() {
			_, err = s.pinned.WriteAt(e.Batches, e.Pos)
		}
		if err != nil {
			return fmt.Errorf("restoring records from %s: %w", logfile.JournalFile, err)
		}
		s.size = max(s.size, e.Pos+int64(len(e.Batches)))
	}
	return nil
}
