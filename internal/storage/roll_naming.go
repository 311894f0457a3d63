package storage

import (
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// A recovery relies on each segment of a durable log being complete if the next one exists. But an append must not
// wait for the sync of a full segment, least of all on a disk that pauses. So the next segment begins unnamed:
//
//  1. Its file has logfile.NewSuffix, and a start removes such files. So it takes only appends that may be lost
//     until they are flushed, like the write buffer.
//  2. The next sync of the log syncs both segments, and then renames the file. Only that flushes the new records.
//  3. Until then the old segment is the last one on disk, which neither retention nor compaction may touch. Any other
//     append, a further roll, a truncation and the deletion of the log first do that sync themselves.
//
// Rejected: a recovery that accepts an incomplete segment before the last. It would have to tell that from damage
// and from compaction, and replay the journal into segments that may have been compacted since.

// mayRollUnnamed tells whether a roll would have to sync, and can leave that to the flusher. The caller holds write.
func (l *Log) mayRollUnnamed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.active()
	return l.dir.flusher != nil && l.unnamed == nil && s.size > 0 && (s.size > s.synced || l.names != l.flushState.namesSynced)
}

// lastNamed returns the last segment that a start would find. The caller holds mu.
func (l *Log) lastNamed() *segment {
	if l.unnamed != nil {
		return l.segments[len(l.segments)-2]
	}
	return l.active()
}

func (l *Log) unnamedSegment() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unnamed
}

// nameActive syncs the log if its active segment is unnamed. The caller holds write, so no other one follows.
func (l *Log) nameActive() error {
	if l.unnamedSegment() == nil {
		return nil
	}
	return l.syncFiles()
}

// name renames the segment that was unnamed at the capture, if there is one. The job's segments must be synced,
// and so must the earlier names in the folder. Otherwise a log could begin with its second segment.
func (j *flushJob) name() error {
	l, s := j.log, j.unnamed
	if s == nil {
		return nil
	}
	l.naming.Lock()
	defer l.naming.Unlock()
	if err := l.dir.failed(); err != nil || l.unnamedSegment() != s { // a failed flush may have lost the old segment's pages
		return err
	}
	path := segmentPath(l.path, s.base, logfile.LogSuffix)
	err := s.file.Rename(path)
	if vfs.IsNoSpace(err) && l.dir.releaseReserve() {
		err = s.file.Rename(path)
	}
	if err != nil {
		return l.dir.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.releaseUnnamed()
	return nil
}

// releaseUnnamed is called with mu held, when the segment has got its name or the log is closed.
func (l *Log) releaseUnnamed() {
	if l.unnamed != nil {
		l.unnamed.file.Release()
		l.unnamed = nil
	}
}

// nameAll follows a syncfs, and repeats it if it has renamed a segment.
func nameAll(jobs []flushJob, syncer vfs.Syncer) error {
	renamed := false
	for i := range jobs {
		if err := jobs[i].name(); err != nil {
			return err
		}
		renamed = renamed || jobs[i].unnamed != nil
	}
	if !renamed {
		return nil
	}
	return syncer.Sync()
}
