package storage

import (
	"time"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// journalJob describes the unflushed end of a log, for an entry of the journal. Until release, it holds
// Log.flushing and keeps the file open.
type journalJob struct {
	log     *Log
	segment *segment
	file    vfs.File
	entry   logfile.JournalEntry // without its batches
	// bytes is 0 if the frames in flight have all records of the log.
	bytes int
	end   int64
	// at is the place of its batches in the frame.
	at int
}

// flush writes those logs of a round to the journal that suit it, and notifies their owners. It moves
// the other logs from r.logs to its result, and the round must still sync them. j may be nil.
func (j *journal) flush(r *runningRound) (others []*Log) {
	if j == nil || r.all { // a round of all logs must sync them, or their files would stay open
		others, r.logs = r.logs, nil
		return others
	}
	logs, jobs := r.logs, r.jobs[:0]
	r.logs = logs[:0]
	for _, l := range logs {
		if l.reportIfFlushed() { // the last round may have included the append that queued it
			r.logs = append(r.logs, l)
		} else if job, ok := l.beginJournalJob(); ok {
			jobs = append(jobs, job)
		} else {
			others = append(others, l)
		}
	}
	r.jobs = jobs
	defer clear(r.jobs)
	jobs, others = j.choose(jobs, others)
	return leaveToSyncs(j.writeFrames(r, jobs, len(others) == 0), others)
}

// leaveToSyncs gives up jobs, and adds their logs to others.
func leaveToSyncs(jobs []journalJob, others []*Log) []*Log {
	for i := range jobs {
		jobs[i].release()
		others = append(others, jobs[i].log)
	}
	return others
}

// writeFrames makes jobs durable, notifies their owners, and adds their logs to r.logs. It returns the jobs
// that the journal cannot take. If the round has nothing else to do, it passes its turn before the last write.
func (j *journal) writeFrames(r *runningRound, jobs []journalJob, nothingElse bool) []journalJob {
	for len(jobs) > 0 {
		if len(jobs) >= manyLogs || j.inUse() {
			j.makeRoom(jobs)
		}
		frame := j.sealJobs(jobs, j.dir.env.now())
		if len(frame.jobs) == 0 {
			break
		}
		for i := range frame.jobs {
			jobs[i].release()
			r.logs = append(r.logs, jobs[i].log)
		}
		jobs = jobs[len(frame.jobs):]
		if len(jobs) == 0 && nothingElse && frame.mayOverlap {
			j.dir.flusher.passTurn(r)
		}
		j.finish(frame)
	}
	return jobs
}

// sealedJobs are jobs that are durable when a write has ended.
type sealedJobs struct {
	jobs  []journalJob
	write *frameWrite
	// own is false if the jobs have no bytes, and write belongs to an earlier round.
	own bool
	// mayOverlap is true if the file allows a further write meanwhile.
	mayOverlap bool
}

// finish makes sealed jobs durable, and notifies their owners.
func (j *journal) finish(s sealedJobs) {
	if s.own {
		_ = j.write(s.write, s.jobs) // wait returns the error too
	}
	if s.write.wait() != nil { // the dir is offline, or the file system has no space to overwrite the journal
		parallel(len(s.jobs), j.dir.flusher.width(), func(i int) { _ = s.jobs[i].log.Flush() })
		return
	}
	for i := range s.jobs {
		s.jobs[i].log.reportFlushed()
	}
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
// flush than the end of its active segment, or if its flushing is taken.
func (l *Log) beginJournalJob() (journalJob, bool) {
	if !l.flushing.TryLock() {
		return journalJob{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.active()
	from := max(s.synced, s.journaledTo)
	bytes := s.size - from
	if l.mayUseJournal() && l.durableUpToActive() && s.size > s.synced {
		if file := s.file.TryAcquire(); file != nil {
			entry := logfile.JournalEntry{PartitionKey: l.key(), TopicID: l.tp.TopicID, Segment: s.base, Pos: from}
			return journalJob{log: l, segment: s, file: file, entry: entry, bytes: int(bytes), end: l.end}, true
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
	return s.size - max(s.synced, s.journaledTo), l.mayUseJournal() && l.durableUpToActive()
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
	_, size := fitting(jobs, j.frameBytes)
	_, free := j.place(size)
	return free
}

// sealJobs puts the first jobs into a frame, as many as fit. The result has no jobs if the journal cannot
// take them. Otherwise the caller must pass it to finish.
func (j *journal) sealJobs(jobs []journalJob, now time.Time) sealedJobs {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !j.marked {
		j.missed(len(jobs))
		return sealedJobs{}
	}
	jobs, size := fitting(jobs, j.frameBytes)
	j.extend()
	if _, free := j.place(size); !free || j.noSpace.Load() || j.dir.failed() != nil {
		return sealedJobs{}
	}
	own := jobBytes(jobs) > 0
	if own && !j.sealEntries(jobs, size) {
		return sealedJobs{}
	}
	j.planGrowth(now)
	if j.stepDue() || j.growthDue() {
		xsync.Signal(j.wake)
	}
	return sealedJobs{jobs: jobs, write: j.last, own: own, mayOverlap: len(j.writers) > 1}
}

// sealEntries seals a frame of at most size bytes with the entries of the jobs, and tells whether it
// could. The caller holds mu.
func (j *journal) sealEntries(jobs []journalJob, size int) bool {
	writer, position := j.freeWriter(), j.end
	frame := j.beginFrame(writer, size)
	for i := range jobs {
		frame = jobs[i].appendTo(frame)
	}
	if !j.copyBatches(jobs, frame) {
		return false
	}
	j.seal(writer, frame, j.start.Load())
	j.used = true
	for i := range jobs {
		j.noteEntry(jobs[i].log, position)
		jobs[i].noteSealed()
	}
	return true
}

func jobBytes(jobs []journalJob) (bytes int64) {
	for i := range jobs {
		bytes += int64(jobs[i].bytes)
	}
	return bytes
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
	size = logfile.FrameHeaderLen + logfile.OverlapLen
	for i := range jobs {
		entry := logfile.JournalEntryLen(jobs[i].entry.Topic, jobs[i].bytes)
		if size+entry > limit {
			return jobs[:i], size
		}
		size += entry
	}
	return jobs, size
}

// noteSealed records that the segment's bytes are in a sealed frame. The caller holds journal.mu, so a
// checkpoint that finds the log in its list also finds that the log needs a sync.
func (job *journalJob) noteSealed() {
	job.log.mu.Lock()
	defer job.log.mu.Unlock()
	job.segment.journaledTo = job.entry.Pos + int64(job.bytes)
}

func (job *journalJob) release() {
	job.segment.file.Release()
	job.log.flushing.Unlock()
}

// flushed records that the job's frame and all earlier ones are durable. The log cannot have been
// truncated since release, because leaveJournal waits for the write.
func (job *journalJob) flushed() {
	l := job.log
	l.mu.Lock()
	l.flushedUpTo(job.end)
	l.mu.Unlock()
	l.dir.writeBackSoon(l, job.entry.Pos, job.entry.Pos+int64(job.bytes))
}
