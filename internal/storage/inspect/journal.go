package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// journal reports a journal that is missing, was kept, or has the only copy of some records. If only is
// not nil, just the records of that partition count.
func (v *verifier) journal(dir string, only *logfile.PartitionKey) error {
	state, err := logfile.ReadJournalState(v.FS, dir)
	if err != nil {
		return err
	}
	for _, name := range state.Kept {
		const message = "a start has kept this journal, because partitions may lack its records. " +
			"Print them with `ottla storage dump --print-data-log`, then move the file out of the log dir"
		if err := v.reportMissing(name, -1, message); err != nil {
			return err
		}
	}
	name := filepath.Join(dir, logfile.JournalFile)
	if state.Missing() {
		return v.reportMissing(name, -1, logfile.ErrJournalMissing.Error())
	}
	entries, err := logfile.ReadJournal(v.FS, name)
	if vfs.IgnoreNotExist(err) != nil {
		return v.unreadable(name, err)
	}
	v.clean, v.journaled = state.Clean, logfile.JournalBatches(entries)
	maps.DeleteFunc(v.journaled, func(key logfile.PartitionKey, _ []logfile.JournalBatch) bool { return only != nil && key != *only })
	n, err := v.lackingPartitions(dir, state.Clean || state.EarlierRelease)
	if err != nil || n == 0 {
		return err
	}
	return v.reportMissing(name, -1, fmt.Sprintf(
		"it has records that the segments of %d partitions lack; start and stop Ottla before Kafka or an older release opens the dir", n))
}

// lackingPartitions counts the partitions that lack a batch of the journal. A roll syncs its
// segment, so earlier segments count only if another program may have begun the last one.
func (v *verifier) lackingPartitions(dir string, foreign bool) (n int, _ error) {
	for key, batches := range v.journaled {
		path := filepath.Join(dir, logfile.PartitionDirName(key.Topic, key.Partition))
		lacking, err := logfile.Lacking(v.FS, path, batches)
		if err != nil {
			return 0, err
		}
		if len(lacking) == 0 {
			continue
		}
		folder, err := logfile.ListFolder(v.FS, path)
		if vfs.IgnoreNotExist(err) != nil {
			return 0, err
		}
		if foreign || len(folder.Bases) == 0 || slices.Max(folder.Bases) <= lacking[len(lacking)-1].Segment {
			n++
		}
	}
	return n, nil
}

// journal shows the entries that are not obsolete. Positions are those in the segments.
func (d *dumper) journal() (err error) {
	entries, unreadable := logfile.SalvageJournal(d.FS, d.name)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = d.journalEntry(entries[i])
	}
	if stopped, ok := errors.AsType[*emitError](err); ok {
		return stopped.err
	}
	return cmp.Or(err, unreadable)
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
