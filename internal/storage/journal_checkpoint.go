package storage

import (
	"cmp"
	"slices"
	"time"

	"ottla/internal/storage/logfile"
)

// A checkpoint syncs the segments of the logs that have entries in the journal, so that the ring can
// reuse their space. It begins each time that the rounds have filled a third of the ring (ringParts).
// It takes the logs that have entries at that time, beginning with the oldest entry.
//
// While acknowledgements wait for the disk, it keeps pace with the rounds: it has synced half of its
// logs when the rounds have filled half of the next third. So the disk has the same small load in every
// second. After each group of logs, it frees the frames that no other log needs.
//
// Rejected: syncing as fast as the disk's scheduler allows. That takes all of the disk's operations and
// much CPU for seconds.
type checkpoint struct {
	// from is the journal's end when the checkpoint began.
	from int64
	// began is the time at which it began.
	began time.Time
	// logs is the number of logs that it began with.
	logs int
	// pending lists the logs that it has yet to sync.
	pending []*Log
}

const (
	// maxUrgency is the highest urgency. Work has it if the rounds would stop when it falls further
	// behind.
	maxUrgency = flushWidth
	// A checkpoint is late if it lags by more than latePercent of its logs.
	latePercent = 10
	// When fullPercent of the ring are used, a checkpoint goes on without waiting for the rounds.
	fullPercent = 75
	// A running checkpoint writes a frame that moves the start once this frees 1/freedParts of the
	// ring.
	freedParts = 32
	// checkpointSteps is the number of steps that a checkpoint should have at least.
	checkpointSteps = 64
)

// checkpoint makes all entries obsolete now. An error has taken the dir offline. j may be nil.
func (j *journal) checkpoint() error {
	if j == nil {
		return nil
	}
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	return j.checkpointHeld()
}

func (j *journal) checkpointHeld() error {
	j.mu.Lock()
	needless := j.entriesEnd <= j.start.Load() && (j.file == nil || !j.needsCheckpoint())
	j.mu.Unlock()
	if needless {
		return j.dir.failed()
	}
	j.beginCheckpoint()
	for {
		if more, err := j.step(); !more {
			return err
		}
	}
}

// needsCheckpoint tells whether a new checkpoint is due. The caller holds mu.
func (j *journal) needsCheckpoint() bool {
	return j.noSpace.Load() || j.end-j.latest.from >= j.size/ringParts
}

// stepDue tells whether a checkpoint should begin or go on. The caller holds mu.
func (j *journal) stepDue() bool {
	return j.needsCheckpoint() || len(j.latest.pending) > 0 && (j.lag() >= 0 || j.percentUsed.Load() >= fullPercent)
}

// lag returns by how many percent of its logs the checkpoint is behind the rounds. The caller holds mu.
func (j *journal) lag() int64 {
	c := &j.latest
	if len(c.pending) == 0 {
		return 0
	}
	return (j.end-c.from)*100*ringParts/j.size - int64((c.logs-len(c.pending))*100/c.logs)
}

// beginCheckpoint begins a checkpoint of all listed logs, in place of any that is running. The caller
// holds maintaining.
func (j *journal) beginCheckpoint() {
	j.mu.Lock()
	defer j.mu.Unlock()
	logs := slices.Clone(j.logs)
	slices.SortStableFunc(logs, func(a, b *Log) int { return cmp.Compare(a.entries.from, b.entries.from) })
	j.latest = checkpoint{from: j.end, began: j.dir.env.now(), logs: len(logs), pending: logs}
}

// step syncs the next logs of the checkpoint and frees their frames. It tells whether the checkpoint
// has more logs. The caller holds maintaining.
func (j *journal) step() (more bool, err error) {
	if more, err = j.syncNext(); err != nil {
		return false, err
	}
	j.mu.Lock()
	least := j.size / freedParts
	j.mu.Unlock()
	if !more {
		least = 0
	}
	if err := j.free(least); err != nil {
		return false, err
	}
	return more && j.file != nil, nil
}

// syncNext syncs the next group of logs, or all of them if no acknowledgement waits for the disk. It
// skips a log that was synced since the checkpoint began. The caller holds maintaining.
func (j *journal) syncNext() (more bool, err error) {
	j.mu.Lock()
	c, urgency := &j.latest, min(max(j.lag()-latePercent, 1), maxUrgency)
	n := len(c.pending)
	if j.dir.flusher.paces() {
		n = min(n, j.stepSize(urgency))
	}
	logs := slices.DeleteFunc(slices.Clone(c.pending[:n]), func(l *Log) bool { return l.entries.from >= c.from })
	j.mu.Unlock()

	err = j.dir.syncJournaled(logs, urgency)

	j.mu.Lock()
	defer j.mu.Unlock()
	c.pending = c.pending[n:]
	if len(c.pending) == 0 {
		c.pending = nil // it would keep deleted logs in memory
	}
	return len(c.pending) > 0, err
}

// stepSize is the number of logs that a checkpoint syncs without a pause. A volume takes only short bursts
// without delay, so a checkpoint of few logs that is in time goes in as many steps as one of many. The caller holds mu.
func (j *journal) stepSize(urgency int64) int {
	if urgency > 1 || j.sharesCommits() {
		return j.groupSize(urgency)
	}
	return min(1+j.latest.logs/checkpointSteps, flushWidth)
}

// groupSize is the number of logs that share a commit of the file system.
func (j *journal) groupSize(urgency int64) int {
	return int(max(flushWidth*(1+urgency/4), j.commitBytes()/maxEntryBytes))
}

// commitBytes estimates the extra bytes that the sync of a grown file writes on a file system with
// costly commits: one block for each other file that has grown. A file whose appends wait in the buffer
// has not grown.
func (j *journal) commitBytes() int64 {
	if !j.costlyCommits.Load() {
		return 0
	}
	grown := j.listed.Load()
	if b := j.dir.buffer; b != nil {
		grown = max(grown-b.files.Load(), 0)
	}
	return min(grown*logfile.JournalBlock, growBytes)
}

// freeSynced frees the frames of the logs that were synced outside a checkpoint. j may be nil.
func (j *journal) freeSynced() error {
	if j == nil {
		return nil
	}
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	if j.file == nil || j.entriesUpTo() <= j.start.Load() {
		return nil
	}
	return j.free(0)
}

// free makes the frames obsolete that no log needs, if they are larger than bytes together. The caller
// holds maintaining.
func (j *journal) free(bytes int64) (err error) {
	j.mu.Lock()
	needed, last := j.neededFrom(), j.last
	j.mu.Unlock()
	if needed-j.start.Load() > bytes && !j.noSpace.Load() {
		// A replay takes the frames after the start for complete only if a frame says that those before it were durable.
		if err = last.wait(); err == nil {
			err = j.moveStart(needed)
		}
	}
	if j.noSpace.Load() {
		return j.remove()
	}
	return err
}

// moveStart makes the frames below a durable position obsolete, by a frame without entries. The rounds go on
// while that is written, and may use the space afterwards. The caller holds maintaining.
func (j *journal) moveStart(position int64) error {
	j.mu.Lock()
	writer := j.freeWriter()
	frame := j.beginFrame(writer, logfile.FrameHeaderLen+logfile.OverlapLen)
	w := j.seal(writer, frame, position)
	j.mu.Unlock()
	if err := j.write(w, nil); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.start.Store(position)
	j.noteUse()
	return nil
}
