package logfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"ottla/internal/record"
	"ottla/internal/vfs"
)

// ErrJournalMissing means that a log dir needs its journal and does not have it.
var ErrJournalMissing = fmt.Errorf("the journal is missing, and may have the only copy of acknowledged records. "+
	"Copy %s and the other hidden files from the original dir. If it is lost, rename %s to %s to start without these records",
	JournalFile, JournalNeededFile, RecordsLostFile)

// DamagedJournalFile is the last journal that could not be replayed in full, while other nodes had its records.
const DamagedJournalFile = JournalFile + ".damaged"

// JournalNeededKey has a line in .ottla_flushed if the release that wrote the file knows
// JournalNeededFile. Earlier releases drop the line. The key is not a valid topic name.
var JournalNeededKey = PartitionKey{Topic: "/journal-needed"}

// JournalState is what the files of a log dir tell about its journal.
type JournalState struct {
	// Exists is true if there is a journal that is not an empty file.
	Exists bool
	// Needed is true if JournalNeededFile exists.
	Needed bool
	// Lost is true if RecordsLostFile exists.
	Lost bool
	// Clean is true if CleanShutdownFile exists.
	Clean bool
	// HasFlushed is true if FlushedFile exists, which is written before JournalNeededFile.
	HasFlushed bool
	// EarlierRelease is true if the last release that ran does not know JournalNeededFile.
	EarlierRelease bool
	// Kept are the paths of the journals that recoveries have set aside.
	Kept []string
}

// Missing tells whether the dir has lost its journal. An earlier release may have
// replayed and removed it instead, and has then left JournalNeededFile behind.
func (s JournalState) Missing() bool { return s.Needed && !s.Exists && !s.Clean && !s.EarlierRelease }

// ReadJournalState looks at a log dir that no node uses.
func ReadJournalState(fsys vfs.FS, dir string) (s JournalState, _ error) {
	files, err := fsys.ReadDir(dir)
	if err != nil {
		return s, err
	}
	for _, f := range files {
		switch name := f.Name(); {
		case name == JournalFile:
			info, err := fsys.Stat(filepath.Join(dir, name))
			if err != nil {
				return s, err
			}
			s.Exists = info.Size() > 0
		case name == JournalNeededFile:
			s.Needed = true
		case name == RecordsLostFile:
			s.Lost = true
		case name == FlushedFile:
			s.HasFlushed = true
		case name == CleanShutdownFile:
			s.Clean = true
		case strings.HasPrefix(name, JournalFile) && strings.HasSuffix(name, CutSuffix):
			s.Kept = append(s.Kept, filepath.Join(dir, name))
		}
	}
	flushed, err := ReadOffsets(fsys, filepath.Join(dir, FlushedFile))
	if _, corrupt := errors.AsType[*CorruptError](err); corrupt {
		return s, nil
	}
	_, known := flushed[JournalNeededKey]
	s.EarlierRelease = len(flushed) > 0 && !known
	return s, err
}

// JournalBatch is one batch of a JournalEntry.
type JournalBatch struct {
	record.Batch
	TopicID      [16]byte
	Segment, Pos int64
}

// End returns the position after the batch in its segment.
func (b JournalBatch) End() int64 { return b.Pos + int64(len(b.Batch)) }

// JournalBatches returns the batches of each partition, the oldest first.
func JournalBatches(entries []JournalEntry) map[PartitionKey][]JournalBatch {
	batches := map[PartitionKey][]JournalBatch{}
	for _, e := range entries {
		if list := e.appendBatches(batches[e.PartitionKey]); len(list) > 0 {
			batches[e.PartitionKey] = list
		}
	}
	return batches
}

func (e JournalEntry) appendBatches(list []JournalBatch) []JournalBatch {
	pos := e.Pos
	for b, rest, err := record.Next(e.Batches); err == nil; b, rest, err = record.Next(rest) {
		list = append(list, JournalBatch{b, e.TopicID, e.Segment, pos})
		pos += int64(len(b))
	}
	return list
}

// Adjacent returns the first batch, and those that follow it in its segment without a gap. It ends
// after about a MiB, which the caller can read or write at once.
func Adjacent(batches []JournalBatch) []JournalBatch {
	n, first := 1, batches[0]
	for n < len(batches) && batches[n].Segment == first.Segment && batches[n].Pos == batches[n-1].End() && batches[n].Pos-first.Pos < 1<<20 {
		n++
	}
	return batches[:n]
}

// Lacking returns the batches of one partition that are not at their positions in its folder.
func Lacking(fsys vfs.FS, folder string, batches []JournalBatch) (lacking []JournalBatch, _ error) {
	for len(batches) > 0 {
		n, from := len(Adjacent(batches)), batches[0].Pos
		found, err := readRange(fsys, filepath.Join(folder, SegmentName(batches[0].Segment, LogSuffix)), from, batches[n-1].End())
		if err != nil {
			return nil, err
		}
		for _, b := range batches[:n] {
			if !bytes.HasPrefix(found[min(int(b.Pos-from), len(found)):], b.Batch) {
				lacking = append(lacking, b)
			}
		}
		batches = batches[n:]
	}
	return lacking, nil
}

// readRange returns fewer bytes if the file is shorter or missing.
func readRange(fsys vfs.FS, name string, from, to int64) ([]byte, error) {
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, vfs.IgnoreNotExist(err)
	}
	defer func() { _ = f.Close() }() // it was only read
	found := make([]byte, to-from)
	n, err := f.ReadAt(found, from)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return found[:n], err
}
