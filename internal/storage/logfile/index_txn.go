package logfile

import "encoding/binary"

// TxnIndex is the file .txnindex: the transactions whose ABORT marker is in the segment, in
// the order of the markers. Without such a transaction there is no file.
//
//	 0  version             int16  0
//	 2  producer id         int64
//	10  first offset        int64  of the transaction in this partition
//	18  last offset         int64  offset of the marker
//	26  last stable offset  int64  when the marker was appended
type TxnIndex struct{ Index }

// TxnEntryLen is the size of an entry in bytes.
const TxnEntryLen = 34

// AbortedTxn is one entry.
type AbortedTxn struct {
	ProducerID, First, Last, LastStable int64
}

// StoredAs reports whether stored is a valid index entry for t, a transaction that was rebuilt from the
// batches. end is the end of the segment. Kafka's follower notes all transactions that begin in a fetch
// response before it ends any. So its last stable offset may lie beyond the marker.
func (t AbortedTxn) StoredAs(stored AbortedTxn, end int64) bool {
	if t.Last < t.LastStable && t.LastStable < stored.LastStable && stored.LastStable < end {
		stored.LastStable = t.LastStable
	}
	return t == stored
}

// NewTxnIndex returns an empty index.
func NewTxnIndex(f *File) TxnIndex { return TxnIndex{Index{File: f, Width: TxnEntryLen}} }

// Add appends an entry.
func (x *TxnIndex) Add(t AbortedTxn) {
	var b [TxnEntryLen]byte
	binary.BigEndian.PutUint64(b[2:], uint64(t.ProducerID))
	binary.BigEndian.PutUint64(b[10:], uint64(t.First))
	binary.BigEndian.PutUint64(b[18:], uint64(t.Last))
	binary.BigEndian.PutUint64(b[26:], uint64(t.LastStable))
	x.Index.add(b[:])
}

// DecodeAbortedTxn parses an entry.
func DecodeAbortedTxn(b []byte) AbortedTxn {
	return AbortedTxn{
		ProducerID: int64(binary.BigEndian.Uint64(b[2:])),
		First:      int64(binary.BigEndian.Uint64(b[10:])),
		Last:       int64(binary.BigEndian.Uint64(b[18:])),
		LastStable: int64(binary.BigEndian.Uint64(b[26:])),
	}
}

// Before counts the entries whose marker is below offset. sound is true if all entries
// ascend, as appended ones do.
func (x *TxnIndex) Before(offset int64) (n int, sound bool, err error) {
	last := NoOffset
	sound = true
	err = x.Entries(func(i int, b []byte) error {
		t := DecodeAbortedTxn(b)
		sound = sound && t.First >= 0 && t.First < t.Last && t.Last > last
		last = t.Last
		if sound && t.Last < offset {
			n = i + 1
		}
		return nil
	})
	return n, sound, err
}
