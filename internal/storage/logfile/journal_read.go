package logfile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/vfs"
)

// JournalIndex knows where the entries of each partition are in a journal that does not change.
// A journal can be larger than the memory that a node may use, so the entries stay in the file.
type JournalIndex struct {
	fsys   vfs.FS
	name   string
	places map[PartitionKey][]entryPlace
	first  map[PartitionKey]JournalEntry
}

// entryPlace is where an entry is in its file, which has at most vfs.MaxReadFile bytes.
type entryPlace struct{ pos, size uint32 }

// IndexJournal finds the entries that a replay uses. It looks for a frame in every block, so a
// damaged frame hides no other. Besides the errors of the file system it returns ErrJournalVersion,
// and *CorruptError together with the index of the readable entries.
func IndexJournal(fsys vfs.FS, name string) (*JournalIndex, error) {
	x := &JournalIndex{fsys: fsys, name: name, places: map[PartitionKey][]entryPlace{}, first: map[PartitionKey]JournalEntry{}}
	return x, walkJournal(fsys, name, replayable, func(e JournalEntry, at entryPlace) {
		if len(e.Batches) == 0 {
			delete(x.places, e.PartitionKey)
			return
		}
		if !x.Has(e.PartitionKey) {
			e.Batches = nil
			x.first[e.PartitionKey] = e
		}
		x.places[e.PartitionKey] = append(x.places[e.PartitionKey], at)
	})
}

// Partitions returns the partitions that have entries, sorted.
func (x *JournalIndex) Partitions() []PartitionKey {
	return slices.SortedFunc(maps.Keys(x.places), PartitionKey.Compare)
}

// Has reports whether a partition has entries.
func (x *JournalIndex) Has(key PartitionKey) bool { return len(x.places[key]) > 0 }

// First returns the oldest entry of a partition that has entries, without its batches.
func (x *JournalIndex) First(key PartitionKey) JournalEntry { return x.first[key] }

// Batches reads the batches of a partition, the oldest first. Several goroutines may call it.
func (x *JournalIndex) Batches(key PartitionKey) (batches []JournalBatch, _ error) {
	if !x.Has(key) {
		return nil, nil
	}
	f, err := x.fsys.OpenFile(x.name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	for _, at := range x.places[key] {
		r := kbin.Reader{Src: make([]byte, at.size)}
		if _, err := f.ReadAt(r.Src, int64(at.pos)); err != nil {
			return nil, err
		}
		e, ok := readEntry(&r)
		if !ok || e.PartitionKey != key {
			return nil, fmt.Errorf("%s has changed while it was read", x.name)
		}
		batches = e.appendBatches(batches)
	}
	return batches, nil
}

// ReadJournal returns the entries that a replay uses, the oldest first. It returns the same errors
// as IndexJournal.
func ReadJournal(fsys vfs.FS, name string) ([]JournalEntry, error) {
	return readEntries(fsys, name, replayable)
}

// SalvageJournal is ReadJournal with the entries that follow an unfinished write. In a damaged journal,
// they may have been acknowledged.
func SalvageJournal(fsys vfs.FS, name string) ([]JournalEntry, error) {
	return readEntries(fsys, name, withoutObsolete)
}

func readEntries(fsys vfs.FS, name string, choose frameChoice) (entries []JournalEntry, _ error) {
	err := walkJournal(fsys, name, choose, func(e JournalEntry, _ entryPlace) {
		e.Batches = bytes.Clone(e.Batches)
		entries = append(entries, e)
	})
	return withoutEnded(entries), err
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

func readEntry(r *kbin.Reader) (_ JournalEntry, ok bool) {
	e := JournalEntry{PartitionKey{r.String(), r.Int32()}, r.Uuid(), r.Int64(), r.Int64(), r.Bytes()}
	return e, r.Ok() && e.Pos >= 0
}

// journalReader reads a journal one frame at a time.
type journalReader struct {
	file  vfs.File
	name  string
	size  int64
	id    JournalID
	frame []byte // the last one that was read
}

// journalFrame is a frame with a valid CRC.
type journalFrame struct {
	Overlap
	position, start int64
	pos, size       int64 // in the file
}

// frameChoice returns some of the frames, by position.
type frameChoice func([]journalFrame) []journalFrame

// walkJournal visits the entries of the chosen frames, the oldest first. The
// batches of an entry are valid only during its visit.
func walkJournal(fsys vfs.FS, name string, choose frameChoice, visit func(JournalEntry, entryPlace)) error {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // it was only read
	r := journalReader{file: f, name: name}
	if r.size, err = f.Size(); err != nil {
		return err
	}
	if r.size > vfs.MaxReadFile {
		return fmt.Errorf("%s: %d bytes are too many for a journal", name, r.size)
	}
	head := make([]byte, JournalBlock+len(r.id))
	if _, err := f.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	headerOK := binary.BigEndian.Uint32(head) == crc32.Checksum(head[4:JournalBlock], castagnoli)
	r.id = JournalID(head[6:])
	if !headerOK {
		r.id = JournalID(head[JournalBlock:]) // no frame wraps around, so one begins here
	}
	frames, blank, err := r.findFrames()
	var damage error
	switch had := int64(binary.BigEndian.Uint64(head[fileBytesAt:])); {
	case err != nil:
		return err
	case !headerOK && blank: // it has no frame, and may be unfinished
	case !headerOK:
		damage = r.corrupt(0, "the CRC of its header is wrong")
	case !blank && binary.BigEndian.Uint16(head[4:]) > JournalVersion:
		return fmt.Errorf("%s: %w", name, ErrJournalVersion)
	case had > r.size: // as after a copy that was interrupted
		damage = r.corrupt(r.size, fmt.Sprintf("it was cut short from %d bytes", had))
	}
	for _, frame := range choose(frames) {
		if err := r.read(frame.pos, frame.size); err != nil {
			return err
		}
		if !r.visitEntries(frame, visit) {
			damage = r.corrupt(frame.pos, "a frame has an invalid entry")
		}
	}
	return damage
}

func (r *journalReader) corrupt(pos int64, reason string) error {
	return &CorruptError{File: r.name, Segment: -1, Offset: -1, Pos: pos, Reason: reason}
}

func (r *journalReader) read(pos, size int64) error {
	r.frame = slices.Grow(r.frame[:0], int(size))[:size]
	_, err := r.file.ReadAt(r.frame, pos)
	return err
}

// findFrames returns the whole frames of the ring, and whether the ring has only zeros.
func (r *journalReader) findFrames() (frames []journalFrame, blank bool, _ error) {
	blank = true
	chunk := make([]byte, min(256*JournalBlock, r.size))
	for from := int64(JournalBlock); from < r.size; from += int64(len(chunk)) {
		chunk = chunk[:min(int64(len(chunk)), r.size-from)]
		if _, err := r.file.ReadAt(chunk, from); err != nil {
			return nil, false, err
		}
		blank = blank && len(bytes.TrimLeft(chunk, "\x00")) == 0
		for at := 0; at+JournalBlock <= len(chunk); at += JournalBlock {
			frame, ok, err := r.frameAt(from+int64(at), chunk[at:])
			if err != nil {
				return nil, false, err
			}
			if ok {
				frames = append(frames, frame)
			}
		}
	}
	return frames, blank, nil
}

// frameAt returns the frame at pos, if there is a whole one. b has at least its first block.
func (r *journalReader) frameAt(pos int64, b []byte) (_ journalFrame, ok bool, _ error) {
	n := int64(binary.BigEndian.Uint32(b[20:]))
	if JournalID(b) != r.id || n < FrameHeaderLen || n > r.size-pos {
		return journalFrame{}, false, nil
	}
	if n > int64(len(b)) {
		if err := r.read(pos, n); err != nil {
			return journalFrame{}, false, err
		}
		b = r.frame
	}
	frame := journalFrame{position: int64(binary.BigEndian.Uint64(b[24:])), start: int64(binary.BigEndian.Uint64(b[32:])), pos: pos, size: n}
	frame.Overlap, _ = cutOverlap(b[:n], frame.position)
	return frame, binary.BigEndian.Uint32(b[16:]) == crc32.Checksum(b[20:n], castagnoli), nil
}

// visitEntries visits the entries of the frame that was read last. It returns false at an invalid one.
func (r *journalReader) visitEntries(frame journalFrame, visit func(JournalEntry, entryPlace)) bool {
	_, entries := cutOverlap(r.frame, frame.position)
	for rest := (kbin.Reader{Src: entries}); len(rest.Src) > 0; {
		left := len(rest.Src)
		e, ok := readEntry(&rest)
		if !ok {
			return false
		}
		visit(e, entryPlace{pos: uint32(frame.pos+frame.size) - uint32(left), size: uint32(left - len(rest.Src))})
	}
	return true
}

// withoutObsolete returns the frames that no other has made obsolete, by position.
func withoutObsolete(frames []journalFrame) []journalFrame {
	var start int64
	for _, f := range frames {
		start = max(start, f.start)
	}
	frames = slices.DeleteFunc(frames, func(f journalFrame) bool { return f.position < start })
	slices.SortFunc(frames, func(a, b journalFrame) int { return cmp.Compare(a.position, b.position) })
	return frames
}
