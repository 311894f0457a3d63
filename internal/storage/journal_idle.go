package storage

import (
	"errors"
	"time"

	"ottla/internal/storage/logfile"
)

// The journal is a hidden file, which `cp dir/*` leaves out. So it takes entries only while the
// visible logfile.JournalNeededFile exists. An idle dir syncs its segments and removes that marker.
//
// Rejected: a visible name for the journal. After a rollback it would not be replayed.
const (
	// journalIdleInterval is the time without a frame after which a dir is idle.
	journalIdleInterval = 3 * time.Second
	// roundsPerMarker is the number of rounds that sync their logs before an idle journal is used
	// again. They have then cost about as much as making the marker.
	roundsPerMarker = 4
)

// mark creates logfile.JournalNeededFile, and then lets the rounds use the journal. The caller holds
// maintaining.
func (j *journal) mark() {
	d := j.dir
	if d.failed() != nil || d.writeFlushed() != nil { // the file may be from an earlier release, and lack logfile.JournalNeededKey
		return
	}
	if !j.keepKafkaOut() {
		return
	}
	if err := d.createMarker(logfile.JournalNeededFile); err != nil {
		_ = d.writeFailed(err)
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.marked, j.used = true, true
}

// keepKafkaOut gives the dirs the mark that Kafka refuses, because after a power loss it would run without
// the records of the journal. The mark stays until the node stops, since each change costs several syncs.
func (j *journal) keepKafkaOut() bool {
	if m := j.dir.manager; !j.holdsMark {
		if j.holdsMark = m.holdMark() == nil; !j.holdsMark { // rounds sync their logs instead, and notice a failed disk
			m.releaseMark()
		}
	}
	return j.holdsMark
}

// inUse tells whether rounds may use the file. It may wait for a write.
func (j *journal) inUse() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.marked
}

func (d *dir) unmarkJournal() error { return d.removeMarker(logfile.JournalNeededFile) }

// endRounds stops the rounds from using the file, unless one has used it since the last idle check. It
// tells whether they are stopped.
func (j *journal) endRounds() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.marked = j.marked && j.used
	return !j.marked
}

// syncIfIdle syncs the segments and removes the marker, if no round has used the journal since the last
// call, and no round runs or waits. Rounds may use the journal during the syncs, and the marker then
// stays. After a long idle time it also removes a file that has grown. j may be nil.
func (j *journal) syncIfIdle() error {
	if j == nil {
		return nil
	}
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	j.mu.Lock()
	used, marked := j.used, j.marked
	j.used = false
	j.mu.Unlock()
	j.idleChecks++
	if used || j.dir.flusher.busy() {
		j.idleChecks = 0
		return nil
	}
	if j.idleChecks >= shrinkChecks && j.fileBytes.Load() > j.firstBytes {
		return j.remove()
	}
	if !marked {
		return nil
	}
	if err := j.checkpointHeld(); err != nil || !j.endRounds() {
		return err
	}
	return j.dir.fail(j.dir.unmarkJournal())
}

// checkJournals runs every journalIdleInterval.
func (m *Manager) checkJournals() {
	_ = m.eachDir(func(d *dir) error { // an error has taken the dir offline
		d.refreshKeptJournals()
		return errors.Join(d.journal.dropIfDeleted(), d.journal.syncIfIdle())
	})
}
