package inspect

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// inventory reports the small files that contradict the inventory of a log dir.
func (v *verifier) inventory(dir string) error {
	if err := v.compareWithOtherDirs(dir); err != nil {
		return err
	}
	for _, name := range v.own.stored.Damaged {
		why := "it does not have the checksum that the inventory has for it"
		if slices.Contains(logfile.InventoryFiles[:], name) {
			why = "it is damaged, or older than the other copy of the inventory"
		}
		if err := v.reportFile(filepath.Join(dir, name), why); err != nil {
			return err
		}
	}
	_, err := logfile.ReadOffsets(v.FS, filepath.Join(dir, logfile.FlushedFile))
	return v.unreadable(filepath.Join(dir, logfile.FlushedFile), err)
}

func (v *verifier) compareWithOtherDirs(dir string) error {
	if !v.own.stored.Valid || len(v.others) == 0 {
		return nil
	}
	meta, _ := logfile.ReadMetaProperties(v.FS, dir) // identity reports the error
	for _, other := range v.others {
		if v.own.stored.Sequence < other.stored.Dirs[logfile.FormatID(meta.DirectoryID)] {
			return v.reportFile(dir, "it is an older copy, as the inventory of "+other.path+" shows")
		}
	}
	return nil
}

func (v *verifier) reportMissing(name string, offset int64, message string) error {
	return v.report(Problem{File: name, Invariant: "P12", Segment: -1, Offset: offset, Pos: -1, Message: message})
}

func offsetsMissing(from, to int64) string {
	return fmt.Sprintf("the offsets from %d to %d are missing", from, to-1)
}

func (v *verifier) reportFile(name, message string) error {
	return v.report(Problem{File: name, Invariant: "P17", Segment: -1, Offset: -1, Pos: -1, Message: message})
}

// recordedTopicID compares partition.metadata with the inventory.
func (p *partitionCheck) recordedTopicID() error {
	e, name := p.expected.Entry, filepath.Join(p.path, logfile.PartitionMetadataFile)
	if e == nil || e.End == 0 || e.TopicID == [16]byte{} {
		return nil
	}
	data, err := vfs.ReadFile(p.FS, name)
	if vfs.IgnoreNotExist(err) != nil {
		return err
	}
	if id, _ := logfile.DecodePartitionMetadata(data); id != e.TopicID {
		return p.reportFile(name, "it does not have the topic id "+logfile.FormatID(e.TopicID))
	}
	return nil
}

// compareRecorded compares the start, the gaps and the leader epochs of a log with the inventory. localStart
// is that of the evicted records, or 0.
func (p *partitionCheck) compareRecorded(localStart int64) error {
	e := p.expected.Entry
	start, first, found := max(e.Start, localStart), p.end, p.epochs.Entries
	if len(p.folder.Bases) > 0 {
		first = p.folder.Bases[0]
	}
	missing := []logfile.Span{{From: start, To: first}}
	if e.GapsKnown || !p.compacted {
		missing = slices.Concat(missing, p.gaps)
	}
	for _, gap := range missing {
		if from := max(gap.From, start); !logfile.Covers(e.Gaps, from, gap.To) {
			if err := p.reportMissing(p.path, from, offsetsMissing(from, gap.To)); err != nil {
				return err
			}
		}
	}
	if !e.HasEpochs(found, start, p.clean) {
		return p.reportFile(filepath.Join(p.path, logfile.LeaderEpochsFile), "it does not have the leader epochs that the inventory has")
	}
	return nil
}

// belowRecoveryPoint tells whether the inventory shows that a segment was complete and in use before a crash.
func (p *partitionCheck) belowRecoveryPoint(base int64) bool {
	e, next := p.expected.Entry, slices.Index(p.folder.Bases, base)+1
	for name := range p.folder.Sizes {
		if strings.HasSuffix(name, logfile.SwapSuffix) {
			return false // the start has yet to finish a compaction
		}
	}
	return e != nil && next < len(p.folder.Bases) && e.Start < p.folder.Bases[next] && p.folder.Bases[next] < e.End && !p.evicted()
}

func (p *partitionCheck) evicted() bool {
	_, ok := p.folder.Sizes[logfile.TierFile]
	return ok
}

// afterCompaction tells whether a segment of a compacted log is as it was written, and has the state of
// its producers in a snapshot.
func (c *segmentCheck) afterCompaction() bool {
	return c.partitionCheck.clean && c.expected.Entry != nil && c.base >= c.expected.Entry.Cleaned && slices.Contains(c.folder.Snapshots, c.base)
}

// removals verifies .ottla_removals, if it exists.
func (v *verifier) removals(folder string) error {
	name := filepath.Join(folder, logfile.RemovalsFile)
	data, err := vfs.ReadFile(v.FS, name)
	if err != nil {
		return vfs.IgnoreNotExist(err)
	}
	if err := logfile.CheckText(data); err != nil {
		return v.reportFile(name, err.Error())
	}
	return nil
}

// dumpInventory returns the lines of a copy of the inventory.
func dumpInventory(data []byte, add func(kind string, fields ...DumpField)) error {
	v, size := logfile.DecodeInventory(data)
	add("inventory", DumpField{"id", fmt.Sprintf("%016x", v.ID)}, DumpField{"sequence", v.Sequence})
	for _, key := range slices.SortedFunc(maps.Keys(v.Logs), logfile.PartitionKey.Compare) {
		if e := v.Entry(key); e != nil {
			add("log", DumpField{"topic", key.Topic}, DumpField{"partition", key.Partition}, DumpField{"topic_id", logfile.FormatID(e.TopicID)},
				DumpField{"logStartOffset", e.Start}, DumpField{"recoveryPoint", e.End}, DumpField{"cleanedOffset", e.Cleaned})
		}
	}
	if size < int64(len(data)) {
		return fmt.Errorf("the bytes from %d on are no valid frame", size)
	}
	return nil
}
