package inspect

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// journal reports records that a power loss has left only in the journal. Beside the marker of
// a clean stop the journal is outdated.
func (v *verifier) journal(dir string) error {
	if v.clean {
		return nil
	}
	name := filepath.Join(dir, logfile.JournalFile)
	entries, err := logfile.ReadJournal(v.FS, name)
	if vfs.IgnoreNotExist(err) != nil {
		return v.unreadable(name, err)
	}
	lacking := map[logfile.PartitionKey]bool{}
	for _, e := range entries {
		if lacking[e.PartitionKey] {
			continue
		}
		if lacks, err := v.segmentLacks(dir, e); err != nil {
			return err
		} else if lacks {
			lacking[e.PartitionKey] = true
		}
	}
	if len(lacking) == 0 {
		return nil
	}
	return v.report(Problem{File: name, Invariant: "P12", Segment: -1, Offset: -1, Pos: -1, Message: fmt.Sprintf(
		"it has records that the segments of %d partitions lack; start and stop Ottla before Kafka or an older release opens the dir", len(lacking))})
}

// segmentLacks tells whether an entry belongs to the last segment of its log, and is not in it.
func (v *verifier) segmentLacks(dir string, e logfile.JournalEntry) (bool, error) {
	path := filepath.Join(dir, logfile.PartitionDirName(e.Topic, e.Partition))
	f, err := v.FS.OpenFile(filepath.Join(path, logfile.SegmentName(e.Segment, logfile.LogSuffix)), os.O_RDONLY, 0)
	if err != nil {
		return false, vfs.IgnoreNotExist(err)
	}
	defer func() { _ = f.Close() }() // it was only read
	found := make([]byte, len(e.Batches))
	n, err := f.ReadAt(found, e.Pos)
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	if bytes.Equal(found[:n], e.Batches) {
		return false, nil
	}
	folder, err := logfile.ListFolder(v.FS, path)
	return len(folder.Bases) > 0 && folder.Bases[len(folder.Bases)-1] == e.Segment, err
}

// journal shows the entries that are not obsolete. Positions are those in the segments.
func (d *dumper) journal() error {
	entries, err := logfile.ReadJournal(d.FS, d.name)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = d.journalEntry(entries[i])
	}
	if stopped, ok := errors.AsType[*emitError](err); ok {
		return stopped.err
	}
	return err
}

func (d *dumper) journalEntry(e logfile.JournalEntry) error {
	err := d.emit(DumpLine{"entry", -1, []DumpField{{"topic", e.Topic}, {"partition", e.Partition}, {"topic_id", logfile.FormatID(e.TopicID)}, {"segment", e.Segment}}})
	for err == nil && len(e.Batches) > 0 {
		var b record.Batch
		if b, e.Batches, err = record.Next(e.Batches); err != nil {
			return d.corrupt(-1, 0, err.Error())
		}
		if err = d.emit(batchLine(b, e.Pos, int64(len(b)), b.CheckCRC() == nil)); err == nil && d.Records {
			err = d.recordsOf(e.Topic, b)
		}
		e.Pos += int64(len(b))
	}
	return err
}
