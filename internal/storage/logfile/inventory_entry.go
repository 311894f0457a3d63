package logfile

import (
	"encoding/binary"
	"slices"
)

// LogEntry is what the inventory knows of one log. It has only what the batches cannot show, and what
// tells where to look: everything else is checked against the batches.
//
// It is encoded as the topic id with its length, and then varints in the order of the fields. A list is its
// length and its pairs. An entry of 0.8.0 ends after Epochs.
type LogEntry struct {
	TopicID [16]byte
	// Start is the log start offset. The log has no gap from there to End, except for Gaps and evicted records.
	Start int64
	// End is the recovery point. The records below it, and their index entries, are durable.
	End int64
	// Cleaned is the offset below which the log is compacted, or NoOffset.
	Cleaned int64
	// CompactedBytes is the size of the compacted segments between Start and CompactedBelow. Both are 0
	// during a compaction.
	CompactedBelow, CompactedBytes int64
	// Newest is the largest timestamp of the last segment, if its batch is below End. Otherwise it is zero.
	Newest TimeEntry
	// Segments is a hash of the names and sizes of the closed segments and their indexes. It is 0 unless
	// the end and the time index of each were checked.
	Segments uint64
	// GapsKnown is false for a log that another program has written, until Gaps is complete.
	GapsKnown bool
	// Gaps are the offsets between segments that Kafka's compaction has removed.
	Gaps []Span
	// Aborts cover the segments whose transaction index has entries.
	Aborts []Span
	// Epochs are the leader epochs that begin below End. They are unknown if there is none.
	Epochs []EpochEntry
	// Scrubbed is 1 more than the offset at which the scrubber goes on. It is 0 in all other logs of the dir.
	Scrubbed int64
	// Last identifies the last segment, because no batch names its partition.
	Last SegmentID
	// Damaged is 1 more than the first offset that is known to be unreadable, or 0.
	Damaged int64
}

// SegmentID is the base offset of a segment and the CRC of its first batch. A CRC of 0 is unknown.
type SegmentID struct{ Base, CRC int64 }

// Append appends the encoded entry to b.
func (e *LogEntry) Append(b []byte) []byte {
	var known int64
	if e.GapsKnown {
		known = 1
	}
	b = appendVarints(appendCounted(b, e.TopicID[:]), e.Start, e.End, e.Cleaned, e.CompactedBelow, e.CompactedBytes)
	b = appendVarints(b, e.Newest.Timestamp, e.Newest.Offset, int64(e.Segments), known)
	for _, list := range [][]Span{e.Gaps, e.Aborts} {
		b = appendVarints(b, int64(len(list)))
		for _, s := range list {
			b = appendVarints(b, s.From, s.To)
		}
	}
	b = appendVarints(b, int64(len(e.Epochs)))
	for _, x := range e.Epochs {
		b = appendVarints(b, int64(x.Epoch), x.Start)
	}
	return appendVarints(b, e.Scrubbed, e.Last.Base, e.Last.CRC, e.Damaged)
}

// Entry returns the entry of a log, or nil if there is none.
func (v *Inventory) Entry(key PartitionKey) *LogEntry {
	r := varints{rest: v.Logs[key]}
	if len(r.rest) == 0 {
		return nil
	}
	e := new(LogEntry)
	copy(e.TopicID[:], r.counted())
	e.Start, e.End, e.Cleaned, e.CompactedBelow, e.CompactedBytes = r.next(), r.next(), r.next(), r.next(), r.next()
	e.Newest, e.Segments, e.GapsKnown = TimeEntry{r.next(), r.next()}, uint64(r.next()), r.next() == 1
	for _, list := range []*[]Span{&e.Gaps, &e.Aborts} {
		for range r.count() {
			*list = append(*list, Span{r.next(), r.next()})
		}
	}
	for range r.count() {
		e.Epochs = append(e.Epochs, EpochEntry{int32(r.next()), r.next()})
	}
	if len(r.rest) > 0 {
		e.Scrubbed, e.Last, e.Damaged = r.next(), SegmentID{r.next(), r.next()}, r.next()
	}
	if r.failed {
		return nil
	}
	return e
}

// HasEpochs tells whether the entries of leader-epoch-checkpoint agree with Epochs from an offset on. After
// a crash the file may be newer, so it may have further epochs, and begin later.
func (e *LogEntry) HasEpochs(found []EpochEntry, from int64, cleanStop bool) bool {
	if !cleanStop && len(found) > 0 {
		from = max(from, found[0].Start)
	}
	return len(e.Epochs) == 0 || slices.Equal(EpochsBetween(found, from, e.End), EpochsBetween(e.Epochs, from, e.End))
}

// Uncompacted tells whether the segments of a folder are larger than compaction has left them. They are
// then an older copy, which may have values whose tombstones are gone.
func (e *LogEntry) Uncompacted(f Folder) bool {
	if _, emptying := f.Sizes[RestartFile]; emptying { // a crash may have left any of its segments
		return false
	}
	var size int64
	for i, base := range f.Bases {
		if base < e.CompactedBelow && (i+1 == len(f.Bases) || f.Bases[i+1] > e.Start) {
			size += f.Sizes[SegmentName(base, LogSuffix)]
		}
	}
	return size > e.CompactedBytes
}

// Covers tells whether spans, which are sorted by From, contain all offsets in [from, to).
func Covers(spans []Span, from, to int64) bool {
	for _, s := range spans {
		if s.From <= from {
			from = max(from, s.To)
		}
	}
	return from >= to
}

// EpochsBetween returns the entries of a list as they are in a log that reaches from start to end.
func EpochsBetween(list []EpochEntry, start, end int64) []EpochEntry {
	cache := EpochCache{Entries: list}
	cache.TruncateStart(start)
	cache.TruncateEnd(end)
	return cache.Entries
}

func appendVarints(b []byte, values ...int64) []byte {
	for _, v := range values {
		b = binary.AppendVarint(b, v)
	}
	return b
}

func appendCounted[T string | []byte](b []byte, data T) []byte {
	return append(binary.AppendVarint(b, int64(len(data))), data...)
}

// varints reads what appendVarints and appendCounted have written. After an error it returns zeros.
type varints struct {
	rest   []byte
	failed bool
}

func (r *varints) next() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.rest, r.failed = nil, true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// count reads the length of a list, whose elements have at least one byte each.
func (r *varints) count() int64 {
	n := r.next()
	if n < 0 || n > int64(len(r.rest)) {
		r.rest, r.failed = nil, true
		return 0
	}
	return n
}

func (r *varints) counted() (data []byte) {
	n := r.count()
	data, r.rest = r.rest[:n], r.rest[n:]
	return data
}
