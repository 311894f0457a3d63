package storage

import (
	"cmp"
	"slices"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
)

// syncJournaled syncs each of the logs that has records which are durable only in the journal. It
// then notes that the logs no longer need their entries. All background work does that here: the
// journal's checkpoint, a full buffer, and the move of a recovery point. So none of them repeats a sync
// that another has done.
//
// It notifies no owner. If the sync covers unflushed bytes too, their log is about to get a round,
// which notifies the owner. An error has taken the dir offline.
func (d *dir) syncJournaled(logs []*Log, urgency int64) error {
	j := d.journal
	if j == nil {
		return d.failed()
	}
	j.mu.Lock()
	position, size, together := j.end, j.groupSize(urgency), j.sharesCommits()
	j.mu.Unlock()
	rest := slices.DeleteFunc(slices.Clone(logs), func(l *Log) bool { return !l.needsJournal() })
	for len(rest) > 0 && d.flusher.paces() {
		n := min(size, len(rest))
		d.syncGroup(rest[:n], together && n > 1, iosched.Request{Kind: iosched.Checkpoint, Urgency: urgency})
		rest = rest[n:]
	}
	d.syncAtOnce(rest)
	if err := d.failed(); err != nil {
		return err
	}
	j.noteSynced(logs, position)
	return nil
}

// syncGroup writes each log at the pace of the disk's scheduler. It then syncs the small ones together,
// so that they share a commit of the file system, which costs more than their writes. It syncs a large
// log at once, because that log would get new bytes while it waited for the others.
func (d *dir) syncGroup(logs []*Log, together bool, r iosched.Request) {
	width := len(logs)
	if d.flusher.serial {
		width = 1
	}
	small := make([]*Log, len(logs))
	parallel(len(logs), width, func(i int) {
		if l := logs[i]; !together || l.unwrittenBytes() >= iosched.MinStep {
			l.syncInSteps(r)
		} else {
			l.writeBackActive(r)
			small[i] = l
		}
	})
	if small = slices.DeleteFunc(small, func(l *Log) bool { return l == nil }); len(small) == 0 {
		return
	}
	r.Bytes = unwrittenBytes(small)
	_ = d.disk.Do(r, func() error {
		parallel(len(small), width, func(i int) { _ = small[i].syncFiles() }) // an error takes the dir offline
		return nil
	})
}

// sharesCommits tells whether small logs are synced together. A flush waits for the whole group, so
// this is worthwhile only if there are many logs, or if one commit of the file system writes as much as
// a group. The caller holds mu.
func (j *journal) sharesCommits() bool {
	const manyBuffered = 128
	logs := max(len(j.logs), j.latest.logs) // the list shrinks during a checkpoint, which should not change its method
	if b := j.dir.buffer; b != nil && b.on.Load() && logs >= manyBuffered {
		return true
	}
	return j.costlyCommits.Load() && logs*logfile.JournalBlock >= flushWidth*maxEntryBytes
}

// syncAtOnce syncs logs without the scheduler, for a disk on which no acknowledgement waits.
func (d *dir) syncAtOnce(logs []*Log) {
	f := d.flusher
	d.count(iosched.Checkpoint, logs)
	if len(logs) == 0 || !f.bulk(len(logs)) {
		parallel(len(logs), f.width(), func(i int) { _ = logs[i].syncFiles() }) // an error takes the dir offline
		return
	}
	f.syncingJournaled.Lock()
	defer f.syncingJournaled.Unlock()
	d.syncTogether(logs, f.journaledSyncer)
}

// needsJournal tells whether the log has records that are durable only in the journal.
func (l *Log) needsJournal() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.segments, func(s *segment) bool { return s.journaledTo > s.synced })
}

// sizedLog is a log with a measure of how much a sync of it would write.
type sizedLog struct {
	log  *Log
	size int64
}

// largestLogs returns the fewest logs whose sizes reach a sum. It sorts the list.
func largestLogs(list []sizedLog, sum int64) (logs []*Log) {
	slices.SortStableFunc(list, func(a, b sizedLog) int { return cmp.Compare(b.size, a.size) })
	for _, x := range list {
		if sum <= 0 {
			break
		}
		logs, sum = append(logs, x.log), sum-x.size
	}
	return logs
}
