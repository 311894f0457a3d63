package storage

import (
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// segment is a part of the log in one file, with its indexes. Its name is a
// lower bound of its offsets. Only the last segment of a log is appended to.
//
// Its fields are grouped by the locks that guard them. The fields that tell what is durable
// change without Log.write.
type segment struct {
	// The following fields do not change once the segment is in a log.

	base int64
	file *logfile.File
	// jitterMs is subtracted from segment.ms, so that partitions do not all roll at once.
	jitterMs int64

	// The following fields change only while both Log.write and Log.mu are held. Either lock is
	// enough to read them. logfile.Index names the fields of an index that always need Log.write.

	offsets logfile.OffsetIndex
	times   logfile.TimeIndex
	txns    logfile.TxnIndex
	// size is the number of bytes of its batches, including those that wait in the buffer.
	size int64
	// lastIndexed is the position of the batch of the last index entry.
	lastIndexed int64
	// first is the largest timestamp of the first batch, from which segment.ms counts.
	// It is noFirst without a batch, and unknownFirst until it is read.
	first int64
	// firstCRC is the CRC of the first batch, or 0 if it is not known.
	firstCRC uint32
	// createdMs is the time at which this process created, opened or emptied the segment.
	createdMs int64
	// begunMs is the time at which this process appended the first batch, or 0.
	begunMs int64
	// foreign is the number of bytes at the beginning that another process wrote, and that no
	// recovery has scanned. They are verified before they are sent; see checks.
	foreign int64
	// writing is true while an append uses pinned, so that no flush closes the file.
	writing bool
	// sealed is true if the segment takes no more appends; see Slice.
	sealed bool

	// The following fields are guarded by Log.mu alone. A holder of Log.write must take Log.mu to read them.

	// maxKnown is false until max is set.
	maxKnown bool
	// max is the largest timestamp and the last offset of the first batch with it. For a
	// segment that was loaded without a scan it is the last entry of the time index,
	// which is read on first use.
	max logfile.TimeEntry
	// synced is the number of bytes that are known to be durable in the file.
	synced int64
	// pinned keeps the file open while synced is less than size.
	pinned vfs.File
	// journaledTo is the position up to which the bytes were copied to frames of the journal. The last
	// of those frames may not be durable yet.
	journaledTo int64
	// writtenBack is the position up to which Log.writeBack has sent the bytes to the disk.
	// It only saves work, so a truncation does not lower it.
	writtenBack int64
	// uncached is the position up to which Log.Uncache has dropped the bytes from the page cache.
	uncached int64
	// sent is the end of the bytes that were given to sendfile.
	sent int64
	// checks has the bytes that reads have verified or found damaged. It is nil before the first result.
	checks *checks
	// unchecked is true for a closed segment that may be short, or have a short time index; see Log.survey.
	unchecked bool
	// wrongTimes is true if the last entry of the time index is not max.
	wrongTimes bool
	// foreignTxns tells whether the entries that another process wrote to txns were verified.
	foreignTxns foreignTxns

	// The following fields may be read without a lock.

	// holes are the known damaged bytes, in order. A scan skips them.
	holes atomic.Pointer[[]logfile.Span]
	// gapSeen is true once it is known whether offsets are missing after the segment.
	gapSeen atomic.Bool
	// cut is the last truncation. It keeps a Slice from returning the batches that have replaced its own.
	cut atomic.Pointer[truncation]
	// sending is held shared during sendfile, and exclusively while cut is stored.
	sending sync.RWMutex
}

const (
	noFirst      int64 = math.MinInt64
	unknownFirst int64 = math.MinInt64 + 1
)

// openSegment makes the object. It opens no file.
func openSegment(files *logfile.FileCache, dir string, base int64) *segment {
	return openSegmentAs(files, dir, base, "")
}

// openSegmentAs is like openSegment, for files with an additional suffix.
func openSegmentAs(files *logfile.FileCache, dir string, base int64, more string) *segment {
	path := func(suffix string) string { return segmentPath(dir, base, suffix+more) }
	return &segment{
		base:    base,
		file:    files.File(path(logfile.LogSuffix)),
		offsets: logfile.NewOffsetIndex(files.File(path(logfile.OffsetIndexSuffix)), base),
		times:   logfile.NewTimeIndex(files.File(path(logfile.TimeIndexSuffix)), base),
		txns:    logfile.NewTxnIndex(files.File(path(logfile.TxnIndexSuffix))),
		first:   noFirst,
	}
}

func segmentPath(dir string, base int64, suffix string) string {
	return filepath.Join(dir, logfile.SegmentName(base, suffix))
}

// all lists the files of the segment.
func (s *segment) all() [4]*logfile.File {
	return [4]*logfile.File{s.file, s.offsets.File, s.times.File, s.txns.File}
}

// fits tells whether an offset can be stored relative to the base.
func (s *segment) fits(offset int64) bool {
	return offset >= s.base && offset-s.base <= math.MaxInt32
}

// note adds a batch that was written at pos to the indexes:
//
//  1. It updates the largest timestamp, before the index entry that includes it.
//  2. It adds an entry to both indexes if there are more than interval bytes
//     between this batch and the batch of the last entry; none if an index is full.
//
// The content of the indexes depends only on the batches, interval and maxBytes. So
// a rebuilt index is equal to the original (P9).
func (s *segment) note(b record.Batch, pos int64, interval, maxBytes int32) {
	if s.first == noFirst {
		s.first = b.MaxTimestamp()
	}
	if pos == 0 {
		s.firstCRC = b.CRC()
	}
	if b.MaxTimestamp() > s.max.Timestamp {
		s.max = logfile.TimeEntry{Timestamp: b.MaxTimestamp(), Offset: b.LastOffset()}
	}
	if pos-s.lastIndexed <= int64(interval) || s.offsets.Full(maxBytes) || s.times.Full(maxBytes) {
		return
	}
	s.offsets.Add(logfile.OffsetEntry{Offset: b.LastOffset(), Pos: pos})
	s.times.AddIfLater(s.max)
	s.lastIndexed = pos
}

// startEmpty sets the state of an empty segment.
func (s *segment) startEmpty(nowMs int64) {
	s.max, s.maxKnown = s.times.None(), true
	s.times.Last, s.times.LastKnown = s.times.None(), true
	s.first, s.createdMs = noFirst, nowMs
}

// finish adds the last entry of the time index when the segment is complete. The
// caller holds Log.mu or owns the segment.
func (s *segment) finish() { s.times.AddIfLater(s.max) }

// leftClean tells whether the index files have the sizes that they have after
// finish and spill.
func (s *segment) leftClean() bool {
	times := s.times.Count
	if s.max.Timestamp > s.times.Last.Timestamp {
		times++
	}
	return s.offsets.FileSize == int64(s.offsets.Count*logfile.OffsetEntryLen) && s.times.FileSize == int64(times*logfile.TimeEntryLen)
}

// spill writes new index entries to the files, without Log.mu. spilled then updates
// the state under Log.mu.
func (s *segment) spill() error {
	for _, x := range s.indexes() {
		if err := x.Spill(); err != nil {
			return err
		}
	}
	return nil
}

func (s *segment) spilled(keep int) {
	for _, x := range s.indexes() {
		x.Spilled(keep)
	}
}

func (s *segment) indexes() [3]*logfile.Index {
	return [3]*logfile.Index{&s.offsets.Index, &s.times.Index, &s.txns.Index}
}

// retire closes all files permanently when their users have finished. The caller
// holds Log.mu or owns the segment.
func (s *segment) retire() {
	s.unpin()
	for _, f := range s.all() {
		f.Retire()
	}
}

// pin keeps the file open until its content is durable. The caller owns the
// segment, which is not yet appended to or flushed.
func (s *segment) pin() (vfs.File, error) {
	if s.pinned != nil {
		return s.pinned, nil
	}
	h, err := s.file.Acquire()
	s.pinned = h
	return h, err
}

// pinFor keeps the file open until the bytes of an append are durable. During the
// append no flush closes it. The caller holds Log.write and clears writing, like
// writeFailed.
func (l *Log) pinFor(s *segment) (vfs.File, error) {
	l.mu.Lock()
	h := s.pinned
	s.writing = h != nil
	l.mu.Unlock()
	if h != nil {
		return h, nil
	}
	h, err := s.file.Acquire()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	s.pinned, s.writing = h, true
	l.mu.Unlock()
	return h, nil
}

// mayOpen refuses an append that opens or creates a file if the maximum number of
// files is open. A roll is allowed, because the previous file is soon closed.
func (l *Log) mayOpen() error {
	if !l.env.files.AtLimit() || l.active().file.IsOpen() {
		return nil
	}
	return &StorageError{Dir: l.dir.path, Err: logfile.ErrTooManyFiles}
}

// writeFailed ends an append that wrote nothing.
func (l *Log) writeFailed(s *segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.writing = false
	s.unpinSynced()
}

// unpinSynced releases the file if all of its content is durable. The caller holds
// Log.mu.
func (s *segment) unpinSynced() {
	if s.synced == s.size && !s.writing {
		s.unpin()
	}
}

// unpin releases the file. The caller holds Log.mu or owns the segment.
func (s *segment) unpin() {
	if s.pinned != nil {
		s.pinned = nil
		s.file.Release()
	}
}

// scanner is logfile.NewScanner for a walk that passes over the damage that is known.
func (s *segment) scanner(f vfs.File, pos, end int64, buf []byte) logfile.Scanner {
	scan := logfile.NewScanner(f, pos, end, buf)
	if holes := s.holes.Load(); holes != nil {
		scan.Holes = *holes
	}
	return scan
}
