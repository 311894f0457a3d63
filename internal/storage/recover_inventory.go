package storage

import (
	"fmt"
	"path/filepath"
	"slices"

	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// This file compares the files of a log dir with its inventory, at the start.

// checkpointFile is a file of offsets that a start reads.
type checkpointFile struct {
	name   string
	onDisk *map[logfile.PartitionKey]int64
	// recorded returns the offset of a log in the inventory. It is nil if a node can do without the file.
	recorded func(*logfile.LogEntry) int64
}

func (d *dir) checkpointFiles() []checkpointFile {
	return []checkpointFile{
		{logfile.RecoveryPointsFile, &d.points, func(e *logfile.LogEntry) int64 { return e.End }},
		{logfile.StartOffsetsFile, &d.starts, func(e *logfile.LogEntry) int64 { return e.Start }},
		{logfile.CleanerOffsetsFile, &d.cleaned, func(e *logfile.LogEntry) int64 { return e.Cleaned }},
		{logfile.HighWatermarksFile, &d.highWatermarks, nil},
		{logfile.MovesFile, &d.moves, nil},
		{logfile.MissingFile, &d.missingOnDisk, nil},
	}
}

// restoreCheckpoint replaces a file that does not have the checksum in the inventory.
func (d *dir) restoreCheckpoint(c checkpointFile) error {
	var lines []logfile.OffsetLine
	what := "its checksum was wrong, so the node began it anew"
	if c.recorded != nil {
		what = "its checksum was wrong, so it was written again from the inventory"
		for _, key := range sortedKeys(d.inventory.Logs) {
			if e := d.inventory.Entry(key); e != nil && c.recorded(e) > 0 {
				lines = append(lines, logfile.OffsetLine{PartitionKey: key, Offset: c.recorded(e)})
			}
		}
	}
	d.env.repaired(filepath.Join(d.path, c.name), what)
	_, *c.onDisk = collectLines(slices.Values(lines))
	if err := d.replaceSummed(c.name, logfile.EncodeOffsets(lines), nil); !IsTransient(err) {
		return err
	}
	return nil // the next start finds it again
}

// takeTopicID compares the topic id of the folder with the inventory, and tells whether the folder has lost
// it. A file with another id may belong to the folder of another topic, so the log is not opened.
func (l *Log) takeTopicID(e *logfile.LogEntry) (lost bool, _ error) {
	switch {
	case e == nil || e.TopicID == [16]byte{} || e.TopicID == l.tp.TopicID:
		return false, nil
	case l.tp.TopicID != [16]byte{}:
		return false, &logfile.CorruptError{File: filepath.Join(l.path, logfile.PartitionMetadataFile), Segment: -1, Offset: -1, Reason: fmt.Sprintf(
			"it has the topic id %s, but the folder was made for %s. If this is the right folder, remove the file",
			logfile.FormatID(l.tp.TopicID), logfile.FormatID(e.TopicID))}
	case e.End == 0:
		return false, nil // the file was never known to be durable
	}
	l.tp.TopicID = e.TopicID
	return true, nil
}

// restoreTopicID must follow the verdict, which counts the loss of the id as evidence.
func (l *Log) restoreTopicID() error {
	name := filepath.Join(l.path, logfile.PartitionMetadataFile)
	l.env.repaired(name, "it had no topic id, so it was written again from the inventory")
	if err := vfs.WriteFileAtomic(l.env.fs, name, logfile.EncodePartitionMetadata(l.tp.TopicID), 0o644); !IsTransient(err) {
		return err
	}
	return nil // the next start finds it again
}

// findStart sets the log start. It needs the leader epochs of the file.
func (r *recovery) findStart() {
	l := r.log
	var wrong bool
	if r.start, wrong = r.expected.LogStart(r.folder, l.epochs.Entries); wrong {
		l.env.repaired(filepath.Join(l.dir.path, logfile.StartOffsetsFile), fmt.Sprintf(
			"it says that %s starts at offset %d, but the log's own files say %d, so the node keeps the records from there on", l.name(), r.expected.Start, r.start))
	}
}

// expectAborts notes the segments whose transaction index must be verified even if it is empty.
func (r *recovery) expectAborts() {
	if r.expected.Entry == nil {
		return
	}
	segments := r.log.segments
	for _, span := range r.expected.Entry.Aborts {
		for _, s := range segments[floor(segments, span.From):] {
			if s.base >= span.To {
				break
			}
			s.foreignTxns.expected = true
		}
	}
}

// checkEpochs replaces the leader epochs of the file if they contradict the inventory.
func (r *recovery) checkEpochs() {
	l, e := r.log, r.expected.Entry
	if e == nil || e.HasEpochs(l.epochs.Entries, r.start, r.point == afterCleanStop) {
		return
	}
	l.env.repaired(l.epochsPath(), "it did not have the log's leader epochs, so they were taken from the inventory")
	l.epochs.Entries, r.haveEpochs, r.wrongEpochs = slices.Clone(e.Epochs), true, true
}

// keepRecordedEpochs undoes what the scan has changed in the leader epochs that the inventory has. The
// batches do not show where an epoch began if its first offsets have no records.
func (r *recovery) keepRecordedEpochs() {
	l, e := r.log, r.expected.Entry
	if e == nil || len(e.Epochs) == 0 {
		return
	}
	scanned := l.epochs.Entries
	l.epochs.Entries = slices.Clone(e.Epochs)
	for _, x := range scanned {
		if x.Start >= e.End {
			l.epochs.AssignNewer(x.Epoch, x.Start)
		}
	}
}

// lacksNewest tells whether the time index of the last segment is short. last is its last entry up to an offset.
func (r *recovery) lacksNewest(s *segment, last logfile.TimeEntry, upTo int64) bool {
	e := r.expected.Entry
	return e != nil && e.Newest.Timestamp > last.Timestamp && s.base <= e.Newest.Offset && e.Newest.Offset <= upTo
}

// noteEpoch compares the leader epoch of a scanned batch with the inventory. Type order has rejected a higher one.
func (r *recovery) noteEpoch(b record.Batch) {
	if e := r.expected.Entry; e != nil && b.BaseOffset() < e.End && b.BaseOffset() >= e.Start && b.LeaderEpoch() > logfile.NoEpoch {
		recorded := logfile.EpochCache{Entries: e.Epochs}
		r.found.EarlierEpoch = r.found.EarlierEpoch || b.LeaderEpoch() < recorded.At(b.BaseOffset())
	}
}

// identifyLast identifies the last segment by its first batch, unless that is damaged.
func (r *recovery) identifyLast() logfile.SegmentID {
	l, s, e := r.log, r.log.active(), r.expected.Entry
	if s.size > 0 && s.firstCRC == 0 {
		_ = l.walk(s, 0, searchBuffers, func(scan *logfile.Scanner) error { // a read reports the damage
			if crc := scan.Header.CRC(); scan.Pos == 0 && (e != nil && e.Last.CRC == int64(crc) || scan.CheckCRC() == nil) {
				s.firstCRC = crc
			}
			return errStopWalk
		})
	}
	return logfile.SegmentID{Base: s.base, CRC: int64(s.firstCRC)}
}

// compareSegments leaves the closed segments to Log.survey, unless the inventory knows them as they are.
func (r *recovery) compareSegments() {
	l := r.log
	if !l.keepsDamage() {
		return
	}
	if r.rebuilt && r.point == afterCleanStop && len(l.damage) == 0 && !l.active().leftClean() {
		r.indexRebuilt(l.active())
	}
	same := r.expected.Entry != nil && r.expected.Entry.Segments == l.hashSegments()
	for _, s := range l.segments[:len(l.segments)-1] {
		s.unchecked = !same
		s.gapSeen.Store(same)
	}
	l.gapsUnknown = l.gapsUnknown && len(l.segments) > 1
	l.unsurveyed = !same && len(l.segments) > 1 || l.active().lostAborts()
}

// recheckDamage reads the first damage that the last run knew, so that a restart does not hide it. The
// inventory has the leader epochs from before the damage, so they count as those of this process do.
func (r *recovery) recheckDamage() {
	if l, e := r.log, r.expected.Entry; e != nil && e.Damaged > l.localStart() {
		l.ownFrom = e.Damaged - 1
		l.Recheck(l.ownFrom, 1)
	}
}

// indexRebuilt reports the indexes of a segment that had to be built again, if the inventory shows that
// they were durable.
func (r *recovery) indexRebuilt(s *segment) {
	l := r.log
	if i := slices.Index(l.segments, s); r.expected.Entry != nil && s.size > 0 && (i == len(l.segments)-1 || l.segments[i+1].base > r.start) {
		l.env.repaired(s.file.Path(), "its offset index or time index was missing or wrong, and was built again")
	}
}
