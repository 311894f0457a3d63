package inspect

import (
	"maps"
	"path/filepath"
	"slices"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// journal reports a journal that is missing, was kept, or has the only copy of some records. If only is
// not nil, just the records of that partition count.
func (v *verifier) journal(dir string, only *logfile.PartitionKey) {
	state, err := logfile.ReadJournalState(v.FS, dir)
	v.failed(err)
	for _, name := range state.Kept {
		v.reportFile(name, "P12", -1, "a start has kept this journal, because partitions may lack its records. "+
			"Print them with `ottla storage dump --print-data-log`, then move the file out of the log dir")
	}
	name := filepath.Join(dir, logfile.JournalFile)
	if state.Missing() {
		v.reportFile(name, "P12", -1, "%v", logfile.ErrJournalMissing)
		return
	}
	entries, err := logfile.ReadJournal(v.FS, name)
	if v.unreadable(name, vfs.IgnoreNotExist(err)) {
		return
	}
	v.clean, v.journaled = state.Clean, logfile.JournalBatches(entries)
	maps.DeleteFunc(v.journaled, func(key logfile.PartitionKey, _ []logfile.JournalBatch) bool { return only != nil && key != *only })
	if n := v.lackingPartitions(dir, state.Clean || state.EarlierRelease); n > 0 {
		v.reportFile(name, "P12", -1, "it has records that the segments of %d partitions lack; start and stop Ottla before Kafka or an older release opens the dir", n)
	}
}

// lackingPartitions counts the partitions that lack a batch of the journal. A roll syncs its
// segment, so earlier segments count only if another program may have begun the last one.
func (v *verifier) lackingPartitions(dir string, foreign bool) (n int) {
	for key, batches := range v.journaled {
		path := filepath.Join(dir, logfile.PartitionDirName(key.Topic, key.Partition))
		lacking, err := logfile.Lacking(v.FS, path, batches)
		if v.failed(err) || len(lacking) == 0 {
			continue
		}
		folder, err := logfile.ListFolder(v.FS, path)
		v.failed(vfs.IgnoreNotExist(err))
		if foreign || len(folder.Bases) == 0 || slices.Max(folder.Bases) <= lacking[len(lacking)-1].Segment {
			n++
		}
	}
	return n
}

// journal shows the entries that are not obsolete. Positions are those in the segments.
func (d *dumper) journal() error {
	entries, unreadable := logfile.SalvageJournal(d.FS, d.name)
	for _, e := range entries {
		if err := d.journalEntry(e); err != nil {
			return err
		}
	}
	return unreadable
}

func (d *dumper) journalEntry(e logfile.JournalEntry) (err error) {
	d.emit("entry", -1, []DumpField{{"topic", e.Topic}, {"partition", e.Partition}, {"topic_id", logfile.FormatID(e.TopicID)}, {"segment", e.Segment}})
	for err == nil && d.stopped == nil && len(e.Batches) > 0 {
		var b record.Batch
		if b, e.Batches, err = record.Next(e.Batches); err != nil {
			return d.corrupt(-1, 0, err.Error())
		}
		d.emit("batch", e.Pos, batchFields(b, int64(len(b)), b.CheckCRC() == nil))
		if d.Records {
			err = d.recordsOf(e.Topic, b)
		}
		e.Pos += int64(len(b))
	}
	return err
}
