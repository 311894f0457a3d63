package storage

import (
	"cmp"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// replay is the journal that a crash has left, while the logs of its dir are loaded.
//
//  1. Find the batches that the segments lack, and make the folders of new logs (journal_folders.go).
//  2. Lower the recovery points to them.
//  3. The recovery of each log writes those that fit (recover_journal.go).
//  4. Sync the logs, and compare again.
//  5. Remove the journal if it has nothing more. Otherwise keep it (journal_kept.go).
//
// The journal does not change before step 5, so after another crash all steps run again.
type replay struct {
	batches, lacking batchesByPartition
	// points are the recovery points that step 2 has replaced.
	points map[logfile.PartitionKey]int64
	// foreign is true if another program or release may have changed the logs since the journal
	// was written. Then an entry may contradict its segment.
	foreign bool
	// keep is the reason to keep the journal, if there is one.
	keep string
}

type batchesByPartition = map[logfile.PartitionKey][]logfile.JournalBatch

// readJournal does step 1. It runs before anything in the dir is changed.
func (d *dir) readJournal() error {
	state, err := logfile.ReadJournalState(d.env.fs, d.path)
	if err != nil {
		return err
	}
	if state.Missing() {
		return logfile.ErrJournalMissing
	}
	d.keptJournals, d.recordsLost = state.Kept, state.Lost
	if state.Lost {
		d.env.log.Warn("a log dir may have lost records of its journal", "dir", d.path)
	}
	if !state.Exists {
		return cmp.Or(d.unmarkJournal(), d.removeMarker(logfile.JournalFile)) // a crash may leave an empty file
	}
	entries, err := logfile.ReadJournal(d.env.fs, d.journalPath())
	p := &replay{batches: logfile.JournalBatches(entries)}
	if corrupt, ok := errors.AsType[*logfile.CorruptError](err); ok {
		p.keep = corrupt.Reason
	} else if err != nil {
		return err
	}
	if p.lacking, err = d.lacking(p.batches); err != nil {
		return err
	}
	// No release leaves its journal at a clean stop.
	ignored := state.Clean || state.Lost || state.Needed && state.EarlierRelease || d.hasKafkaIndex(p.lacking)
	p.foreign = ignored || state.EarlierRelease
	d.replay = p
	if !state.Lost && (!ignored || len(p.lacking) == 0) {
		return nil
	}
	// The cluster has gone on without these records, so a leader may truncate them after the replay.
	p.keep = "the dir was used without the records of the journal"
	return d.markRecordsLost()
}

// lacking returns those of the batches that are not in their segments.
func (d *dir) lacking(batches batchesByPartition) (batchesByPartition, error) {
	lacking := batchesByPartition{}
	for _, key := range sortedKeys(batches) {
		list, err := logfile.Lacking(d.env.fs, d.partitionPath(key), batches[key])
		switch {
		case err != nil && isFatal(err):
			return nil, err
		case err != nil:
			lacking[key] = batches[key]
		case len(list) > 0:
			lacking[key] = list
		}
	}
	return lacking, nil
}

func sortedKeys[V any](m map[logfile.PartitionKey]V) []logfile.PartitionKey {
	return slices.SortedFunc(maps.Keys(m), logfile.PartitionKey.Compare)
}

// kafkaIndexBytes is the size to which Kafka by default extends the index of a last segment while it runs.
const kafkaIndexBytes = 10 << 20

// hasKafkaIndex tells whether Kafka has opened one of the partitions, and was killed.
func (d *dir) hasKafkaIndex(partitions batchesByPartition) bool {
	return slices.ContainsFunc(sortedKeys(partitions), func(key logfile.PartitionKey) bool {
		folder, last := d.lastSegment(key)
		return folder.Sizes[logfile.SegmentName(last, logfile.OffsetIndexSuffix)] == kafkaIndexBytes
	})
}

// lastSegment lists a folder. The base is logfile.NoOffset if it has no segment or cannot be
// read, which loadLog reports.
func (d *dir) lastSegment(key logfile.PartitionKey) (_ logfile.Folder, base int64) {
	folder, err := logfile.ListFolder(d.env.fs, d.partitionPath(key))
	if err != nil || len(folder.Bases) == 0 {
		return folder, logfile.NoOffset
	}
	return folder, slices.Max(folder.Bases)
}

// replayable returns the lacking batches whose segment may take them. A roll syncs its segment,
// so only the last one needs any, unless another program has begun the next. What compaction has
// removed must not return.
func (d *dir) replayable(key logfile.PartitionKey) []logfile.JournalBatch {
	folder, last := d.lastSegment(key)
	return slices.DeleteFunc(slices.Clone(d.replay.lacking[key]), func(b logfile.JournalBatch) bool {
		return b.Segment != last && (!d.replay.foreign || b.Segment < d.cleaned[key] || !slices.Contains(folder.Bases, b.Segment))
	})
}

// beginReplay does step 2. The lower points are durable first, because indexes and snapshots
// above them do not know the replayed batches.
func (d *dir) beginReplay() error {
	p := d.replay
	if p == nil {
		return nil
	}
	p.points = d.points
	points := maps.Clone(d.points)
	for _, key := range sortedKeys(p.lacking) {
		list := d.replayable(key)
		if p.lacking[key] = list; len(list) == 0 {
			continue
		}
		d.clean = false
		if list[0].BaseOffset() < points[key] {
			points[key] = list[0].BaseOffset()
		}
	}
	if maps.Equal(points, d.points) {
		return nil
	}
	var lines []logfile.OffsetLine
	for _, key := range sortedKeys(points) {
		lines = append(lines, logfile.OffsetLine{PartitionKey: key, Offset: points[key]})
	}
	d.points, d.pointsHash = points, 0
	return vfs.WriteFileAtomic(d.env.fs, filepath.Join(d.path, logfile.RecoveryPointsFile), logfile.EncodeOffsets(lines), 0o644)
}

// finishReplay does steps 4 and 5.
func (d *dir) finishReplay() error {
	p := d.replay
	if p == nil {
		return nil
	}
	d.replay = nil
	logs, damaged := map[logfile.PartitionKey]*Log{}, false
	for _, l := range d.manager.list(d) {
		logs[l.key()] = l
		damaged = damaged || slices.ContainsFunc(l.damage, func(x Damage) bool { return x.To > d.points[l.key()] })
		if p.batches[l.key()] != nil {
			d.flusher.add(l)
		}
	}
	d.flusher.round()
	if err := d.failed(); err != nil {
		return err
	}
	left, err := d.lacking(p.batches)
	if err != nil {
		return err
	}
	if partitions, records := p.replayed(left); partitions > 0 {
		d.env.log.Info("replayed the journal", "dir", d.path, "partitions", partitions, "records", records)
	}
	incomplete := p.incomplete(logs, left)
	switch {
	case len(incomplete) > 0:
		p.keep = "it has records of partitions that are missing, damaged, or were changed by another program"
	case damaged:
		p.keep = "flushed records are damaged or missing, and a damaged part of the journal may have them"
	case p.keep == "":
		return d.removeJournal()
	}
	return d.keepJournal(p.keep, incomplete)
}

// replayed counts what was lacking and is not left.
func (p *replay) replayed(left batchesByPartition) (partitions, records int) {
	for key, lacking := range p.lacking {
		still := map[int64]bool{}
		for _, b := range left[key] {
			still[b.BaseOffset()] = true
		}
		before := records
		for _, b := range lacking {
			if !still[b.BaseOffset()] {
				records += int(b.Count())
			}
		}
		if records > before {
			partitions++
		}
	}
	return partitions, records
}

// incomplete names the partitions of which the journal may have the only copy of a record.
func (p *replay) incomplete(logs map[logfile.PartitionKey]*Log, left batchesByPartition) (names []string) {
	for _, key := range sortedKeys(p.batches) {
		l := logs[key]
		// Otherwise the segment was synced, and then retention or compaction has removed the batch.
		needed := func(b logfile.JournalBatch) bool {
			return p.foreign || b.Segment >= l.active().base || len(l.damage) > 0
		}
		if l == nil || slices.ContainsFunc(left[key], needed) {
			names = append(names, logfile.PartitionDirName(key.Topic, key.Partition))
		}
	}
	return names
}
