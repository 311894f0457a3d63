package storage

import (
	"time"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// journalJob describes the unflushed end of a log, for an entry of the journal. Until finish, it holds
// Log.flushing and keeps the file open.
type journalJob struct {
	log     *Log
	segment *segment
	file    vfs.File
	entry   logfile.JournalEntry // without its batches
	bytes   int
	end     int64
	// newFolder is true if a power loss may still take the folder of the log.
	newFolder bool
}

// flush writes the logs that suit the journal to it, and notifies their owners. It returns these logs, in
// the memory of logs, and the others, which the round must still sync. It writes none if syncs cost less.
// j may be nil.
func (j *journal) flush(logs []*Log) (flushed, others []*Log) {
	if j == nil {
		return nil, logs
	}
	flushed, jobs := logs[:0], j.jobs[:0]
	for _, l := range logs {
		if l.reportIfFlushed() { // the last round may have included the append that queued it
			flushed = append(flushed, l)
		} else if job, ok := l.beginJournalJob(); ok {
			jobs = append(jobs, job)
		} else {
			others = append(others, l)
		}
	}
	rest := jobs
	if !j.bypasses(jobs, others) && !j.dir.flusher.usesSyncfs(others) { // a syncfs of the others would write the jobs too
		rest = j.writeFrames(jobs)
	}
	for i := range len(jobs) - len(rest) {
		flushed = append(flushed, jobs[i].log)
	}
	for i := range rest {
		rest[i].finish(false)
		others = append(others, rest[i].log)
	}
	clear(jobs)
	j.jobs = jobs
	return flushed, others
}

// writeFrames makes jobs durable, and notifies their owners. It returns the jobs that the journal cannot take.
func (j *journal) writeFrames(jobs []journalJob) []journalJob {
	for len(jobs) > 0 {
		if len(jobs) >= manyLogs || j.inUse() {
			j.makeRoom(jobs)
		}
		n := j.writeJobs(jobs, j.dir.env.now())
		if n == 0 {
			break
		}
		for i := range n {
			jobs[i].finish(true)
		}
		for i := range n {
			jobs[i].log.reportFlushed()
		}
		jobs = jobs[n:]
	}
	return jobs
}

// reportIfFlushed tells whether the log has nothing to flush, and then notifies its owner.
func (l *Log) reportIfFlushed() bool {
	l.mu.Lock()
	flushed := l.durableUpToActive() && l.flushState.flushed == l.end
	l.mu.Unlock()
	if flushed {
		l.reportFlushed()
	}
	return flushed
}

// beginJournalJob locks a log for an entry of the journal. It returns false if the log has more to
// flush than at most maxEntryBytes at the end of its active segment, or if its flushing is taken.
func (l *Log) beginJournalJob() (journalJob, bool) {
	if !l.journaled() || !l.flushing.TryLock() {
		return journalJob{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.active()
	from := max(s.synced, s.journaled)
	bytes := s.size - from
	if l.durableUpToActive() && bytes > 0 && bytes <= maxEntryBytes {
		if file := s.file.TryAcquire(); file != nil {
			entry := logfile.JournalEntry{PartitionKey: l.key(), TopicID: l.tp.TopicID, Segment: s.base, Pos: from}
			return journalJob{l, s, file, entry, int(bytes), l.end, l.flushState.newFolder}, true
		}
	}
	l.flushing.Unlock()
	return journalJob{}, false
}

// entryBytes returns the unflushed bytes of the active segment, and whether the state of the log allows
// an entry for them. The caller compares them with maxEntryBytes.
func (l *Log) entryBytes() (bytes int64, suits bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.active()
	return s.size - max(s.synced, s.journaled), l.journaled() && l.durableUpToActive()
}

// durableUpToActive tells whether everything but the end of the active segment is durable, or can be
// made again by a replay. Only then is an entry of the journal enough for a flush. The caller holds mu.
func (l *Log) durableUpToActive() bool {
	return l.closed == nil && (l.names == l.flushState.namesSynced && l.flushState.synced >= l.active().base || l.isNew())
}

// isNew tells whether the log has records, and nothing of it was ever synced. Its first entry then
// begins the log, and the replay can make the folder (dir.restoreFolders). The caller holds mu.
func (l *Log) isNew() bool {
	s := l.active()
	return l.flushState.newFolder && l.tp.TopicID != [16]byte{} && s.base == 0 && s.synced == 0 && s.size > 0
}

// makeRoom returns when the journal can take the first jobs, or has failed to. It does the
// maintenance that is missing, or waits for it. That slows the producers.
func (j *journal) makeRoom(jobs []journalJob) {
	if j.hasRoom(jobs) {
		return
	}
	j.maintaining.Lock()
	defer j.maintaining.Unlock()
	for more := true; more && j.ready() && !j.hasRoom(jobs); {
		more = j.maintainRing(true)
	}
}

func (j *journal) hasRoom(jobs []journalJob) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.marked {
		return false
	}
	j.extend()
	_, size := fitting(jobs, len(j.buf))
	_, free := j.place(size)
	return free
}

// writeJobs writes the first jobs, as many as fit into one frame. It returns their number if
// the frame is durable, otherwise 0.
func (j *journal) writeJobs(jobs []journalJob, now time.Time) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.marked {
		j.missed(len(jobs))
		return 0
	}
	jobs, size := fitting(jobs, len(j.buf))
	if len(jobs) == 0 || j.noSpace || j.dir.failed() != nil {
		return 0
	}
	j.extend()
	if _, free := j.place(size); !free {
		return 0
	}
	frame, version := j.buf[:logfile.FrameHeaderLen], logfile.JournalV1
	for i := range jobs {
		var ok bool
		if frame, ok = jobs[i].appendTo(frame); !ok {
			return 0
		}
		if jobs[i].newFolder {
			version = logfile.JournalV2
		}
	}
	j.used = true
	position := j.end
	err := j.write(frame, j.start.Load(), version)
	for i := range jobs { // also after an error: the frame may be on the disk
		j.noteEntry(jobs[i].log, position)
		if err == nil {
			jobs[i].journaled()
		}
	}
	j.planGrowth(now)
	if j.stepDue() || j.mustGrow() {
		xsync.Signal(j.wake)
	}
	if err != nil {
		return 0
	}
	return len(jobs)
}

// missed counts a round of so many logs that could not use the file. After enough such rounds, it asks
// maintain for the file and its marker. The caller holds mu.
func (j *journal) missed(logs int) {
	j.rounds += int64(max(1, logs/syncsPerRound))
	if j.rounds*journalBytesPerRound >= j.firstBytes || j.file != nil && j.rounds >= roundsPerMarker {
		j.rounds = 0
		xsync.Signal(j.wake)
	}
}

// fitting returns the first jobs that fit into a frame of at most limit bytes, and its size.
func fitting(jobs []journalJob, limit int) (_ []journalJob, size int) {
	size = logfile.FrameHeaderLen
	for i := range jobs {
		entry := logfile.JournalEntryLen(jobs[i].entry.Topic, jobs[i].bytes)
		if size+entry > limit {
			return jobs[:i], size
		}
		size += entry
	}
	return jobs, size
}

// appendTo adds the job's entry to a frame, and returns false if the bytes cannot be read or are
// damaged. It reads them from the buffer or the page cache. It checks their CRC, because the kernel may
// drop a page that it could not write. A sync of the segment then reports the error.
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

// journaled records that the segment's bytes are in the journal. The caller holds journal.mu, so a
// checkpoint that finds the log in its list also finds that the log needs a sync.
func (job *journalJob) journaled() {
	job.log.mu.Lock()
	defer job.log.mu.Unlock()
	job.segment.journaled = job.entry.Pos + int64(job.bytes)
}

func (job *journalJob) finish(written bool) {
	l := job.log
	if written {
		l.mu.Lock()
		l.flushedUpTo(job.end)
		l.mu.Unlock()
		l.dir.writeBackSoon(l, job.entry.Pos, job.entry.Pos+int64(job.bytes))
	}
	job.segment.file.Release()
	l.flushing.Unlock()
}
