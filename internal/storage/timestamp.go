package storage

import (
	"errors"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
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
		err := l.walk(s, 0, l.env.scan, func(scan *logfile.Scanner) error {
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
	generation := l.currentGeneration()
	pos, matches, err := l.timeEntryAt(s, latest)
	if err != nil || matches && !mayBeShort {
		return latest, err
	}
	if !matches {
		pos, latest = 0, s.times.None()
	}
	err = l.walk(s, pos, searchBuffers, func(scan *logfile.Scanner) error {
		found, base := logfile.TimeEntry{Timestamp: scan.Header.MaxTimestamp(), Offset: scan.Header.LastOffset()}, scan.Header.BaseOffset()
		if matches && found.Timestamp <= latest.Timestamp {
			return nil
		}
		// The header contradicts the index, and may be the one that is wrong.
		if err := scan.CheckCRC(); logfile.IsBadCRC(err) {
			_ = l.noteCorrupt(s, l.corruptAt(s, base, scan.Pos, err.Error()), generation) // so that a repair begins
		} else if err != nil {
			return l.readFailed(err)
		} else if found.Timestamp > latest.Timestamp {
			latest = found
		}
		return nil
	})
	return latest, err
}

// timeEntryAt reports whether a time index entry matches a batch, and returns its position. Some Kafka
// versions store the record's offset instead of the batch's last offset.
func (l *Log) timeEntryAt(s *segment, e logfile.TimeEntry) (pos int64, matches bool, err error) {
	if e.Offset < s.base {
		return 0, false, nil
	}
	if pos, err = l.position(s, e.Offset); err == nil {
		err = l.walk(s, pos, searchBuffers, func(scan *logfile.Scanner) error {
			matches = scan.Header.BaseOffset() <= e.Offset && scan.Header.MaxTimestamp() == e.Timestamp
			return errStopWalk
		})
	}
	if isCorrupt(err) {
		return 0, false, nil
	}
	return pos, matches, err
}

// findTimestamp searches one segment for the first record at or after start whose timestamp is at least
// timestampMs.
func (l *Log) findTimestamp(s *segment, timestampMs, start int64) (found TimestampOffset, ok bool, _ error) {
	generation := l.currentGeneration()
	pos, err := l.seekTimestamp(s, timestampMs, start)
	if err != nil {
		return found, false, l.readFailed(err)
	}
	err = l.walk(s, pos, searchBuffers, func(scan *logfile.Scanner) (err error) {
		if scan.Header.MaxTimestamp() < timestampMs || scan.Header.LastOffset() < start {
			return nil
		}
		if found, ok, err = l.findRecord(s, scan, timestampMs, start); ok {
			return errStopWalk
		}
		_ = l.noteCorrupt(s, err, generation) // so that a repair begins
		return err
	})
	return found, ok, err
}

// seekTimestamp returns the position to scan from.
func (l *Log) seekTimestamp(s *segment, timestampMs, start int64) (pos int64, err error) {
	// Search for timestampMs-1. An entry with the exact timestamp points to the first such
	// batch only among those that the index sampled.
	l.mu.Lock()
	e, inFile := s.times.FloorInTail(timestampMs - 1)
	l.mu.Unlock()
	if inFile > 0 {
		if e, err = s.times.FloorInFile(timestampMs-1, inFile); err != nil {
			return 0, err
		}
	}
	if e.Offset > s.base {
		if _, ok, err := l.timeEntryAt(s, e); err != nil {
			return 0, err
		} else if !ok {
			e = s.times.None()
		}
	}
	return l.position(s, max(e.Offset, start))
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
	info, err := l.env.fs.Stat(s.file.Path())
	if err != nil || info.ModTime().IsZero() {
		return 0, false
	}
	return info.ModTime().UnixMilli(), true
}
