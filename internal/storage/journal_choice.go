package storage

import "ottla/internal/iosched"

const (
	// maxEntryBytes is the most that a log puts into the journal in one round. For more bytes, a sync
	// of the log costs less.
	maxEntryBytes = 2 * iosched.OperationCost
	// manyLogs is the number of syncs that take longer than making the journal's file.
	manyLogs = 2 * flushWidth
)

// syncsCostLess decides whether a round bypasses the journal. The journal writes the bytes a second
// time. Syncs take an operation for each log, and one for the commit of the file system.
//
// No separate measure of the load is needed. If the disk cannot write all bytes twice, the rounds get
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
	var bytes int64
	for i := range jobs {
		bytes += int64(jobs[i].bytes)
	}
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
