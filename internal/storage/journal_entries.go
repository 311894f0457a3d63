package storage

import "slices"

// journalEntries is the place of a log's entries in the journal. Guarded by journal.mu.
type journalEntries struct {
	// from is a position below which the log needs no entry, because its segments have those records.
	from int64
	// end is the position after the log's last entry. It changes only while Log.flushing is held too,
	// so that lock is enough to read it.
	end int64
	// listed is true if journal.logs has the log.
	listed bool
}

func (e *journalEntries) needed() bool { return e.from < e.end }

func (j *journal) entriesUpTo() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.entriesEnd
}

// noteEntry records that the last frame, which began at a position, has an entry of the log. The caller holds mu.
func (j *journal) noteEntry(l *Log, position int64) {
	e := &l.entries
	if !e.needed() {
		e.from = position
	}
	e.end, j.entriesEnd = j.end, j.end
	if !e.listed {
		e.listed, j.logs = true, append(j.logs, l)
		j.listed.Add(1)
	}
}

// noteSynced records that the logs need no entries below a position.
func (j *journal) noteSynced(logs []*Log, position int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, l := range logs {
		l.entries.from = max(l.entries.from, position)
	}
}

// neededFrom returns the position of the first frame that a log needs, and drops the logs from the
// list that need none. The caller holds mu.
func (j *journal) neededFrom() int64 {
	first := j.end
	j.logs = slices.DeleteFunc(j.logs, func(l *Log) bool {
		e := &l.entries
		e.listed = e.needed()
		if e.listed {
			first = min(first, e.from)
		}
		return !e.listed
	})
	j.listed.Store(int64(len(j.logs)))
	return first
}
