package storage

import (
	"errors"
	"sync/atomic"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// journal makes small appends to many logs of a dir durable with one write. Syncing a
// segment writes its data and its new size, for each file. The journal's file is written
// in full beforehand and then used as a ring, so a write changes no metadata.
//
//  1. Appends are written to their segments as usual, or wait in the buffer (buffer.go).
//  2. A round of the flusher copies the new bytes of its logs into one frame and writes it
//     (journal_round.go). They count as flushed when that frame and all earlier ones are durable
//     (journal_frame.go).
//  3. A checkpoint syncs the segments, and writes frames that make the earlier ones obsolete. It
//     runs beside the rounds, and when the dir is idle (journal_checkpoint.go).
//  4. A log makes its own entries obsolete before it is truncated or removed (journal_leave.go).
//     So an entry never contradicts its segment.
//  5. After a crash the recovery appends what the segments lack (journal_replay.go).
//
// A round syncs its segments instead if the disk is busy and that costs less (journal_choice.go).
// Otherwise it waits for room in the ring. journal_load.go adapts the ring to the load.
//
// Rejected: preallocated segments. They save at most a tenth of the CPU time, while the journal saves
// half.
type journal struct {
	dir *dir
	// firstBytes is the size to which a new file grows in any case.
	firstBytes int64
	// wake asks for a call of maintain.
	wake  chan struct{}
	speed journalSpeed

	// The following fields may be read without a lock, so their readers do not wait for a write.

	// costlyCommits is true if the sync of a grown file also writes to all other grown files; see vfs.Usage.
	costlyCommits atomic.Bool
	// bypassed becomes true when a round syncs segments because that costs less than the journal.
	// It becomes false when a round prefers the journal again, or the flusher is idle.
	bypassed atomic.Bool
	// listed is len(logs).
	listed atomic.Int64
	// leaving lists the logs that wait for a frame that ends their entries; see leaveJournal.
	leaving atomic.Pointer[leavingLog]
	// fileBytes is the size of the file, or 0 without one.
	fileBytes atomic.Int64
	// unsynced is the size of the frames that are still needed.
	unsynced atomic.Int64
	// percentUsed is unsynced as a percentage of the ring.
	percentUsed atomic.Int64
	// start is the position of the first frame that is still needed. It changes under maintaining and mu.
	start atomic.Int64
	// durable is the position below which all frames are durable.
	durable atomic.Int64
	// noSpace is set if the disk is full and the file system copies on write. The next checkpoint removes the file.
	noSpace atomic.Bool

	// maintaining is held during a step of a checkpoint, and while the file is made, enlarged or removed.
	maintaining xsync.QueuedMutex
	// idleChecks counts the consecutive calls of syncIfIdle that found the dir idle. It is guarded by maintaining.
	idleChecks int

	// mu is held while a frame is built, and while the header or the end of a log's entries is written.
	mu xsync.Mutex

	// The following fields change only while both maintaining and mu are held. Either lock is enough to read them.

	// file is the descriptor for the header and for growth. It is nil while there is no file.
	file vfs.File
	id   logfile.JournalID
	// latest is the checkpoint that runs, or else the last one.
	latest checkpoint
	// holdsMark is true once keepKafkaOut has succeeded. maintaining guards it.
	holdsMark bool
	// marked is true while rounds may use the file. logfile.JournalNeededFile exists then.
	marked bool

	// The remaining fields are guarded by mu alone.

	writers []frameWriter
	// last is the write of the file's newest frame, or nil.
	last *frameWrite
	// frameBytes limits the size of a frame.
	frameBytes int
	// rounds counts the rounds that could not use the file. A round of many logs counts several times.
	rounds int64
	// size is the number of bytes of the ring.
	size int64
	// end is the position after the last sealed frame. A position counts all bytes that the journal has
	// passed. So it only grows, also from one file to the next.
	end int64
	// origin is a position that falls on the first byte of the ring.
	origin int64
	// wanted is the size to which the ring should grow.
	wanted int64
	// zeroed is the size up to which the file has grown, if that is above fileBytes.
	zeroed int64
	// growAt is the position from which the next step of growth is due.
	growAt int64
	// maxBytes is the size to which the file may grow.
	maxBytes int64
	// logs lists the logs whose entries may still be needed.
	logs []*Log
	// entriesEnd is the position after the last entry of any log.
	entriesEnd int64
	// used is true if a round has used the file since the last call of syncIfIdle.
	used bool
}

// offset returns the place of a position in the ring. The caller holds mu.
func (j *journal) offset(position int64) int64 { return (position - j.origin) % j.size }

// place returns the position for a frame of n bytes, which never wraps around, and whether
// that space is free. The caller holds mu.
func (j *journal) place(n int) (position int64, free bool) {
	length := int64(logfile.PaddedLen(n))
	position = j.end
	if left := j.size - j.offset(position); left < length {
		position += left
	}
	// One block stays free, for the frame with which a checkpoint moves the start.
	return position, position+length < j.start.Load()+j.size
}

// maintain does the work that a round should not wait for.
func (j *journal) maintain() {
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	if j.ready() {
		j.maintainRing(false)
	}
}

// ready makes the file and its marker if they are missing, and tells whether rounds may use the
// journal. The caller holds maintaining.
func (j *journal) ready() bool {
	if j.file == nil {
		j.create()
	}
	if j.file != nil && !j.marked {
		j.mark()
	}
	return j.marked && j.dir.failed() == nil
}

// maintainRing grows the ring or does a step of a checkpoint, if that is due or the ring is full. It
// tells whether another step can make more room. The caller holds maintaining.
func (j *journal) maintainRing(full bool) (more bool) {
	j.mu.Lock()
	j.extend()
	due, wraps := full || j.stepDue(), j.wraps()
	small := j.mustGrow() && !j.noSpace.Load() && !j.bypassed.Load() // while rounds bypass the journal, the disk has no time for zeros
	grows := full || j.growthDue()
	j.mu.Unlock()
	switch {
	case small && (!due || !wraps): // grow first, because a ring that is too small always needs a checkpoint
		if !grows {
			return false
		}
		j.grow()
	case due:
		if len(j.latest.pending) == 0 {
			j.beginCheckpoint()
		}
		_, err := j.step() // an error has taken the dir offline
		more = err == nil && j.listed.Load() > 0
	}
	if small || due && len(j.latest.pending) > 0 {
		xsync.Signal(j.wake)
	}
	return more
}

// close removes the file after the flusher has ended. In a failed dir the file stays, for
// the recovery. j may be nil.
func (j *journal) close() error {
	if j == nil {
		return nil
	}
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	var err error
	if j.file != nil && j.dir.failed() == nil {
		err = j.remove()
	}
	if j.holdsMark {
		j.holdsMark = false
		j.dir.manager.releaseMark() // the mark stays while a dir is offline
	}
	return errors.Join(err, j.closeFile())
}
