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
		if err := v.reportJournal(name, message); err != nil {
			return err
		}
	}
	name := filepath.Join(dir, logfile.JournalFile)
	if state.Missing() {
		return v.reportJournal(name, logfile.ErrJournalMissing.Error())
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
	return v.reportJournal(name, fmt.Sprintf(
		"it has records that the segments of %d partitions lack; start and stop Ottla before Kafka or an older release opens the dir", n))
}

// flushed reports the logs whose last flushed records are neither in their segments nor in the journal.
func (v *verifier) flushed(dir string, logs map[logfile.PartitionKey]extent) error {
	if v.clean {
		return nil
	}
	// Like a recovery, this ignores files that a crash has torn.
	points, _ := logfile.ReadOffsets(v.FS, filepath.Join(dir, logfile.RecoveryPointsFile))
	read := func(name string) map[logfile.PartitionKey]int64 {
		if offsets, err := logfile.ReadOffsets(v.FS, filepath.Join(dir, name)); err == nil && offsets[logfile.PointsKey] == logfile.HashPoints(points) {
			return offsets
		}
		return nil
	}
	durable, recent := read(logfile.FlushedFile), read(logfile.RecentFlushedFile)
	for key, log := range logs {
		if batches := v.journaled[key]; len(batches) > 0 {
			log.end = max(log.end, batches[len(batches)-1].LastOffset()+1)
		}
		if flushed := max(durable[key], recent[key]); log.end < flushed {
			message := fmt.Sprintf("the offsets from %d to %d were flushed, but neither the segments nor the journal have them", log.end, flushed-1)
			if err := v.reportJournal(filepath.Join(dir, logfile.PartitionDirName(key.Topic, key.Partition)), message); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *verifier) reportJournal(name, message string) error {
	return v.report(Problem{File: name, Invariant: "P12", Segment: -1, Offset: -1, Pos: -1, Message: message})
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
