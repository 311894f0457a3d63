package storage

import (
	"slices"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
)

// checkpoint does step 3 of the journal. An error has taken the dir offline. j may be nil.
func (j *journal) checkpoint() error {
	if j == nil {
		return nil
	}
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	return j.checkpointHeld()
}

func (j *journal) checkpointHeld() error {
	if !j.beginCheckpoint() {
		return j.dir.failed()
	}
	defer j.checkpointing.Store(false)
	synced, err := j.syncLogs()
	if err != nil {
		return err
	}
	j.mu.Lock()
	if !j.noSpace {
		err = j.moveStart(synced)
	}
	noSpace := j.noSpace
	j.mu.Unlock()
	if noSpace {
		return j.remove()
	}
	return err
}

// moveStart makes the frames below a position obsolete. The caller holds mu.
func (j *journal) moveStart(position int64) error {
	if err := j.write(j.buf[:logfile.FrameHeaderLen], position, logfile.JournalV1); err != nil {
		return err
	}
	if j.start.Store(position); j.endOfV2 > position {
		return nil
	}
	return j.setVersion(logfile.JournalV1)
}

// beginCheckpoint returns false if there is nothing to do.
func (j *journal) beginCheckpoint() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.logs) == 0 && (j.file == nil || !j.needsCheckpoint()) {
		return false
	}
	j.logsLeft.Store(int64(len(j.logs)))
	j.checkpointing.Store(true)
	return true
}

// syncLogs syncs the segments that have entries, and returns the position after those. It
// notifies no owner: a log with further bytes is about to get a round, which does.
func (j *journal) syncLogs() (int64, error) {
	j.mu.Lock()
	logs, end := j.logs, j.end
	j.logs, j.listedFrom, j.listedAt = nil, end, j.dir.env.now()
	j.logsLeft.Store(j.listed.Swap(0))
	j.mu.Unlock()
	f := j.dir.flusher
	if group := j.commitBytes(len(logs)) / maxEntryBytes; group >= flushWidth && !f.serial {
		j.syncInGroups(logs, int(group))
	} else {
		j.syncEach(logs)
	}
	logs = slices.DeleteFunc(logs, func(l *Log) bool { return l == nil || !l.needsJournal() })
	j.dir.count(iosched.Checkpoint, logs)
	if f.bulk(len(logs)) {
		j.dir.syncTogether(logs, f.journalSyncer)
	} else {
		parallel(len(logs), f.width(), func(i int) { _ = logs[i].syncFiles() })
	}
	return end, j.dir.failed()
}

// syncEach syncs logs at the pace of the scheduler, if it has one. It sets those to nil, and
// those that a round has synced: their new entries are for the next checkpoint.
func (j *journal) syncEach(logs []*Log) {
	f, began := j.dir.flusher, j.percentUsed.Load()
	parallel(len(logs), f.width(), func(i int) {
		j.logsLeft.Add(-1)
		if !f.paces() {
			return
		}
		if l := logs[i]; l.needsJournal() {
			l.syncInSteps(iosched.Request{Kind: iosched.Checkpoint, Urgency: j.urgency(began, 100*i/len(logs))})
		}
		logs[i] = nil
	})
}

// syncInGroups is syncEach where a commit costs more than the few logs that the scheduler admits
// at once. The logs of a group share their commits.
func (j *journal) syncInGroups(logs []*Log, size int) {
	d, r := j.dir, iosched.Request{Kind: iosched.Checkpoint}
	for group := range slices.Chunk(logs, size) {
		if j.logsLeft.Add(-int64(len(group))); !d.flusher.paces() {
			continue
		}
		parallel(len(group), flushWidth, func(i int) { group[i].writeBack(r) })
		r.Bytes = unwrittenBytes(group)
		_ = d.disk.Do(r, func() error {
			parallel(len(group), size, func(i int) { _ = group[i].syncFiles() }) // the dir is offline
			return nil
		})
		d.disk.Count(r.Kind, len(group)-1, 0)
		clear(group)
	}
}

// commitBytes estimates what a sync of a grown file writes beside it, while so many logs are in use.
// The caller holds maintaining.
func (j *journal) commitBytes(logs int) int64 {
	if !j.costlyCommits {
		return 0
	}
	return min(int64(logs)*logfile.JournalBlock, growBytes)
}

// needsJournal tells whether the log has records that are durable only in the journal.
func (l *Log) needsJournal() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.segments, func(s *segment) bool { return s.journaled > s.synced })
}
