package storage

import (
	"encoding/binary"
	"os"

	"ottla/internal/config"
	"ottla/internal/iosched"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
)

// flushAhead is the number of appended bytes after which a compacted log in page-cache mode requests a
// flush. Appends do not wait for that flush. It shortens the sync at the next roll, for which they do
// wait.
const flushAhead = 8 << 20

// A follower rolls up to maxEarlyParts of rollParts early.
const rollParts, maxEarlyParts = 1024, 128

// segmentFor returns the segment for the batches, and rolls if necessary. The caller holds
// write.
func (l *Log) segmentFor(part []record.Batch, c *config.Topic, list *batchList) (*segment, error) {
	mayWait := list.mayWait && l.durable()
	if !mayWait {
		if err := l.nameActive(); err != nil {
			return nil, err
		}
	}
	var bytes int64
	maxTimestamp := record.NoTimestamp
	for _, b := range part {
		bytes += int64(len(b))
		maxTimestamp = max(maxTimestamp, b.MaxTimestamp())
	}
	s, last := l.active(), part[len(part)-1].LastOffset()
	if s.fits(last) && !l.due(s, bytes, maxTimestamp, c, mayWait && list.fetched) {
		return s, nil
	}
	base := l.end
	if last-base > logfile.MaxRelativeOffset {
		base = part[0].BaseOffset() // the offsets jump too far for a segment that begins at the log end
	}
	if mayWait && base == l.end && l.mayRollUnnamed() {
		return l.beginSegment(base, c, logfile.NewSuffix)
	}
	return l.roll(base, c)
}

// due tells whether the active segment must be finished before more bytes are
// written: because it is sealed, full or too old, or because an index is full. With early, that is so a little
// sooner. The replicas of a partition then sync their full segments at different times, and the others commit meanwhile.
func (l *Log) due(s *segment, bytes, maxTimestamp int64, c *config.Topic, early bool) bool {
	if s.size == 0 {
		return false
	}
	size, age := int64(c.SegmentBytes), c.SegmentAge.Milliseconds()
	if c.Compact && c.MaxCompactionLagMs > 0 {
		age = min(age, c.MaxCompactionLagMs) // the active segment is never compacted
	}
	if early {
		parts := l.earlyParts(s)
		size, age = size-size/rollParts*parts, age-age/rollParts*parts
	}
	byConfig := s.size > size-bytes ||
		l.age(s, maxTimestamp) > age-s.jitterMs ||
		s.offsets.Full(c.SegmentIndexBytes) || s.times.Full(c.SegmentIndexBytes)
	return s.sealed || byConfig && !l.mustGrow()
}

// age returns the age of the segment in ms: the time between the first batch and the
// new one, by their timestamps, or by the clock if they have none.
func (l *Log) age(s *segment, maxTimestamp int64) int64 {
	if s.first == unknownFirst {
		l.readFirst(s)
	}
	if s.first >= 0 {
		return maxTimestamp - s.first
	}
	return l.env.nowMs() - s.createdMs
}

// learnFirst is readFirst for a finished segment. Appends continue during the read.
func (l *Log) learnFirst(s *segment) int64 {
	l.reshaping.Lock() // no truncation may replace it
	defer l.reshaping.Unlock()
	first := s.firstOnDisk()
	l.write.Lock()
	defer l.write.Unlock()
	l.setFirst(s, first)
	return first
}

// readFirst sets the timestamp of the first batch of a segment that was not scanned
// at open.
func (l *Log) readFirst(s *segment) { l.setFirst(s, s.firstOnDisk()) }

func (l *Log) setFirst(s *segment, first int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.first = first
}

// firstOnDisk reads the largest timestamp of the first batch. It returns noFirst if that fails, so that
// the clock is used.
func (s *segment) firstOnDisk() int64 {
	first := noFirst
	if h, err := s.file.Acquire(); err == nil {
		var header [record.HeaderLen]byte
		if logfile.ReadFull(h, header[:], 0) == nil {
			first = record.Batch(header[:]).MaxTimestamp()
		}
		s.file.Release()
	}
	return first
}

// Roll finishes the active segment unless it is empty, and returns the base of the next one.
func (l *Log) Roll() (base int64, err error) {
	l.write.Lock()
	defer l.write.Unlock()
	if err = l.usable(); err == nil && l.active().size > 0 {
		_, err = l.roll(l.end, l.config.Load())
	}
	return l.end, err
}

// roll finishes the active segment and starts a new one at base.
//
//  1. In durable mode, and in a compacted topic, the old segment is made durable.
//     So if a segment exists after a power loss, the previous one is complete.
//     Otherwise a segment could end early and the next one continue. Recovery
//     treats such a gap as the end of the log, but in a compacted topic gaps are
//     normal. In page-cache mode at least the name of the old segment is made
//     durable, so that the log cannot begin with a later segment. The flusher has
//     usually done most of this: all but writeBackBytes in durable mode, all but
//     flushAhead bytes in a compacted topic, and the name with the flush after
//     each roll. Acknowledgements wait for the rest, so the scheduler does not delay it.
//  2. The new file is created, and the index files of the old segment that have no
//     entry yet. If this fails, the log is unchanged.
//  3. The old segment gets its last time index entry. Its indexes are written and
//     truncated to their entries, as in Kafka.
//  4. The producers' state is written as a snapshot, so that a recovery of the new
//     segment need not read the old ones; but see snapshots.
//
// Appends wait for all steps. Measured with 8 producers on one disk: 1 to 15 ms for
// step 1, 0.4 ms for step 2, 0.02 and 0.1 ms for steps 3 and 4.
//
// Most appends to a durable log leave step 1 to the flusher (roll_naming.go).
//
// Rejected: creating the files of the next segment in advance. Its base is unknown, so they would
// have to be renamed, which costs the disk as much as creating them.
//
// The caller holds write.
func (l *Log) roll(base int64, c *config.Topic) (*segment, error) {
	if err := l.syncBeforeRoll(l.active(), c); err != nil {
		return nil, err
	}
	if err := l.recordGap(base); err != nil {
		return nil, err
	}
	return l.beginSegment(base, c, "")
}

// beginSegment does steps 2 to 4 of roll. With a suffix, the new segment is unnamed.
func (l *Log) beginSegment(base int64, c *config.Topic, suffix string) (*segment, error) {
	old, s := l.active(), l.newSegment(base, c)
	s.file.SetPath(s.file.Path() + suffix)
	if err := l.createFile(s); err != nil {
		return nil, err
	}
	empty := old.size == 0
	if !empty {
		if err := old.createIndexes(); err != nil {
			s.file.Release()
			_ = s.removeFiles() // best effort, as in createFile
			return nil, l.dir.writeFailed(err)
		}
	}
	l.mu.Lock()
	if !empty {
		old.finish()
	}
	l.replaceSegments(append(l.segments[:len(l.segments):len(l.segments)], s))
	l.recent.reset()
	l.names++
	if suffix != "" {
		l.unnamed = s // it stays open, because nobody may open it during its rename
	}
	l.mu.Unlock()
	if suffix == "" {
		s.file.Release()
	}
	if empty {
		return s, l.removeSegments([]*segment{old})
	}
	l.finishIndexes(old)
	l.takeRollSnapshot(base)
	l.dir.flushSoon(l) // also reports what syncBeforeRoll has made durable
	return s, nil
}

// syncBeforeRoll makes the active segment durable before a roll. In page-cache mode, it mostly syncs only the
// segment's name.
func (l *Log) syncBeforeRoll(old *segment, c *config.Topic) error {
	l.flushing.Lock() // no round makes an entry in the journal meanwhile
	defer l.flushing.Unlock()
	// A recovery assumes the node's durability mode, and replays the journal only into the last
	// segment. Both need this segment to be synced.
	if l.needsFlush() || l.env.durable || c.Compact || l.needsJournal() || l.unnamedSegment() != nil {
		l.mu.Lock()
		dirty := old.size > old.synced || l.names != l.flushState.namesSynced // a truncation syncs no name
		l.mu.Unlock()
		if dirty {
			l.dir.count(iosched.Roll, []*Log{l})
			return l.syncFiles()
		}
		return nil
	}
	job, err := l.capture()
	if err != nil {
		return err
	}
	defer job.release()
	if err := job.runNames(); err != nil {
		return err
	}
	l.mu.Lock()
	l.namedUpTo(job)
	l.mu.Unlock()
	return nil
}

// finishIndexes writes the rest of the indexes of a finished segment. If the disk is full they stay in
// memory, and the next move of the recovery point tries again.
func (l *Log) finishIndexes(s *segment) {
	if !l.spill(s) {
		return
	}
	l.mu.Lock()
	s.spilled(0)
	l.mu.Unlock()
}

// spill writes the new index entries of a segment. It returns false on an error. The
// error does not fail an append, because indexes can be rebuilt.
func (l *Log) spill(s *segment) bool {
	if err := s.spill(); err != nil {
		_ = l.dir.writeFailed(err)
		return false
	}
	l.mu.Lock()
	s.spilled(logfile.KeepEntries)
	l.mu.Unlock()
	return true
}

// createSegment makes a new segment and its file. The index files are created with
// their first entries, or when the segment is finished. Existing files with these
// names are leftovers.
func (l *Log) createSegment(base int64, c *config.Topic) (*segment, error) {
	s := l.newSegment(base, c)
	if err := l.createFile(s); err != nil {
		return nil, err
	}
	s.file.Release()
	return s, nil
}

// createFile leaves the file acquired.
func (l *Log) createFile(s *segment) error {
	if _, err := s.file.Open(os.O_RDWR | os.O_CREATE | os.O_TRUNC); err != nil {
		_ = s.removeFiles() // best effort: the next roll recreates it
		return l.dir.writeFailed(err)
	}
	l.dir.keepLastInodes()
	return nil
}

// newSegment returns an empty segment that is not on disk.
func (l *Log) newSegment(base int64, c *config.Topic) *segment {
	s := openSegment(l.env.files, l.path, base)
	s.startEmpty(l.env.nowMs())
	s.jitterMs = l.env.jitterMs(min(c.SegmentJitter, c.SegmentAge))
	return s
}

// earlyParts differs between the replicas of a partition, and between the segments of a replica.
func (l *Log) earlyParts(s *segment) int64 {
	const spread = 0x9e3779b97f4a7c15 // of Fibonacci hashing
	return 1 + int64((binary.BigEndian.Uint64(l.dir.id[8:])^uint64(s.base))*spread>>32%maxEarlyParts)
}

// removeFiles removes the files of a segment that is no longer in use.
func (s *segment) removeFiles() error {
	var first error
	for _, f := range s.all() {
		if err := f.Remove(); err != nil && first == nil {
			first = err
		}
	}
	return first
}
