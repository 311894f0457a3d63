package logfile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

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

// JournalVersion says what a replay must understand.
type JournalVersion uint16

const (
	// JournalV1 has entries for durable segments.
	JournalV1 JournalVersion = 1 + iota
	// JournalV2 may also have entries without batches, and entries of logs without a folder.
	JournalV2
)

// ErrJournalVersion means that a later release wrote the journal.
var ErrJournalVersion = errors.New("the journal has an unknown version; start and stop the release that wrote it")

// JournalID is random and begins each frame. So the records in a partly overwritten frame
// cannot pass for a frame.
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

// PutHeader writes the header to a block of zeros. The file must durably have at least fileBytes.
// Two headers of a file differ only in their first sector, so one can replace the other in place.
func (id JournalID) PutHeader(block []byte, version JournalVersion, fileBytes int64) {
	binary.BigEndian.PutUint16(block[4:], uint16(version))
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

type journalFrame struct {
	position, start int64
	entries         []byte
	pos             int64 // in the file
}

// frameAt returns the frame at the beginning of b, if there is a whole one.
func (id JournalID) frameAt(b []byte) (journalFrame, bool) {
	n := int64(binary.BigEndian.Uint32(b[20:]))
	if JournalID(b) != id || n < FrameHeaderLen || n > int64(len(b)) || binary.BigEndian.Uint32(b[16:]) != crc32.Checksum(b[20:n], castagnoli) {
		return journalFrame{}, false
	}
	return journalFrame{position: int64(binary.BigEndian.Uint64(b[24:])), start: int64(binary.BigEndian.Uint64(b[32:])), entries: b[FrameHeaderLen:n]}, true
}

// ReadJournal returns the entries that are not obsolete, the oldest first. It looks for a
// frame in every block, so a damaged frame hides no other. Besides the errors of the file
// system it returns ErrJournalVersion, and *CorruptError together with the readable entries.
func ReadJournal(fsys vfs.FS, name string) ([]JournalEntry, error) {
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return nil, err
	}
	ring := data[min(len(data), JournalBlock):]
	if len(bytes.TrimLeft(ring, "\x00")) == 0 {
		return nil, checkJournalSize(name, data) // it has no frame, and may be unfinished
	}
	id := JournalID(data[6:])
	switch {
	case binary.BigEndian.Uint32(data) != crc32.Checksum(data[4:JournalBlock], castagnoli):
		err = &CorruptError{File: name, Segment: -1, Offset: -1, Reason: "the CRC of its header is wrong"}
		copy(id[:], ring) // no frame wraps around, so one begins here
	case JournalVersion(binary.BigEndian.Uint16(data[4:])) > JournalV2:
		return nil, fmt.Errorf("%s: %w", name, ErrJournalVersion)
	default:
		err = checkJournalSize(name, data)
	}
	var entries []JournalEntry
	for _, f := range id.currentFrames(ring) {
		for r := (kbin.Reader{Src: f.entries}); len(r.Src) > 0; {
			e := JournalEntry{PartitionKey{r.String(), r.Int32()}, r.Uuid(), r.Int64(), r.Int64(), r.Bytes()}
			if !r.Ok() || e.Pos < 0 {
				err = &CorruptError{File: name, Segment: -1, Offset: -1, Pos: f.pos, Reason: "a frame has an invalid entry"}
				break
			}
			entries = append(entries, e)
		}
	}
	return withoutEnded(entries), err
}

// checkJournalSize finds a file that was cut short, as by a copy that was interrupted.
func checkJournalSize(name string, data []byte) error {
	header := make([]byte, JournalBlock)
	if copy(header, data); binary.BigEndian.Uint32(header) != crc32.Checksum(header[4:], castagnoli) {
		return nil
	}
	if had := int64(binary.BigEndian.Uint64(header[fileBytesAt:])); had > int64(len(data)) {
		return &CorruptError{File: name, Segment: -1, Offset: -1, Pos: int64(len(data)), Reason: fmt.Sprintf("it was cut short from %d bytes", had)}
	}
	return nil
}

// withoutEnded removes each entry without batches, and the earlier ones of its partition.
func withoutEnded(entries []JournalEntry) []JournalEntry {
	ended := map[PartitionKey]bool{}
	for i, e := range slices.Backward(entries) {
		if len(e.Batches) == 0 || ended[e.PartitionKey] {
			ended[e.PartitionKey], entries[i].Batches = true, nil
		}
	}
	return slices.DeleteFunc(entries, func(e JournalEntry) bool { return len(e.Batches) == 0 })
}

// currentFrames lists the frames that no other has made obsolete, by position.
func (id JournalID) currentFrames(ring []byte) (frames []journalFrame) {
	var start int64
	for at := 0; at+JournalBlock <= len(ring); at += JournalBlock {
		if f, ok := id.frameAt(ring[at:]); ok {
			f.pos = int64(JournalBlock + at)
			frames, start = append(frames, f), max(start, f.start)
		}
	}
	frames = slices.DeleteFunc(frames, func(f journalFrame) bool { return f.position < start })
	slices.SortFunc(frames, func(a, b journalFrame) int { return cmp.Compare(a.position, b.position) })
	return frames
}
