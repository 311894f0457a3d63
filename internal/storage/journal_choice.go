package storage

import "ottla/internal/iosched"

const (
	// maxEntryBytes is the most that a log puts into the journal in one round on a busy disk. For more
	// bytes, a sync of the log costs less.
	maxEntryBytes = 2 * iosched.OperationCost
	// maxSpareBytes is the largest round that uses the journal only to end sooner. A larger one takes longer
	// to transfer than the second write of a sync does, and would delay the frames after it.
	maxSpareBytes = 512 << 10
	// manyLogs is the number of syncs that take longer than making the journal's file.
	manyLogs = 2 * flushWidth
)

// choose returns the jobs that a round writes to the journal, and adds the logs of the rest to others,
// which the round syncs. The journal is the faster way, because a sync writes the records and then the
// size of their file. So a round takes it while the disk has bandwidth to spare, and otherwise takes the
// way that costs the disk less. On a file system where that does not hold, a single log is synced (journal_speed.go).
func (j *journal) choose(jobs []journalJob, others []*Log) ([]journalJob, []*Log) {
	if len(jobs) == 1 && len(others) == 0 && !j.dir.flusher.serial && j.speed.prefersSync(jobs[0].log.unwrittenBytes()) {
		return nil, leaveToSyncs(jobs, nil)
	}
	if len(jobs) > 0 && j.spares(jobBytes(jobs)) {
		j.bypassed.Store(false)
	} else {
		jobs, others = withoutLarge(jobs, others)
		if j.bypasses(jobs, others) {
			return nil, leaveToSyncs(jobs, others)
		}
	}
	if j.dir.flusher.usesSyncfs(others) { // it writes the jobs too
		return nil, leaveToSyncs(jobs, others)
	}
	return jobs, others
}

// spares tells whether the disk and the ring can take so many bytes without delaying a later round.
func (j *journal) spares(bytes int64) bool {
	fits := bytes <= min(maxSpareBytes, j.firstBytes/(2*ringFrames)) && j.percentUsed.Load() < fullPercent
	return fits && j.dir.disk.Spares(2*bytes)
}

// withoutLarge moves the logs with more than maxEntryBytes from jobs to others.
func withoutLarge(jobs []journalJob, others []*Log) ([]journalJob, []*Log) {
	small := jobs[:0]
	for i := range jobs {
		if jobs[i].bytes <= maxEntryBytes {
			small = append(small, jobs[i])
		} else {
			others = leaveToSyncs(jobs[i:i+1], others)
		}
	}
	return small, others
}

// syncsCostLess decides whether a round on a busy disk bypasses the journal. The journal writes the bytes
// a second time. Syncs take an operation for each log, and one for the commit of the file system.
//
// If the disk cannot write all bytes twice, the rounds get
// longer and larger until they bypass the journal. Rounds with syncs are long too, so they return to
// the journal only when the load falls.
//
// Rejected: deciding for each log. Half of the logs then stay in the journal, and fill the disk's queue.
// Also rejected: keeping a log in the journal until a checkpoint has written its earlier entries.
// That saves one long round, and costs many.
func syncsCostLess(logs int, bytes int64) bool {
	return int64(logs+1)*iosched.OperationCost < bytes
}

// bypasses tells whether a round should sync all its logs instead of using the journal. jobs are the
// logs that suit the journal, and others must be synced anyway. The others count because they show how
// long the rounds are. Each counts with at most maxEntryBytes, so that one large append does not look
// like many logs.
func (j *journal) bypasses(jobs []journalJob, others []*Log) bool {
	bytes := jobBytes(jobs)
	for _, l := range others {
		n, _ := l.entryBytes()
		bytes += min(n, maxEntryBytes)
	}
	bypass := syncsCostLess(len(jobs)+len(others), bytes)
	if len(jobs) > 0 { // large batches alone are no sign of a busy disk
		j.bypassed.Store(bypass)
	}
	return bypass
}
