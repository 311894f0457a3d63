package storage

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"ottla/internal/storage/logfile"
)

// replay is the journal that a crash has left, while the logs of its dir are loaded.
//
//  1. Find the batches that the segments lack, and make the folders of new logs (journal_folders.go).
//  2. Lower the recovery points to them.
//  3. The recovery of each log writes those that fit (recover_journal.go).
//  4. Sync the logs, and compare again.
//  5. Remove the journal if it has nothing more. Otherwise keep it (journal_kept.go).
//
// The journal does not change before step 5, so after another crash all steps run again. Each step
// reads the batches of one partition at a time, so that the replay needs little memory.
type replay struct {
	journal *logfile.JournalIndex
	// lacking has the batches that the segments lack, by partition. beginReplay removes those that will
	// not be replayed.
	lacking map[logfile.PartitionKey][]batchRun
	// points are the recovery points from before beginReplay lowered them.
	points map[logfile.PartitionKey]int64
	// foreign is true if another program or release may have changed the logs since the journal
	// was written. Then an entry may contradict its segment.
	foreign bool
	// keep is the reason to keep the journal, if there is one.
	keep string
}

// batchRun is a range of a partition's batches in the journal, all of one segment.
type batchRun struct {
	from, to            int // indexes in the result of JournalIndex.Batches
	segment, baseOffset int64
}

// runsOf returns the runs of some, which is a subsequence of all.
func runsOf(some, all []logfile.JournalBatch) (runs []batchRun) {
	for i, b := range all {
		if len(some) == 0 || &some[0].Batch[0] != &b.Batch[0] {
			continue
		}
		some = some[1:]
		if last := len(runs) - 1; last >= 0 && runs[last].to == i && runs[last].segment == b.Segment {
			runs[last].to++
		} else {
			runs = append(runs, batchRun{from: i, to: i + 1, segment: b.Segment, baseOffset: b.BaseOffset()})
		}
	}
	return runs
}

// lackingOf picks the lacking batches from all batches of a partition.
func (p *replay) lackingOf(key logfile.PartitionKey, all []logfile.JournalBatch) (lacking []logfile.JournalBatch) {
	for _, run := range p.lacking[key] {
		lacking = append(lacking, all[run.from:run.to]...)
	}
	return lacking
}

// readJournal reads the journal that a crash has left, and finds the batches that the segments lack. It
// runs before anything in the dir is changed.
func (d *dir) readJournal() error {
	state, err := logfile.ReadJournalState(d.env.fs, d.path)
	if err != nil {
		return err
	}
	if state.Missing() {
		if err := d.giveUpJournal(state); err != nil {
			return err
		}
		state.Lost = true
	}
	d.keptJournals, d.recordsLost = state.Kept, state.Lost
	if state.Lost {
		d.env.log.Warn("a log dir may have lost records of its journal", "dir", d.path)
	}
	if !state.Exists {
		return cmp.Or(d.unmarkJournal(), d.removeMarker(logfile.JournalFile)) // a crash may leave an empty file
	}
	index, err := logfile.IndexJournal(d.env.fs, d.journalPath())
	p := &replay{journal: index, lacking: map[logfile.PartitionKey][]batchRun{}}
	if corrupt, ok := errors.AsType[*logfile.CorruptError](err); ok {
		p.keep = corrupt.Reason
	} else if err != nil {
		return err
	}
	for _, key := range index.Partitions() {
		all, lacking, err := d.compare(index, key)
		if err != nil {
			return err
		}
		if len(lacking) > 0 {
			p.lacking[key] = runsOf(lacking, all)
		}
	}
	// No release leaves its journal at a clean stop.
	ignored := state.Clean || state.Lost || state.Needed && state.EarlierRelease || d.hasKafkaIndex(sortedKeys(p.lacking))
	p.foreign = ignored || state.EarlierRelease
	d.replay = p
	if !state.Lost && (!ignored || len(p.lacking) == 0) {
		return nil
	}
	// The cluster has gone on without these records, so a leader may truncate them after the replay.
	p.keep = "the dir was used without the records of the journal"
	return d.markRecordsLost()
}

// compare returns the batches of a partition in the journal, and the ones that their segments lack.
func (d *dir) compare(journal *logfile.JournalIndex, key logfile.PartitionKey) (all, lacking []logfile.JournalBatch, err error) {
	if all, err = journal.Batches(key); err != nil {
		return nil, nil, err
	}
	lacking, err = logfile.Lacking(d.env.fs, d.partitionPath(key), all)
	if err != nil && !isFatal(err) {
		return all, all, nil
	}
	return all, lacking, err
}

func sortedKeys[V any](m map[logfile.PartitionKey]V) []logfile.PartitionKey {
	return slices.SortedFunc(maps.Keys(m), logfile.PartitionKey.Compare)
}

// kafkaIndexBytes is the size to which Kafka by default extends the index of a last segment while it runs.
const kafkaIndexBytes = 10 << 20

// hasKafkaIndex tells whether Kafka has opened one of the partitions, and was killed.
func (d *dir) hasKafkaIndex(partitions []logfile.PartitionKey) bool {
	return slices.ContainsFunc(partitions, func(key logfile.PartitionKey) bool {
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

// replayable returns the lacking batches whose segment may take them. A roll syncs its segment, so only
// the last segment can lack batches, unless another program has rolled the log. Even then a compacted
// segment takes none, because removed records must not return.
func (d *dir) replayable(key logfile.PartitionKey) []batchRun {
	folder, last := d.lastSegment(key)
	return slices.DeleteFunc(slices.Clone(d.replay.lacking[key]), func(run batchRun) bool {
		return run.segment != last && (!d.replay.foreign || run.segment < d.cleaned[key] || !slices.Contains(folder.Bases, run.segment))
	})
}

// beginReplay lowers the recovery points to the first batches that will be replayed. It makes them
// durable before any batch is written, because the indexes and snapshots above them do not know those
// batches.
func (d *dir) beginReplay() error {
	p := d.replay
	if p == nil {
		return nil
	}
	p.points = d.points
	points := maps.Clone(d.points)
	for _, key := range sortedKeys(p.lacking) {
		list := d.replayable(key)
		p.lacking[key] = list
		if len(list) == 0 {
			continue
		}
		if d.clean {
			if err := d.removeCleanStop(); err != nil {
				return err
			}
		}
		d.clean = false
		if list[0].baseOffset < points[key] {
			points[key] = list[0].baseOffset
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
	return d.replaceSummed(logfile.RecoveryPointsFile, logfile.EncodeOffsets(lines), nil)
}

// finishReplay syncs the replayed logs. It then removes the journal, or keeps it if it may have records
// that the logs still lack.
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
		if p.journal.Has(l.key()) || l.flushState.flushed < l.end { // keepJournal saves the flushed offsets of all logs
			d.flusher.add(l)
		}
	}
	d.flusher.round()
	if err := d.failed(); err != nil {
		return err
	}
	incomplete, err := d.checkReplay(p, logs)
	if err != nil {
		return err
	}
	switch {
	case len(incomplete) > 0:
		p.keep = "it has records of partitions that are missing, damaged, or were changed by another program"
	case damaged:
		p.keep = "flushed records are damaged or missing, and a damaged part of the journal may have them"
	case p.keep == "":
		return d.removeJournal()
	}
	return d.keepJournal(p.keep, incomplete, !p.foreign && d.replicated())
}

// checkReplay compares the journal with the segments again, and logs what was replayed. It names the
// partitions of which the journal may have the only copy of a record.
func (d *dir) checkReplay(p *replay, logs map[logfile.PartitionKey]*Log) (incomplete []string, _ error) {
	partitions, records := 0, 0
	for _, key := range p.journal.Partitions() {
		all, left, err := d.compare(p.journal, key)
		if err != nil {
			return nil, err
		}
		if n := countReplayed(p.lackingOf(key, all), left); n > 0 {
			partitions, records = partitions+1, records+n
		}
		l := logs[key]
		// A batch of an earlier segment is normally not needed: that segment was synced, so retention
		// or compaction has removed the batch.
		needed := func(b logfile.JournalBatch) bool {
			return p.foreign || b.Segment >= l.active().base || len(l.damage) > 0
		}
		if l == nil || slices.ContainsFunc(left, needed) {
			incomplete = append(incomplete, logfile.PartitionDirName(key.Topic, key.Partition))
		}
	}
	if partitions > 0 {
		d.env.log.Info("replayed the journal", "dir", d.path, "partitions", partitions, "records", records)
	}
	return incomplete, nil
}

// countReplayed counts the records that were lacking and are not left.
func countReplayed(lacking, left []logfile.JournalBatch) (records int) {
	still := map[int64]bool{}
	for _, b := range left {
		still[b.BaseOffset()] = true
	}
	for _, b := range lacking {
		if !still[b.BaseOffset()] {
			records += int(b.Count())
		}
	}
	return records
}
