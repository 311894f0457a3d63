package storage

import (
	"errors"
	"sync/atomic"

	"ottla/internal/iosched"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// journal makes small appends to many logs of a dir durable with one write. Syncing a
// segment writes its data and its new size, for each file. The journal's file is written
// in full beforehand and then used as a ring, so a write changes no metadata.
//
//  1. Appends go to their segments as without a journal, or wait in the buffer (buffer.go).
//  2. A round of the flusher copies the new bytes of its logs into one frame and writes it
//     (journal_round.go). They now count as flushed.
//  3. A checkpoint syncs the segments, and writes frames that make the earlier ones obsolete. It
//     runs beside the rounds, and when the dir is idle (journal_checkpoint.go).
//  4. A log makes its own entries obsolete before it is truncated or removed (journal_leave.go).
//     So an entry never contradicts its segment.
//  5. After a crash the recovery appends what the segments lack (journal_replay.go).
//
// A round syncs its segments instead if that costs less (journal_choice.go). Otherwise it waits
// for room in the ring. journal_load.go adapts the ring to the load.
//
// Rejected: preallocated segments. They save a tenth of the CPU at most, the journal half.
type journal struct {
	dir *dir
	// firstBytes is the size of a new file.
	firstBytes int64
	// costlyCommits is that of vfs.Usage.
	costlyCommits atomic.Bool
	// rounds counts those that could not use the file. It and jobs belong to the flusher.
	rounds int64
	jobs   []journalJob
	// bypassed is true from a round that bypasses the journal until one uses it, or the flusher has a pause.
	bypassed atomic.Bool
	// listed is len(logs).
	listed atomic.Int64
	// leaving are the logs that wait for a frame, see leaveJournal.
	leaving atomic.Pointer[leavingLog]
	// These are for readers that cannot wait for mu. unsynced is the bytes of the needed frames.
	fileBytes, percentUsed, unsynced atomic.Int64
	// wake asks for a call of maintain.
	wake chan struct{}

	// maintaining is held during a step of a checkpoint and while the file is made or removed. It is
	// taken after Log.flushing and before Log.syncing.
	maintaining xsync.QueuedMutex
	idleChecks  int // in a row; guarded by maintaining

	mu   xsync.Mutex // held during a write
	file vfs.File    // nil while there is none; changed under both locks
	id   logfile.JournalID
	buf  []byte
	// version is that of the header. The frames from endOfV2 on need only version 1.
	version logfile.JournalVersion
	endOfV2 int64
	// The ring has size bytes. The frames from start to end are needed. Both positions
	// only grow, also from one file to the next. The position origin is at the ring's beginning.
	size, origin int64
	start        atomic.Int64
	end          int64
	// The ring should grow to wanted bytes. The file may grow to maxBytes.
	wanted, maxBytes int64
	// logs may need their entries. entriesEnd is the position after the last entry of any log.
	logs       []*Log
	entriesEnd int64
	// latest is the checkpoint that runs, or the last one; changed under both locks.
	latest checkpoint
	// marked is true while rounds may use the file; changed under both locks. used is true if one
	// has done so since the last syncIfIdle.
	marked, used bool
	// noSpace is set if the disk is full and the file system copies on write. The next
	// checkpoint removes the file.
	noSpace bool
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
	// One block stays free for the frame of a checkpoint.
	return position, position+length < j.start.Load()+j.size
}

// write makes a frame of a version durable. The caller holds mu.
func (j *journal) write(frame []byte, start int64, version logfile.JournalVersion) error {
	if err := j.setVersion(max(version, j.version)); err != nil {
		return err
	}
	position, _ := j.place(len(frame))
	frame = j.id.SealFrame(frame, position, start)
	j.end = position + int64(len(frame))
	if version == logfile.JournalV2 {
		j.endOfV2 = j.end
	}
	began := j.dir.env.now()
	err := j.writeAt(frame, logfile.JournalBlock+j.offset(position))
	j.dir.flusher.report(began)
	j.unsynced.Store(j.end - start)
	j.percentUsed.Store((j.end - start) * 100 / j.size)
	return err
}

// writeAt makes blocks of the file durable. The caller holds mu.
func (j *journal) writeAt(blocks []byte, offset int64) error {
	_, err := j.file.WriteAt(blocks, offset)
	if err == nil {
		err = j.file.Sync()
	}
	j.dir.disk.Count(iosched.Journal, 1, int64(len(blocks)))
	j.noSpace = vfs.IsNoSpace(err)
	if err != nil && !j.noSpace {
		return j.dir.fail(err)
	}
	return err
}

// maintain does the work that a round should not wait for.
func (j *journal) maintain() {
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	if j.ready() {
		j.maintainRing(false)
	}
}

// ready makes the file and its marker, and tells whether both exist. The caller holds maintaining.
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
	small := j.mustGrow() && !j.noSpace && !j.bypassed.Load() // the disk has no bandwidth for zeros
	j.mu.Unlock()
	switch {
	case small && (!due || !wraps): // first: a ring that is too small is always due
		j.grow()
	case due:
		if len(j.latest.pending) == 0 {
			j.beginCheckpoint()
		}
		_, err := j.step() // the dir is offline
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
	return errors.Join(err, j.closeFile())
}
