package logfile

import (
	"path/filepath"
	"slices"
	"strings"

	"ottla/internal/vfs"
)

// Evidence is what one log dir has on file about its logs while the node is stopped. A start collects it
// from all log dirs before it opens a log, and so does `ottla storage verify`. Nothing changes it afterwards.
type Evidence struct {
	Inventory Inventory
	// Valid is false if another program may have changed the logs since Inventory was written. The
	// checkpoint files then say which logs exist.
	Valid bool
	// Clean is true after a clean stop whose recovery points are intact.
	Clean bool
	// These maps have the lines of the checkpoint files.
	Points, Starts, HighWatermarks, Cleaned, Flushed, Recent, Missing map[PartitionKey]int64
	// Folders has the partitions that have a folder.
	Folders map[PartitionKey]bool
	// Retired has the topic ids in the folders that the node has renamed to …-delete or …-stray. It
	// is empty after a clean stop, whose files list no such log.
	Retired map[PartitionKey][][16]byte
}

// AddFolder notes a folder of the log dir.
func (v *Evidence) AddFolder(fsys vfs.FS, path string) {
	if v.Folders == nil {
		v.Folders, v.Retired = map[PartitionKey]bool{}, map[PartitionKey][][16]byte{}
	}
	name := filepath.Base(path)
	if topic, partition, ok := ParsePartitionDir(name); ok {
		v.Folders[PartitionKey{topic, partition}] = true
		return
	}
	retired := strings.HasSuffix(name, DeleteDirSuffix) || strings.HasSuffix(name, StrayDirSuffix)
	if topic, partition, ok := ParsePartitionDir(strings.TrimSuffix(name, filepath.Ext(name))); ok && retired && !v.Clean {
		key := PartitionKey{topic, partition}
		id, _ := ReadPartitionMetadata(fsys, path) // without an id it may belong to any topic of that name
		v.Retired[key] = append(v.Retired[key], id)
	}
}

// SameTopic tells whether two ids may be those of one topic. The zero id is unknown, and so matches any.
func SameTopic(a, b [16]byte) bool { return a == b || a == [16]byte{} || b == [16]byte{} }

// entry returns the entry of a log in a valid inventory, or nil.
func (v *Evidence) entry(key PartitionKey) *LogEntry {
	if !v.Valid {
		return nil
	}
	return v.Inventory.Entry(key)
}

// knows tells whether the dir had the log. The checkpoint files count only without a valid inventory,
// because their lines outlive a deleted log.
func (v *Evidence) knows(key PartitionKey) bool {
	if v.Valid {
		return len(v.Inventory.Logs[key]) > 0
	}
	return max(v.Points[key], v.Flushed[key], v.Recent[key]) > 0
}

// topicID returns the id of the topic whose log the dir had, or zero.
func (v *Evidence) topicID(key PartitionKey) (id [16]byte) {
	if e := v.entry(key); e != nil {
		id = e.TopicID
	}
	return id
}

// lacks tells whether the folder of a log with flushed records is gone, although the node has not removed it.
// A log without records needs no folder.
func (v *Evidence) lacks(key PartitionKey) bool {
	if v.Folders[key] {
		return false
	}
	if _, earlier := v.Missing[key]; earlier {
		return true
	}
	if e := v.entry(key); !v.knows(key) || e != nil && max(e.End, v.Flushed[key], v.Recent[key]) == 0 {
		return false
	}
	// A crash may come between the deletion of a log and the next change of the files.
	return !slices.ContainsFunc(v.Retired[key], func(id [16]byte) bool { return SameTopic(id, v.topicID(key)) })
}

// Lacking returns the logs whose folder has left the dir, each with the id of its topic, or zero.
// Such a log is Absent unless another dir has the folder.
func (v *Evidence) Lacking() map[PartitionKey][16]byte {
	lacking := map[PartitionKey][16]byte{}
	check := func(key PartitionKey) {
		if !strings.HasPrefix(key.Topic, "/") && v.lacks(key) { // such a line is no partition; see PointsKey
			lacking[key] = v.topicID(key)
		}
	}
	for key := range v.Inventory.Logs {
		check(key)
	}
	for _, lines := range []map[PartitionKey]int64{v.Points, v.Flushed, v.Recent, v.Missing} {
		for key := range lines {
			check(key)
		}
	}
	return lacking
}

// Expected is what the folder of a log must contain.
type Expected struct {
	// Entry is nil unless a valid inventory knows the log.
	Entry *LogEntry
	// Outdated is the entry in an inventory that is not valid, or nil.
	Outdated *LogEntry
	// Clean is true if the log was closed at Point, and has not been opened since.
	Clean bool
	// Point is the recovery point.
	Point int64
	// Flushed is the highest offset up to which any file knows that the log was flushed.
	Flushed int64
	// Start is the line in the checkpoint file, or 0. LogStart says whether it counts.
	Start int64
	// HighWatermark may be outdated. Cleaned is NoOffset for a log that was never compacted.
	HighWatermark, Cleaned int64
}

// Expect returns what a folder in this dir must contain. id is the topic id in the folder, or zero. A
// folder that was moved by hand is compared with the evidence of the dir that it came from.
func (v *Evidence) Expect(key PartitionKey, id [16]byte, all []*Evidence) Expected {
	for _, other := range all {
		if !v.knows(key) && other.knows(key) && (other.Clean || other.lacks(key)) && SameTopic(id, other.topicID(key)) {
			v = other
		}
	}
	x := Expected{
		Entry: v.entry(key), Clean: v.Clean, Point: v.Points[key], Start: v.Starts[key], HighWatermark: v.HighWatermarks[key], Cleaned: NoOffset,
		Flushed: max(v.Points[key], v.Flushed[key], v.Recent[key]),
	}
	if cleaned, ok := v.Cleaned[key]; ok {
		x.Cleaned = cleaned
	}
	switch {
	case x.Entry != nil:
		x.Flushed = max(x.Flushed, x.Entry.End)
		_, closed := v.Points[key]
		x.Clean = x.Clean && closed && x.Point == x.Entry.End // otherwise the folder was away or broken during the last run
	case !v.Valid:
		if e := v.Inventory.Entry(key); e != nil && SameTopic(id, e.TopicID) {
			x.Outdated = e
		}
	case !x.Clean && x.Point == 0: // the node made the log just before a crash, so it began at offset 0
		x.Entry = &LogEntry{GapsKnown: true}
	}
	return x
}

// LogStart returns the log start. epochs are those in the folder. wrong is true if Start does not count.
//
// A start that is too high deletes records on all replicas, and Kafka's checkpoint file has no checksum.
// So without a valid inventory, Start needs a second witness: Kafka and Ottla move the first leader epoch
// together with the log start. Only a folder that is taken over after a crash must do without one.
func (x *Expected) LogStart(f Folder, epochs []EpochEntry) (start int64, wrong bool) {
	_, emptying := f.Sizes[RestartFile] // Start may then be above all records, on purpose
	switch {
	case x.Entry != nil && (!emptying || x.Start < x.Entry.Start):
		return x.Entry.Start, false
	case emptying:
		return x.Start, false
	}
	var confirmed int64
	if x.Outdated != nil {
		confirmed = x.Outdated.Start
	}
	if start = x.Start; len(f.Bases) > 0 {
		confirmed = max(confirmed, f.Bases[0])
	} else { // a tool may have dropped the empty segment, whose name was the start
		start = max(start, confirmed)
	}
	switch {
	case x.Clean && len(epochs) == 0, !x.Clean && x.Outdated == nil:
		return start, false
	case len(epochs) > 0: // a crash may come before the first ones are saved
		confirmed = max(confirmed, epochs[0].Start)
	}
	return min(start, confirmed), start > confirmed
}
