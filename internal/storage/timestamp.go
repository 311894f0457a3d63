package storage

import (
	"errors"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// TimestampOffset is a record found by its timestamp.
type TimestampOffset struct {
	Offset, Timestamp int64
	// LeaderEpoch is the epoch of the record's batch, or NoEpoch.
	LeaderEpoch int32
}

// OffsetForTimestamp returns the first record at or after LocalStartOffset whose timestamp
// is at least timestampMs (P8), or false if there is none.
//
//  1. Find the first segment whose largest timestamp is at least timestampMs.
//  2. Find the last time index entry below timestampMs. No record up to its offset
//     qualifies. The offset index gives that offset's position.
//  3. Scan the batch headers from there, comparing their largest timestamps.
//  4. Search the records of the matching batch, decompressing them if needed.
func (l *Log) OffsetForTimestamp(timestampMs int64) (TimestampOffset, bool, error) {
	return l.searchAgain(func() (TimestampOffset, bool, error) { return l.offsetForTimestamp(timestampMs) })
}

// searchAgain retries a search whose segment was removed concurrently.
func (l *Log) searchAgain(search func() (TimestampOffset, bool, error)) (found TimestampOffset, ok bool, err error) {
	for range 4 {
		if found, ok, err = search(); !isClosed(err) && !errors.Is(err, errAgain) {
			break
		}
	}
	return found, ok, err
}

func (l *Log) offsetForTimestamp(timestampMs int64) (TimestampOffset, bool, error) {
	l.mu.Lock()
	segments, start, err := l.segments, l.localStart(), l.usable()
	empty := start == l.end
	l.mu.Unlock()
	if err != nil || empty {
		return TimestampOffset{}, false, err
	}
	for _, s := range segments[floor(segments, start):] {
		largest, err := l.largest(s)
		if err != nil {
			return TimestampOffset{}, false, err
		}
		if largest.Timestamp < timestampMs {
			continue
		}
		found, ok, err := l.findTimestamp(s, timestampMs, start)
		if err != nil || ok {
			return found, ok, err
		}
	}
	return TimestampOffset{}, false, nil
}

// MaxTimestamp returns the first record that has the largest timestamp of the
// log (KIP-734); false when there is none.
func (l *Log) MaxTimestamp() (TimestampOffset, bool, error) { return l.searchAgain(l.maxTimestamp) }

func (l *Log) maxTimestamp() (TimestampOffset, bool, error) {
	l.mu.Lock()
	segments, start, err := l.segments, l.localStart(), l.usable()
	unmade := l.unmade
	l.mu.Unlock()
	if err != nil || unmade {
		return TimestampOffset{}, false, err
	}
	segments = segments[floor(segments, start):]
	best, at := logfile.TimeEntry{Timestamp: record.NoTimestamp}, -1
	for i, s := range segments {
		largest, err := l.largest(s)
		if err != nil {
			return TimestampOffset{}, false, err
		}
		if largest.Timestamp > best.Timestamp {
			best, at = largest, i
		}
	}
	if at < 0 {
		return TimestampOffset{}, false, nil
	}
	found, ok, err := l.findTimestamp(segments[at], best.Timestamp, start)
	if ok || err != nil {
		return found, ok, err
	}
	return l.maxTimestampOfRecords(segments, start)
}

// maxTimestampOfRecords is the fallback of maxTimestamp when no record has the largest
// timestamp. This happens if compaction emptied its batch or it is before the log
// start. It scans the headers of all batches that have records.
func (l *Log) maxTimestampOfRecords(segments []*segment, start int64) (TimestampOffset, bool, error) {
	best, at := record.NoTimestamp, -1
	for i, s := range segments {
		err := l.walk(s, func(scan *logfile.Scanner) error {
			largest, err := l.maxTimestampFrom(scan, start)
			if largest > best {
				best, at = largest, i
			}
			return err
		})
		if err != nil {
			return TimestampOffset{}, false, err
		}
	}
	if at < 0 {
		return TimestampOffset{}, false, nil
	}
	return l.findTimestamp(segments[at], best, start)
}

// maxTimestampFrom returns the largest timestamp of a batch's records at or after
// start, or record.NoTimestamp if there are none.
func (l *Log) maxTimestampFrom(scan *logfile.Scanner, start int64) (int64, error) {
	switch b := scan.Header; {
	case b.Count() == 0 || b.LastOffset() < start:
		return record.NoTimestamp, nil
	case b.BaseOffset() >= start:
		return b.MaxTimestamp(), nil
	}
	b, err := scan.ReadBatch()
	if err != nil {
		return 0, l.readFailed(err)
	}
	largest := record.NoTimestamp
	for r, err := range b.Records(l.env.codecs) {
		if err != nil {
			return 0, err
		}
		if r.Offset >= start {
			largest = max(largest, r.Timestamp)
		}
	}
	return largest, nil
}

// walk visits the headers of a segment's batches.
func (l *Log) walk(s *segment, visit func(*logfile.Scanner) error) error {
	h, err := s.file.Acquire()
	if err != nil {
		return l.readFailed(err)
	}
	defer s.file.Release()
	l.mu.Lock()
	end := s.size
	l.mu.Unlock()
	buf := l.env.scan.Get().(*[]byte)
	defer l.env.scan.Put(buf)
	scan := s.scanner(h, 0, end, *buf)
	for scan.Next() {
		if err := visit(&scan); err != nil {
			return err
		}
	}
	if scan.Err != nil {
		return l.scanFailed(s, &scan)
	}
	return nil
}

// largest returns a segment's largest timestamp. It uses the last time index entry if
// the segment was not written or scanned since startup.
func (l *Log) largest(s *segment) (logfile.TimeEntry, error) {
	l.mu.Lock()
	latest, known, entries, unchecked := s.max, s.maxKnown, s.times.Count, s.unchecked
	l.mu.Unlock()
	if known {
		return latest, nil
	}
	last, err := s.times.ReadLast(entries)
	if err != nil {
		return logfile.TimeEntry{}, l.readFailed(err)
	}
	if latest = last; entries > 0 || unchecked {
		if latest, err = l.provenLargest(s, last, unchecked); err != nil {
			return logfile.TimeEntry{}, err
		}
	}
	l.mu.Lock()
	wrong := latest != last && !s.maxKnown
	report := wrong && !l.gapsUnknown && !l.hasDamage(s) // Kafka's compaction may leave other entries
	s.max, s.maxKnown, s.wrongTimes = latest, true, s.wrongTimes || wrong
	l.mu.Unlock()
	if report {
		l.env.repaired(s.times.File.Path(), "it did not end with the newest batch, so the node uses the batches, and writes it again at its next stop")
	}
	return latest, nil
}

// provenLargest returns the last time index entry if a batch matches it. Otherwise it scans the batches.
// If the index may be short, it also scans the batches after a matching entry. The checks matter because
// retention deletes by this value.
func (l *Log) provenLargest(s *segment, latest logfile.TimeEntry, mayBeShort bool) (logfile.TimeEntry, error) {
	h, err := s.file.Acquire()
	if err != nil {
		return logfile.TimeEntry{}, l.readFailed(err)
	}
	defer s.file.Release()
	l.mu.Lock()
	end, generation := s.size, l.generation
	l.mu.Unlock()
	pos, matches, err := l.timeEntryAt(s, latest, h, end)
	if err != nil || matches && !mayBeShort {
		return latest, err
	}
	if !matches {
		pos, latest = 0, s.times.None()
	}
	buf := searchBuffers.Get().(*[]byte)
	defer searchBuffers.Put(buf)
	scan := s.scanner(h, pos, end, *buf)
	for scan.Next() {
		found, base := logfile.TimeEntry{Timestamp: scan.Header.MaxTimestamp(), Offset: scan.Header.LastOffset()}, scan.Header.BaseOffset()
		if matches && found.Timestamp <= latest.Timestamp {
			continue
		}
		// The header contradicts the index, and may be the one that is wrong.
		if err := scan.CheckCRC(); logfile.IsBadCRC(err) {
			_ = l.noteCorrupt(s, l.corruptAt(s, base, scan.Pos, err.Error()), generation) // so that a repair begins
		} else if err != nil {
			return logfile.TimeEntry{}, l.readFailed(err)
		} else if found.Timestamp > latest.Timestamp {
			latest = found
		}
	}
	if scan.Err != nil {
		return logfile.TimeEntry{}, l.scanFailed(s, &scan)
	}
	return latest, nil
}

// timeEntryAt reports whether a time index entry matches a batch, and returns its position. Some Kafka
// versions store the record's offset instead of the batch's last offset.
func (l *Log) timeEntryAt(s *segment, e logfile.TimeEntry, h vfs.File, end int64) (pos int64, matches bool, _ error) {
	if e.Offset < s.base {
		return 0, false, nil
	}
	l.mu.Lock()
	t := l.seek(s, e.Offset)
	l.mu.Unlock()
	if err := l.resolve(s, &t, h, end); isCorrupt(err) || errors.Is(err, errNotHere) {
		return 0, false, nil
	} else if err != nil {
		return 0, false, err
	}
	var header [record.HeaderLen]byte
	scan := logfile.NewScanner(h, t.pos, end, header[:])
	if !scan.Next() {
		return 0, false, l.readFailed(scan.Err)
	}
	return t.pos, scan.Header.BaseOffset() <= e.Offset && scan.Header.MaxTimestamp() == e.Timestamp, nil
}

// findTimestamp searches one segment for the first record at or after start whose timestamp is at least
// timestampMs.
func (l *Log) findTimestamp(s *segment, timestampMs, start int64) (TimestampOffset, bool, error) {
	h, err := s.file.Acquire()
	if err != nil {
		return TimestampOffset{}, false, l.readFailed(err)
	}
	defer s.file.Release()
	l.mu.Lock()
	generation := l.generation
	l.mu.Unlock()
	pos, end, err := l.seekTimestamp(s, h, timestampMs, start)
	if errors.Is(err, errNotHere) {
		return TimestampOffset{}, false, nil
	}
	if err != nil {
		return TimestampOffset{}, false, l.readFailed(err)
	}
	buf := searchBuffers.Get().(*[]byte)
	defer searchBuffers.Put(buf)
	scan := s.scanner(h, pos, end, *buf)
	for scan.Next() {
		if scan.Header.MaxTimestamp() < timestampMs || scan.Header.LastOffset() < start {
			continue
		}
		found, ok, err := l.findRecord(s, &scan, timestampMs, start)
		_ = l.noteCorrupt(s, err, generation) // so that a repair begins
		if err != nil || ok {
			return found, ok, err
		}
	}
	if scan.Err != nil {
		return TimestampOffset{}, false, l.scanFailed(s, &scan)
	}
	return TimestampOffset{}, false, nil
}

// seekTimestamp returns the position to scan from and the end of the segment. It
// returns errNotHere if the segment has nothing at or after start.
func (l *Log) seekTimestamp(s *segment, h vfs.File, timestampMs, start int64) (pos, end int64, err error) {
	// Search for timestampMs-1. An entry with the exact timestamp points to the first such
	// batch only among those that the index sampled.
	l.mu.Lock()
	e, inFile := s.times.FloorInTail(timestampMs - 1)
	end = s.size
	l.mu.Unlock()
	if inFile > 0 {
		if e, err = s.times.FloorInFile(timestampMs-1, inFile); err != nil {
			return 0, 0, err
		}
	}
	if e.Offset > s.base {
		if _, ok, err := l.timeEntryAt(s, e, h, end); err != nil {
			return 0, 0, err
		} else if !ok {
			e = s.times.None()
		}
	}
	l.mu.Lock()
	t := l.seek(s, max(e.Offset, start))
	l.mu.Unlock()
	err = l.resolve(s, &t, h, end)
	return t.pos, end, err
}

// findRecord searches the scanner's current batch.
func (l *Log) findRecord(s *segment, scan *logfile.Scanner, timestampMs, start int64) (TimestampOffset, bool, error) {
	b, err := scan.ReadBatch()
	if err != nil {
		return TimestampOffset{}, false, l.readFailed(err)
	}
	if err := b.CheckCRC(); err != nil {
		return TimestampOffset{}, false, l.corruptAt(s, b.BaseOffset(), scan.Pos, err.Error())
	}
	for r, err := range b.Records(l.env.codecs) {
		if err != nil {
			return TimestampOffset{}, false, l.corruptAt(s, b.BaseOffset(), scan.Pos, err.Error())
		}
		if r.Timestamp >= timestampMs && r.Offset >= start {
			return TimestampOffset{r.Offset, r.Timestamp, b.LeaderEpoch()}, true, nil
		}
	}
	return TimestampOffset{}, false, nil
}

// lastModifiedMs returns the modification time, for a segment whose records have no
// timestamps. It returns false if the file system does not provide it.
func (l *Log) lastModifiedMs(s *segment) (int64, bool) {
	path := s.file.Path()
	info, err := l.env.fs.Stat(path)
	if err != nil || info.ModTime().IsZero() {
		return 0, false
	}
	return info.ModTime().UnixMilli(), true
}
