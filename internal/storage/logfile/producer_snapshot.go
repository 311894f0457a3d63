package logfile

import (
	"encoding/binary"
	"hash/crc32"
)

// A producer snapshot, NNNNNNNNNNNNNNNNNNNN.snapshot, is the state of the producers before
// the offset in its name:
//
//	0  version  int16   1
//	2  CRC-32C  uint32  of all bytes from byte 6
//	6  count    int32   number of entries, then each entry:
//
//	 0  producer id               int64
//	 8  producer epoch            int16
//	10  last sequence             int32  -1: no batch in this epoch
//	14  last offset               int64  -1: no batch in this epoch
//	22  offset delta              int32  of the last batch
//	26  timestamp                 int64  of the last batch or marker, ms
//	34  coordinator epoch         int32  of the last marker, -1: none
//	38  first offset of open txn  int64  -1: none
//
// An entry has only the last batch of a producer, but five may be in flight. Without the others, a
// retry after a restart or a truncation is out of order, and the client sends its records again as new
// ones. So the earlier batches follow the entries, where Kafka ignores them. The batches of one
// producer are ordered from the newest to the oldest:
//
//	 0  number of the entry  int32
//	 4  last sequence        int32
//	 8  last offset          int64
//	16  offset delta         int32
//	20  timestamp            int64
const (
	snapshotVersion   = 1
	snapshotCRCAt     = 2
	snapshotCountAt   = 6
	SnapshotHeaderLen = 10
	SnapshotEntryLen  = 46
	snapshotBatchLen  = 28
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// SnapshotBytes returns the minimum size of a snapshot with a number of producers.
func SnapshotBytes(producers int) int64 {
	return SnapshotHeaderLen + int64(producers)*SnapshotEntryLen
}

// EncodeSnapshot writes the producers in the order given.
func EncodeSnapshot(list []Producer) []byte {
	b := make([]byte, SnapshotHeaderLen, SnapshotHeaderLen+len(list)*SnapshotEntryLen)
	binary.BigEndian.PutUint16(b, snapshotVersion)
	binary.BigEndian.PutUint32(b[snapshotCountAt:], uint32(len(list)))
	for i := range list {
		p := &list[i]
		lastOffset, delta := NoOffset, int32(0)
		if m, ok := p.Last(); ok {
			lastOffset, delta = m.LastOffset, m.OffsetDelta
		}
		b = binary.BigEndian.AppendUint64(b, uint64(p.ID))
		b = binary.BigEndian.AppendUint16(b, uint16(p.Epoch))
		b = binary.BigEndian.AppendUint32(b, uint32(p.LastSeq()))
		b = binary.BigEndian.AppendUint64(b, uint64(lastOffset))
		b = binary.BigEndian.AppendUint32(b, uint32(delta))
		b = binary.BigEndian.AppendUint64(b, uint64(p.LastTimestamp))
		b = binary.BigEndian.AppendUint32(b, uint32(p.CoordinatorEpoch))
		b = binary.BigEndian.AppendUint64(b, uint64(p.TxnFirst))
	}
	b = appendEarlierBatches(b, list)
	binary.BigEndian.PutUint32(b[snapshotCRCAt:], crc32.Checksum(b[snapshotCountAt:], castagnoli))
	return b
}

// DecodeSnapshot parses a snapshot. why is the reason if it is invalid. Kafka reads the
// counted entries and ignores further bytes, but the CRC covers these, too.
func DecodeSnapshot(b []byte) (list []Producer, why string) {
	switch {
	case len(b) < SnapshotHeaderLen:
		return nil, "it is too short for a producer snapshot"
	case binary.BigEndian.Uint16(b) != snapshotVersion:
		return nil, "its version is unknown"
	case binary.BigEndian.Uint32(b[snapshotCRCAt:]) != crc32.Checksum(b[snapshotCountAt:], castagnoli):
		return nil, "its CRC-32C does not match its content"
	}
	count := int64(int32(binary.BigEndian.Uint32(b[snapshotCountAt:])))
	b = b[SnapshotHeaderLen:]
	if count < 0 || count*SnapshotEntryLen > int64(len(b)) {
		return nil, "it counts more producers than it holds"
	}
	list = make([]Producer, 0, count)
	for range count {
		list = append(list, decodeSnapshotEntry(b))
		b = b[SnapshotEntryLen:]
	}
	decodeEarlierBatches(b, list)
	return list, ""
}

func decodeSnapshotEntry(b []byte) Producer {
	p := Producer{
		ID:               int64(binary.BigEndian.Uint64(b)),
		Epoch:            int16(binary.BigEndian.Uint16(b[8:])),
		LastTimestamp:    int64(binary.BigEndian.Uint64(b[26:])),
		CoordinatorEpoch: int32(binary.BigEndian.Uint32(b[34:])),
		TxnFirst:         max(NoOffset, int64(binary.BigEndian.Uint64(b[38:]))),
	}
	if lastOffset := int64(binary.BigEndian.Uint64(b[14:])); lastOffset >= 0 {
		p.Batches[0] = BatchMeta{
			LastOffset:  lastOffset,
			Timestamp:   p.LastTimestamp,
			LastSeq:     int32(binary.BigEndian.Uint32(b[10:])),
			OffsetDelta: int32(binary.BigEndian.Uint32(b[22:])),
		}
		p.NumBatches, p.Seen = 1, lastOffset
	}
	return p
}

func appendEarlierBatches(b []byte, list []Producer) []byte {
	for i := range list {
		for j := list[i].NumBatches - 2; j >= 0; j-- {
			m := list[i].Batches[j]
			b = binary.BigEndian.AppendUint32(b, uint32(i))
			b = binary.BigEndian.AppendUint32(b, uint32(m.LastSeq))
			b = binary.BigEndian.AppendUint64(b, uint64(m.LastOffset))
			b = binary.BigEndian.AppendUint32(b, uint32(m.OffsetDelta))
			b = binary.BigEndian.AppendUint64(b, uint64(m.Timestamp))
		}
	}
	return b
}

// decodeEarlierBatches adds the batches after the entries to their producers. It stops at
// bytes that do not fit.
func decodeEarlierBatches(b []byte, list []Producer) {
	for ; len(b) >= snapshotBatchLen; b = b[snapshotBatchLen:] {
		i := int64(binary.BigEndian.Uint32(b))
		if i >= int64(len(list)) || list[i].NumBatches == 0 || list[i].NumBatches == batchesKept {
			return
		}
		p := &list[i]
		copy(p.Batches[1:], p.Batches[:])
		p.NumBatches++
		p.Batches[0] = BatchMeta{
			LastSeq:     int32(binary.BigEndian.Uint32(b[4:])),
			LastOffset:  int64(binary.BigEndian.Uint64(b[8:])),
			OffsetDelta: int32(binary.BigEndian.Uint32(b[16:])),
			Timestamp:   int64(binary.BigEndian.Uint64(b[20:])),
		}
	}
}
