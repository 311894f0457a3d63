package inspect

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/storage/logfile"
)

// inventory reports the small files that contradict the inventory of a log dir.
func (v *verifier) inventory(dir string) {
	meta, err := logfile.ReadMetaProperties(v.FS, dir)
	v.failed(ofFileSystem(err)) // identity reports damage
	newer := func(other logDir) bool {
		return v.own.stored.Sequence < other.stored.Dirs[logfile.FormatID(meta.DirectoryID)]
	}
	if i := slices.IndexFunc(v.others, newer); i >= 0 && v.own.stored.Valid {
		v.reportFile(dir, "P17", -1, "it is an older copy, as the inventory of %s shows", v.others[i].path)
	}
	for _, name := range v.own.stored.Damaged {
		why := "it does not have the checksum that the inventory has for it"
		if slices.Contains(logfile.InventoryFiles[:], name) {
			why = "it is damaged, or older than the other copy of the inventory"
		}
		v.reportFile(filepath.Join(dir, name), "P17", -1, "%s", why)
	}
	_, err = logfile.ReadOffsets(v.FS, filepath.Join(dir, logfile.FlushedFile))
	v.unreadable(filepath.Join(dir, logfile.FlushedFile), err)
}

func offsetsMissing(from, to int64) string {
	return fmt.Sprintf("the offsets from %d to %d are missing", from, to-1)
}

// compareRecorded compares the start, the gaps and the leader epochs of a log with the inventory. localStart
// is that of the evicted records, or 0.
func (p *partitionCheck) compareRecorded(localStart int64) {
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
			p.reportFile(p.path, "P12", from, "%s", offsetsMissing(from, gap.To))
		}
	}
	if !e.HasEpochs(found, start, p.clean) {
		p.reportFile(p.file(logfile.LeaderEpochsFile), "P17", -1, "it does not have the leader epochs that the inventory has")
	}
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
