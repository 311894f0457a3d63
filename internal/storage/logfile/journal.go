package logfile

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/vfs"
)

// The layout of .ottla_journal; see docs/formats.md.
const (
	// JournalBlock is the size of the file's header. Frames are padded to a multiple of it,
	// so that a write never touches a block of an earlier one.
	JournalBlock = vfs.DirectAlignment
	// FrameHeaderLen is the number of bytes before the entries of a frame.
	FrameHeaderLen = 40

	entryFixedLen = 42
	fileBytesAt   = 22
)

// JournalVersion says what a replay must understand. Version 2 has added entries without batches and entries of logs
// without a folder, and version 3 frames with an Overlap. A replay reads the lower versions as this one.
const JournalVersion = 3

// ErrJournalVersion means that a later release wrote the journal.
var ErrJournalVersion = errors.New("the journal has an unknown version; start and stop the release that wrote it")

// JournalID is random and begins each frame. So the records in a partly overwritten frame cannot be
// mistaken for a frame.
type JournalID [16]byte

// JournalEntry is a copy of whole batches of a segment. One without batches makes the earlier
// entries of its partition obsolete.
type JournalEntry struct {
	PartitionKey
	TopicID [16]byte
	// Segment is the base offset of the segment, Pos the position of Batches in it.
	Segment, Pos int64
	Batches      []byte
}

// PutHeader writes the header to a block of zeros. The file must already have a durable size of at
// least fileBytes. Two headers of a file differ only in their first sector, so one can replace the
// other in place.
func (id JournalID) PutHeader(block []byte, fileBytes int64) {
	binary.BigEndian.PutUint16(block[4:], JournalVersion)
	copy(block[6:], id[:])
	binary.BigEndian.PutUint64(block[fileBytesAt:], uint64(fileBytes))
	binary.BigEndian.PutUint32(block, crc32.Checksum(block[4:JournalBlock], castagnoli))
}

// JournalEntryLen returns the size of an entry with n bytes of batches.
func JournalEntryLen(topic string, n int) int { return entryFixedLen + len(topic) + n }

// AppendHeader appends the entry up to its batches. The caller adds n bytes of them.
func (e *JournalEntry) AppendHeader(frame []byte, n int) []byte {
	frame = kbin.AppendString(frame, e.Topic)
	frame = kbin.AppendInt32(frame, e.Partition)
	frame = kbin.AppendUuid(frame, e.TopicID)
	frame = kbin.AppendInt64(frame, e.Segment)
	frame = kbin.AppendInt64(frame, e.Pos)
	return kbin.AppendInt32(frame, int32(n))
}

// PaddedLen returns the space that a frame of n bytes takes.
func PaddedLen(n int) int { return (n + JournalBlock - 1) / JournalBlock * JournalBlock }

// SealFrame fills in the header of a frame, and pads it within its capacity. Positions
// count all bytes that the journal has passed. The frames below start are obsolete.
func (id JournalID) SealFrame(frame []byte, position, start int64) []byte {
	n := len(frame)
	copy(frame, id[:])
	binary.BigEndian.PutUint32(frame[20:], uint32(n))
	binary.BigEndian.PutUint64(frame[24:], uint64(position))
	binary.BigEndian.PutUint64(frame[32:], uint64(start))
	binary.BigEndian.PutUint32(frame[16:], crc32.Checksum(frame[20:], castagnoli))
	frame = frame[:PaddedLen(n)]
	clear(frame[n:])
	return frame
}
