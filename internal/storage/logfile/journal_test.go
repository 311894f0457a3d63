package logfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/internal/vfs"
)

func journalOf(t *testing.T, blocks ...[]byte) ([]JournalEntry, error) {
	mem := vfs.NewMem()
	if err := vfs.WriteFileAtomic(mem, "/j", slices.Concat(blocks...), 0o644); err != nil {
		t.Fatal(err)
	}
	return ReadJournal(mem, "/j")
}

func frameOf(id JournalID, position, start int64, entries []byte) []byte {
	return id.SealFrame(append(make([]byte, FrameHeaderLen, PaddedLen(FrameHeaderLen+len(entries))), entries...), position, start)
}

// The bytes are those of docs/formats.md. Later releases must read them.
func TestJournalFormat(t *testing.T) {
	const zeros = "000000000000000000000000000000"
	id, header := JournalID{7}, make([]byte, JournalBlock)
	id.PutHeader(header, 0)
	e := JournalEntry{PartitionKey{"t", 2}, [16]byte{3}, 4, 5, []byte{6}}
	entry := append(e.AppendHeader(nil, 1), 6)
	frame := frameOf(id, 0x3000, 0x2000, entry)
	body := unhex(t, "00000054"+"0000000000003000"+"0000000000002000"+"000174"+"00000002"+"03"+zeros+"0000000000000004"+"0000000000000005"+"0000000106")
	want := append(binary.BigEndian.AppendUint32(id[:], crc32.Checksum(body, castagnoli)), body...)
	if !bytes.Equal(bytes.TrimRight(frame, "\x00"), want) || !bytes.HasPrefix(header[4:], unhex(t, "000307"+zeros)) || len(entry) != JournalEntryLen("t", 1) {
		t.Fatalf("header %x, frame %x", header[:22], frame[:len(want)])
	}

	obsolete, inRecord := frameOf(id, 0x1000, 0, entry), frameOf(JournalID{8}, 0x9000, 0x9000, nil)
	if got, err := journalOf(t, header, frame, obsolete, inRecord); err != nil || !reflect.DeepEqual(got, []JournalEntry{e}) {
		t.Errorf("read %v, %v", got, err)
	}
	header[5] = JournalVersion + 1
	binary.BigEndian.PutUint32(header, crc32.Checksum(header[4:], castagnoli))
	if _, err := journalOf(t, header, frame); !errors.Is(err, ErrJournalVersion) {
		t.Errorf("a later version: %v", err)
	}
}

func FuzzJournal(f *testing.F) {
	f.Add(append((&JournalEntry{}).AppendHeader(nil, 1), 6))
	f.Add([]byte{0x7f, 0xff, 1})
	f.Add(append((&JournalEntry{}).AppendHeader(append((&JournalEntry{}).AppendHeader(nil, 1), 6), 0), 0, 0))
	f.Add((&JournalEntry{}).AppendHeader(append((&JournalEntry{}).AppendHeader(nil, 1), 6), 0))
	f.Fuzz(func(t *testing.T, entries []byte) {
		id, header := JournalID{7}, make([]byte, JournalBlock)
		id.PutHeader(header, 0)
		got, err := journalOf(t, header, frameOf(id, 0, 0, entries))
		size := 0
		for _, e := range got {
			size += JournalEntryLen(e.Topic, len(e.Batches))
		}
		if _, corrupt := errors.AsType[*CorruptError](err); !corrupt && size != currentBytes(entries) {
			t.Errorf("read %d of %d bytes: %v", size, currentBytes(entries), err)
		}
	})
}

// currentBytes counts those of the valid entries that no later one without batches has ended.
func currentBytes(entries []byte) (sum int) {
	sizes := map[PartitionKey]int{}
	for r := (kbin.Reader{Src: entries}); len(r.Src) > 0; {
		key := PartitionKey{r.String(), r.Int32()}
		r.Span(32)
		if batches := r.Bytes(); len(batches) > 0 {
			sizes[key] += JournalEntryLen(key.Topic, len(batches))
		} else {
			delete(sizes, key)
		}
	}
	for _, size := range sizes {
		sum += size
	}
	return sum
}
