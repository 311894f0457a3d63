package logfile

import "encoding/binary"

// OffsetIndex is the file .index: the positions of batches in the segment, about one entry
// per index.interval.bytes. Its entries, sorted by both fields:
//
//	0  relative offset  int32  last offset of a batch, minus the segment's base
//	4  position         int32  position of that batch, in bytes
//
// Kafka maps the file with segment.index.bytes while the segment is active. So after a
// crash of Kafka the file ends with zeros. An entry is never zero, because the first batch
// of a segment has none.
type OffsetIndex struct {
	Index
	Base int64
}

// OffsetEntryLen is the size of an entry in bytes.
const OffsetEntryLen = 8

// OffsetEntry is one entry: Offset is the last offset of the batch at Pos.
type OffsetEntry struct{ Offset, Pos int64 }

// NewOffsetIndex returns an empty index of the segment at base.
func NewOffsetIndex(f *File, base int64) OffsetIndex {
	return OffsetIndex{Index: Index{File: f, Width: OffsetEntryLen}, Base: base}
}

// Add appends an entry.
func (x *OffsetIndex) Add(e OffsetEntry) {
	var b [OffsetEntryLen]byte
	binary.BigEndian.PutUint32(b[:], uint32(e.Offset-x.Base))
	binary.BigEndian.PutUint32(b[4:], uint32(e.Pos))
	x.Index.add(b[:])
}

// Decode parses an entry.
func (x *OffsetIndex) Decode(b []byte) OffsetEntry {
	return OffsetEntry{x.Base + int64(int32(binary.BigEndian.Uint32(b))), int64(int32(binary.BigEndian.Uint32(b[4:])))}
}

// upTo returns a function that tells whether an entry is at or below offset.
func (x *OffsetIndex) upTo(offset int64) func([]byte) bool {
	return func(b []byte) bool { return x.Decode(b).Offset <= offset }
}

// FloorInTail returns the last entry at or below offset if the tail has it; inFile is then 0. Otherwise
// it is among the first inFile entries of the file. If there is no such entry, it returns the beginning
// of the segment. The caller holds Log.mu or Log.write.
func (x *OffsetIndex) FloorInTail(offset int64) (e OffsetEntry, inFile int) {
	start := x.TailStart()
	i := x.searchTail(x.upTo(offset))
	if i > start {
		return x.Decode(x.inTail(i - 1)), 0
	}
	return OffsetEntry{x.Base, 0}, start
}

// FloorInFile returns the last of the first n entries of the file that is at or below
// offset, or the beginning of the segment.
func (x *OffsetIndex) FloorInFile(offset int64, n int) (OffsetEntry, error) {
	var previous [OffsetEntryLen]byte
	i, err := x.searchFile(n, previous[:], x.upTo(offset))
	if err != nil || i == 0 {
		return OffsetEntry{x.Base, 0}, err
	}
	return x.Decode(previous[:]), nil
}

// CeilingInTail returns the first entry of the tail whose batch begins at or after pos, if
// ok. inFile is the number of file entries that may include an earlier one, 0 for none.
// Called under Log.mu.
func (x *OffsetIndex) CeilingInTail(pos int64) (e OffsetEntry, inFile int, ok bool) {
	start := x.TailStart()
	i := x.searchTail(x.before(pos))
	if i == start {
		inFile = start
	}
	if i < x.Count {
		e, ok = x.Decode(x.inTail(i)), true
	}
	return e, inFile, ok
}

// CeilingInFile returns the first of the first n entries of the file whose batch begins at
// or after pos, or else the result of CeilingInTail.
func (x *OffsetIndex) CeilingInFile(pos int64, n int, tail OffsetEntry, ok bool) (OffsetEntry, bool, error) {
	var entry [OffsetEntryLen]byte
	i, err := x.searchFile(n, entry[:], x.before(pos))
	if err != nil || i == n {
		return tail, ok, err
	}
	h, err := x.File.Acquire()
	if err != nil {
		return OffsetEntry{}, false, err
	}
	defer x.File.Release()
	err = ReadFull(h, entry[:], int64(i*OffsetEntryLen))
	return x.Decode(entry[:]), err == nil, err
}

// before returns a function that tells whether an entry's batch begins before pos.
func (x *OffsetIndex) before(pos int64) func([]byte) bool {
	return func(b []byte) bool { return x.Decode(b).Pos < pos }
}

// Full tells whether maxBytes (segment.index.bytes) are used up.
func (x *OffsetIndex) Full(maxBytes int32) bool { return x.Count >= int(maxBytes)/OffsetEntryLen }

// UpToOffset counts the entries in the file up to an offset and returns the last of them.
// After a crash an index may continue with zeros or old content; neither is below the
// recovery point.
func (x *OffsetIndex) UpToOffset(offset int64) (int, OffsetEntry, error) {
	if x.Written == 0 {
		return 0, OffsetEntry{}, nil
	}
	var previous [OffsetEntryLen]byte
	n, err := x.searchFile(x.Written, previous[:], func(b []byte) bool {
		e := x.Decode(b)
		return e.Pos > 0 && e.Offset <= offset
	})
	if err != nil || n == 0 {
		return 0, OffsetEntry{}, err
	}
	return n, x.Decode(previous[:]), nil
}
