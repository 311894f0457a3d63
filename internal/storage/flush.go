package storage

import (
	"path/filepath"

	"ottla/internal/vfs"
)

// flushJob is the state of a log that one flush makes durable, captured before it.
type flushJob struct {
	log        *Log
	generation uint64
	end        int64
	names      uint64
	segments   []flushSegment
	files      []string
	syncNames  bool
	newFolder  bool
	path       string
	unnamed    *segment
	// earlierNames is true if the name of the segment before unnamed may not be durable.
	earlierNames bool
}

type flushSegment struct {
	segment *segment
	file    vfs.File
	size    int64
}

// dirty tells whether the log has records that are not durable in its segments.
func (l *Log) dirty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.flushState.synced < l.end
}

func (l *Log) syncedOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.flushState.synced
}

// Flush makes all records durable that were appended before the call, and notifies
// the function of NotifyFlushed. If a flush fails, the dir goes offline: the kernel
// may have dropped the data that it could not write, so a flush is never retried.
func (l *Log) Flush() error {
	l.flushing.Lock()
	err := l.syncFiles()
	l.flushing.Unlock()
	if err == nil {
		l.reportFlushed()
	}
	return err
}

// syncFiles makes the log's segments and their names durable, and notifies nobody. Without flushing, a
// truncation may overlap it, and then the sync does not count (see settle).
func (l *Log) syncFiles() error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	job, err := l.capture()
	if err != nil {
		return err
	}
	if err = job.run(); err == nil {
		err = l.dir.failed() // a flush that failed meanwhile may have lost these pages
	}
	l.settle(job, err)
	return err
}

// syncTogether makes many logs durable with one syncfs, and notifies nobody. It takes neither flushing
// nor syncing. An error takes the dir offline.
func (d *dir) syncTogether(logs []*Log, syncer vfs.Syncer) {
	jobs := make([]flushJob, 0, len(logs))
	for _, l := range logs {
		if job, err := l.capture(); err == nil {
			jobs = append(jobs, job)
		}
	}
	if len(jobs) == 0 {
		return
	}
	err := drainAll(jobs)
	if err == nil {
		err = syncer.Sync()
	}
	if err == nil {
		err = nameAll(jobs, syncer)
	}
	if err != nil {
		err = d.fail(err)
	} else {
		err = d.failed() // a flush that failed meanwhile may have lost these pages
	}
	for i := range jobs {
		jobs[i].log.settle(jobs[i], err)
	}
}

// drainAll writes the bytes that wait in the buffer, which a syncfs would not find.
func drainAll(jobs []flushJob) error {
	for i := range jobs {
		for _, s := range jobs[i].segments {
			if err := drain(s.file); err != nil {
				return err
			}
		}
	}
	return nil
}

// capture lists the dirty segments and keeps their files open.
func (l *Log) capture() (flushJob, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return flushJob{}, err
	}
	job := flushJob{
		log: l, generation: l.generation, end: l.end, names: l.names, path: l.path, unnamed: l.unnamed,
		syncNames: l.names != l.flushState.namesSynced, files: l.flushState.newFiles, newFolder: l.flushState.newFolder,
		earlierNames: l.unnamed != nil && l.names > l.flushState.namesSynced+1,
	}
	for _, s := range l.segments {
		if s.synced == s.size {
			continue
		}
		h, err := s.file.Acquire() // pinned: no file is opened under mu
		if err != nil {
			job.release()
			return flushJob{}, l.dir.fail(err)
		}
		job.segments = append(job.segments, flushSegment{s, h, s.size})
	}
	return job, nil
}

// run makes everything durable: the content before the names, older segments before newer ones.
func (j *flushJob) run() error {
	for _, s := range j.segments {
		if err := s.file.Sync(); err != nil {
			return j.log.dir.fail(err)
		}
	}
	if j.earlierNames {
		if err := j.runNames(); err != nil {
			return err
		}
	}
	if err := j.name(); err != nil {
		return err
	}
	return j.runNames()
}

// runNames makes the names of the log's files durable.
func (j *flushJob) runNames() error {
	for _, name := range j.files {
		if err := syncFile(j.log.env.fs, filepath.Join(j.path, name)); err != nil {
			return j.log.dir.fail(err)
		}
	}
	if j.syncNames {
		if err := j.log.env.fs.SyncDir(j.path); err != nil {
			return j.log.dir.fail(err)
		}
	}
	if j.newFolder {
		if err := j.log.env.fs.SyncDir(filepath.Dir(j.path)); err != nil {
			return j.log.dir.fail(err)
		}
	}
	return nil
}

// settle records the result of a flush. If the log was truncated meanwhile, the
// result is ignored: the captured bytes may have been replaced by others.
func (l *Log) settle(j flushJob, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	j.release()
	if err != nil || j.generation != l.generation {
		return
	}
	for _, s := range j.segments {
		s.segment.synced = max(s.segment.synced, s.size)
		s.segment.unpinSynced()
	}
	l.namedUpTo(j)
	l.flushState.synced = max(l.flushState.synced, j.end)
	l.flushedUpTo(j.end)
}

// flushedUpTo records that the offsets below end are durable. The caller holds mu.
func (l *Log) flushedUpTo(end int64) {
	l.flushState.flushed = max(l.flushState.flushed, end)
	l.join(changedLogs)
	l.flushState.flushedMs = l.env.nowMs()
	l.env.noteFlush()
}

// namedUpTo records that the captured names are durable. The caller holds mu.
func (l *Log) namedUpTo(j flushJob) {
	l.flushState.namesSynced = max(l.flushState.namesSynced, j.names)
	if j.newFolder {
		l.flushState.newFiles, l.flushState.newFolder = nil, false
	}
}

func (j *flushJob) release() {
	for _, s := range j.segments {
		s.segment.file.Release()
	}
}

// reportFlushed calls the owner's function if the flushed offset has moved.
func (l *Log) reportFlushed() {
	l.mu.Lock()
	f, offset := l.flushState.notify, l.flushState.flushed
	moved := offset != l.flushState.notified
	l.flushState.notified = offset
	l.mu.Unlock()
	if f != nil && moved {
		f(offset)
	}
}
