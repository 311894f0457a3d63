package logfile

import (
	"encoding/binary"

	"ottla/internal/record"
)

// TimeIndex is the file .timeindex: the largest timestamps of a segment. Its entries, sorted
// by both fields:
//
//	0  timestamp        int64  largest so far in the segment, ms
//	8  relative offset  int32  last offset of the first batch with it, minus
//	                           the segment's base
//
// An entry is added with each entry of the offset index if the timestamp has grown, and one
// more when the segment is finished or closed. So the last entry is the largest timestamp
// of the segment.
type TimeIndex struct {
	Index
	Base int64
	// Last is the last entry, if LastKnown is true. It has the same locks as Count.
	Last TimeEntry
	// LastKnown is true once Last was read or written.
	LastKnown bool
}

// TimeEntryLen is the size of an entry in bytes.
const TimeEntryLen = 12

// TimeEntry means that no record up to Offset is later than Timestamp.
type TimeEntry struct{ Timestamp, Offset int64 }

// NewTimeIndex returns an empty index of the segment at base.
func NewTimeIndex(f *File, base int64) TimeIndex {
	return TimeIndex{Index: Index{File: f, Width: TimeEntryLen}, Base: base}
}

// None returns the last entry of an empty index.
func (x *TimeIndex) None() TimeEntry { return TimeEntry{record.NoTimestamp, x.Base} }

// AddIfLater adds an entry if its timestamp is larger than the last one's.
func (x *TimeIndex) AddIfLater(e TimeEntry) {
	if e.Timestamp <= x.Last.Timestamp {
		return
	}
	var b [TimeEntryLen]byte
	binary.BigEndian.PutUint64(b[:], uint64(e.Timestamp))
	binary.BigEndian.PutUint32(b[8:], uint32(e.Offset-x.Base))
	x.Index.add(b[:])
	x.Last = e
}

// Decode parses an entry.
func (x *TimeIndex) Decode(b []byte) TimeEntry {
	return TimeEntry{int64(binary.BigEndian.Uint64(b)), x.Base + int64(int32(binary.BigEndian.Uint32(b[8:])))}
}

func (x *TimeIndex) upTo(timestamp int64) func([]byte) bool {
	return func(b []byte) bool { return x.Decode(b).Timestamp <= timestamp }
}

// FloorInTail returns the last entry at or below timestamp if the tail has it; otherwise
// like OffsetIndex.FloorInTail.
func (x *TimeIndex) FloorInTail(timestamp int64) (e TimeEntry, inFile int) {
	start := x.TailStart()
	i := x.searchTail(x.upTo(timestamp))
	if i > start {
		return x.Decode(x.inTail(i - 1)), 0
	}
	return x.None(), start
}

// FloorInFile returns the last of the first n entries of the file that is at or below
// timestamp, or None.
func (x *TimeIndex) FloorInFile(timestamp int64, n int) (TimeEntry, error) {
	var previous [TimeEntryLen]byte
	i, err := x.searchFile(n, previous[:], x.upTo(timestamp))
	if err != nil || i == 0 {
		return x.None(), err
	}
	return x.Decode(previous[:]), nil
}

// ReadLast reads the last of n entries from the file.
func (x *TimeIndex) ReadLast(n int) (TimeEntry, error) {
	if n == 0 {
		return x.None(), nil
	}
	h, err := x.File.Acquire()
	if err != nil {
		return TimeEntry{}, err
	}
	defer x.File.Release()
	var b [TimeEntryLen]byte
	if err := ReadFull(h, b[:], int64(n-1)*TimeEntryLen); err != nil {
		return TimeEntry{}, err
	}
	return x.Decode(b[:]), nil
}

// Full tells whether maxBytes are used up, except for the entry that is added when the
// segment is finished.
func (x *TimeIndex) Full(maxBytes int32) bool { return x.Count >= int(maxBytes)/TimeEntryLen-1 }

// UpToOffset counts the entries in the file up to an offset and returns the last of them.
func (x *TimeIndex) UpToOffset(offset int64) (int, TimeEntry, error) {
	if x.Written == 0 {
		return 0, x.None(), nil
	}
	var previous [TimeEntryLen]byte
	n, err := x.searchFile(x.Written, previous[:], func(b []byte) bool {
		e := x.Decode(b)
		return e != TimeEntry{0, x.Base} && e.Offset <= offset
	})
	if err != nil || n == 0 {
		return 0, x.None(), err
	}
	return n, x.Decode(previous[:]), nil
}
