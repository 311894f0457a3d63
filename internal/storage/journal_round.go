package storage

import (
	"slices"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// maxEntryBytes is the size above which a second write of a log's new bytes costs more than
// syncing its segment.
const maxEntryBytes = 64 << 10

// journalJob is the unflushed end of a log. It holds Log.flushing and keeps the file open.
type journalJob struct {
	log     *Log
	segment *segment
	file    vfs.File
	entry   logfile.JournalEntry // without its batches
	bytes   int
	end     int64
}

// flush makes those logs durable that suit the journal, and notifies their owners. It moves
// the others to the beginning of logs and returns them. j may be nil.
func (j *journal) flush(logs []*Log) (others []*Log) {
	if j == nil {
		return logs
	}
	// The last round may have included the append that queued a log.
	logs = slices.DeleteFunc(logs, (*Log).reportIfFlushed)
	others, jobs, size := logs[:0], j.jobs[:0], logfile.FrameHeaderLen
	for _, l := range logs {
		if job, ok := l.beginJournalJob(); ok {
			jobs, size = append(jobs, job), size+logfile.JournalEntryLen(l.tp.Topic, job.bytes)
		} else {
			others = append(others, l)
		}
	}
	written := len(jobs) > 0 && j.writeJobs(jobs, size)
	for i := range jobs {
		jobs[i].finish(written)
	}
	for i := range jobs {
		if written {
			jobs[i].log.reportFlushed()
		} else {
			others = append(others, jobs[i].log)
		}
	}
	clear(jobs)
	j.jobs = jobs
	return others
}

// reportIfFlushed tells whether the log has nothing to flush, and then notifies its owner.
func (l *Log) reportIfFlushed() bool {
	l.mu.Lock()
	flushed := l.durableUpToActive() && l.flushed == l.end
	l.mu.Unlock()
	if flushed {
		l.reportFlushed()
	}
	return flushed
}

// beginJournalJob returns false unless a few new bytes of the active segment are all that
// the log has to flush.
func (l *Log) beginJournalJob() (journalJob, bool) {
	if !l.flushing.TryLock() {
		return journalJob{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.active()
	from := max(s.synced, s.journaled)
	if l.durableUpToActive() && from < s.size && s.size-from <= maxEntryBytes {
		if file := s.file.TryAcquire(); file != nil {
			entry := logfile.JournalEntry{PartitionKey: l.key(), TopicID: l.tp.TopicID, Segment: s.base, Pos: from}
			return journalJob{l, s, file, entry, int(s.size - from), l.end}, true
		}
	}
	l.flushing.Unlock()
	return journalJob{}, false
}

// durableUpToActive tells whether all is durable except appends to the active segment. The
// caller holds mu.
func (l *Log) durableUpToActive() bool {
	return l.closed == nil && l.names == l.namesSynced && l.synced >= l.active().base
}

// writeJobs writes one frame of size bytes, and tells whether it is durable.
func (j *journal) writeJobs(jobs []journalJob, size int) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.marked {
		j.rounds++
		if j.rounds*journalBytesPerRound >= j.maxBytes || j.file != nil && j.rounds >= roundsPerMarker {
			j.rounds = 0
			signal(j.wake)
		}
		return false
	}
	if _, free := j.place(size); !free || size > len(j.buf) || j.noSpace || j.dir.failed() != nil {
		return false
	}
	frame := j.buf[:logfile.FrameHeaderLen]
	for i := range jobs {
		var ok bool
		if frame, ok = jobs[i].appendTo(frame); !ok {
			return false
		}
	}
	j.used = true
	err := j.write(frame, j.start.Load())
	for i := range jobs { // also after an error: the frame may be on the disk
		l := jobs[i].log
		if l.journalEnd <= j.listedFrom {
			j.logs = append(j.logs, l)
		}
		l.journalEnd = j.end
	}
	if j.needsCheckpoint() {
		signal(j.wake)
	}
	return err == nil
}

// appendTo reads the bytes from the page cache, so appends need not keep a copy. They are
// checked, because the kernel may drop a page that it could not write. A sync of the
// segment then reports the error.
func (job *journalJob) appendTo(frame []byte) ([]byte, bool) {
	frame = job.entry.AppendHeader(frame, job.bytes)
	rest := frame[len(frame) : len(frame)+job.bytes]
	err := logfile.ReadFull(job.file, rest, job.entry.Pos)
	for err == nil && len(rest) > 0 {
		var b record.Batch
		if b, rest, err = record.Next(rest); err == nil {
			err = b.CheckCRC()
		}
	}
	return frame[:len(frame)+job.bytes], err == nil
}

func (job *journalJob) finish(written bool) {
	l := job.log
	if written {
		l.mu.Lock()
		job.segment.journaled = job.entry.Pos + int64(job.bytes)
		l.flushedUpTo(job.end)
		l.mu.Unlock()
	}
	job.segment.file.Release()
	l.flushing.Unlock()
}
