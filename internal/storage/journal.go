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
//  1. Appends go to their segments as without a journal. So after kill -9 the segments
//     are complete, and Kafka can open them.
//  2. A round of the flusher copies the new bytes of its logs into one frame and writes it
//     (journal_round.go). They now count as flushed.
//  3. A checkpoint syncs the segments, and then writes a frame that makes the earlier ones
//     obsolete. It runs beside the rounds: when half of the ring is used, when the dir is idle,
//     and before the recovery points move. It also runs before a log with entries is truncated
//     or removed, so an entry never contradicts its segment.
//  4. After a power loss the recovery appends what the segments lack (journal_replay.go).
//
// What does not fit is flushed by syncing its segment, so a round never waits for a checkpoint.
//
// Rejected: writing the segments only at the checkpoint. It saves a copy, but reads would
// need a cache, and a killed node would leave a folder that only Ottla can open.
type journal struct {
	dir *dir
	// maxBytes is ottla.journal.bytes.
	maxBytes int64
	// rounds counts those that could not use the file. It and jobs belong to the flusher.
	rounds int64
	jobs   []journalJob
	// wake asks for a call of maintain.
	wake chan struct{}

	// maintaining is held during a checkpoint and while the file is made or removed. It is
	// taken after Log.flushing and before Log.syncing.
	maintaining xsync.Mutex

	mu   xsync.Mutex // held during a write
	file vfs.File    // nil while there is none; changed under both locks
	id   logfile.JournalID
	buf  []byte
	// The ring has size bytes. The frames from start to end are needed. Both positions
	// only grow, also from one file to the next.
	size  int64
	start atomic.Int64
	end   int64
	// logs have entries from listedFrom on, where the last checkpoint began.
	logs       []*Log
	listedFrom int64
	// marked is true while rounds may use the file; changed under both locks. used is true if one
	// has done so since the last syncIfIdle.
	marked, used bool
	// noSpace is set if the disk is full and the file system copies on write. The next
	// checkpoint removes the file.
	noSpace bool
}

// place returns the position for a frame of n bytes, which never wraps around, and whether
// that space is free. The caller holds mu.
func (j *journal) place(n int) (position int64, free bool) {
	length := int64(logfile.PaddedLen(n))
	position = j.end
	if left := j.size - position%j.size; left < length {
		position += left
	}
	// One block stays free for the frame of a checkpoint.
	return position, position+length < j.start.Load()+j.size
}

// write makes a frame durable. The caller holds mu.
func (j *journal) write(frame []byte, start int64) error {
	position, _ := j.place(len(frame))
	frame = j.id.SealFrame(frame, position, start)
	j.end = position + int64(len(frame))
	_, err := j.file.WriteAt(frame, logfile.JournalBlock+position%j.size)
	if err == nil {
		err = j.file.Sync()
	}
	if j.noSpace = vfs.IsNoSpace(err); err != nil && !j.noSpace {
		return j.dir.fail(err)
	}
	return err
}

// needsCheckpoint is called with mu held.
func (j *journal) needsCheckpoint() bool { return j.noSpace || j.end-j.start.Load() >= j.size/2 }

// maintain does the work that a round must not wait for.
func (j *journal) maintain() {
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	if j.file == nil {
		j.create()
	}
	if j.file == nil {
		return
	}
	if !j.marked {
		j.mark()
	}
	j.mu.Lock()
	due := j.needsCheckpoint()
	j.mu.Unlock()
	if due {
		_ = j.checkpointHeld() // the dir is offline
	}
}

// checkpoint does step 3. An error has taken the dir offline. j may be nil.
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
	idle := len(j.logs) == 0
	j.mu.Unlock()
	if idle {
		return j.dir.failed()
	}
	synced, err := j.syncLogs()
	if err != nil {
		return err
	}
	j.mu.Lock()
	if !j.noSpace {
		if err = j.write(j.buf[:logfile.FrameHeaderLen], synced); err == nil {
			j.start.Store(synced)
		}
	}
	noSpace := j.noSpace
	j.mu.Unlock()
	if noSpace {
		return j.remove()
	}
	return err
}

// syncLogs syncs the segments that have entries, and returns the position after those. It
// notifies no owner: a log with further bytes is about to get a round, which does.
func (j *journal) syncLogs() (int64, error) {
	j.mu.Lock()
	logs, end := j.logs, j.end
	j.logs, j.listedFrom = nil, end
	j.mu.Unlock()
	if f := j.dir.flusher; f.bulk(len(logs)) {
		j.dir.syncTogether(logs, f.journalSyncer)
	} else {
		parallel(len(logs), f.width(), func(i int) { _ = logs[i].syncFiles() })
	}
	return end, j.dir.failed()
}

// leaveJournal makes the entries of the log obsolete, before its bytes or its folder change.
// The caller holds write and flushing, so it gets no new ones.
func (l *Log) leaveJournal() error {
	j := l.dir.journal
	if j == nil || l.journalEnd <= j.start.Load() {
		return nil
	}
	return j.checkpoint()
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
