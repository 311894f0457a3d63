package storage

import "ottla/internal/storage/logfile"

// leavingLog is an element of the list of logs that wait to end their entries.
type leavingLog struct {
	key  logfile.PartitionKey
	next *leavingLog
	// ended is true once its entry is durable. Guarded by journal.mu.
	ended bool
}

// leaveJournal makes the entries of the log obsolete, before its bytes or its folder change.
// It syncs the log, and writes an entry without batches. Logs that leave at the same time share
// a frame. The caller holds write and flushing, so the log gets no new entries. When leaveJournal
// returns, the writes of its earlier entries have ended, so none of them can raise its flushed offset.
//
// Rejected: a checkpoint, unless the ring is full. It syncs every log of the dir.
func (l *Log) leaveJournal() error {
	j := l.dir.journal
	if j == nil || l.entries.end <= j.start.Load() {
		return l.nameActive()
	}
	if err := l.syncFiles(); err != nil {
		return err
	}
	if !j.endEntries(l.key()) {
		return j.checkpoint()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	l.entries.end = 0
	return nil
}

// endEntries writes an entry that makes the earlier entries of a partition obsolete, together with
// those for other logs that are waiting. It returns false if the journal could not take the frame.
func (j *journal) endEntries(key logfile.PartitionKey) bool {
	own := &leavingLog{key: key}
	for own.next = j.leaving.Load(); !j.leaving.CompareAndSwap(own.next, own); {
		own.next = j.leaving.Load()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if first := j.leaving.Swap(nil); first != nil && j.writeEnds(first) {
		for ; first != nil; first = first.next {
			first.ended = true
		}
	}
	return own.ended
}

// writeEnds writes one frame that ends the entries of all logs in a list, and tells whether it could.
// The caller holds mu.
func (j *journal) writeEnds(first *leavingLog) bool {
	if !j.marked || j.noSpace.Load() || j.dir.failed() != nil {
		return false
	}
	var entries []byte
	for ; first != nil; first = first.next {
		entries = (&logfile.JournalEntry{PartitionKey: first.key}).AppendHeader(entries, 0)
	}
	size := logfile.FrameHeaderLen + len(entries)
	_, free := j.place(size)
	return free && size <= j.frameBytes && j.writeAlone(entries) == nil
}
