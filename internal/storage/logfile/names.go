package logfile

import (
	"fmt"
	"strconv"
	"strings"
)

// The suffixes of a segment's files. Each name is the segment's base offset in
// 20 digits and one of these.
const (
	LogSuffix         = ".log"
	OffsetIndexSuffix = ".index"
	TimeIndexSuffix   = ".timeindex"
	TxnIndexSuffix    = ".txnindex"
	SnapshotSuffix    = ".snapshot" // producer state at that offset
	DeletedSuffix     = ".deleted"  // after one of the above: removed at open
	CleanedSuffix     = ".cleaned"  // unfinished compaction: removed at open
	NewSuffix         = ".new"      // a segment that follows one which is not synced yet: removed at open
	SwapSuffix        = ".swap"     // finished compaction: renamed at open
	CutSuffix         = ".cut"      // bytes that were removed from a log, see storage.Log.KeepEnd
	DoubtSuffix       = ".doubt"    // empty; while the log may lack its end, see storage.Verdict
)

// The other files of a partition.
const (
	LeaderEpochsFile      = "leader-epoch-checkpoint"
	PartitionMetadataFile = "partition.metadata"
	CompleteFile          = ".ottla_complete" // in a complete Future: topic and partition
	TierFile              = ".ottla_tier"     // while records are only in the bucket, see Evicted
	RestartFile           = ".ottla_restart"  // during TruncateFullyAndStartAt: the new start
	RemovalsFile          = ".ottla_removals" // how far compaction has removed tombstones and markers
)

// The files of a log dir.
const (
	MetaPropertiesFile = "meta.properties"
	LockFile           = ".lock"
	CleanShutdownFile  = ".kafka_cleanshutdown"
	RecoveryPointsFile = "recovery-point-offset-checkpoint"
	StartOffsetsFile   = "log-start-offset-checkpoint"
	HighWatermarksFile = "replication-offset-checkpoint"
	CleanerOffsetsFile = "cleaner-offset-checkpoint"
	FlushedFile        = ".ottla_flushed"        // flushed offset of each log, see dir.writeFlushed
	RecentFlushedFile  = ".ottla_flushed.recent" // the same, not durable
	JournalFile        = ".ottla_journal"        // the newest appends of all logs, see storage.journal
	JournalNeededFile  = "ottla_journal_needed"  // while the segments may lack records of the journal
	RecordsLostFile    = "ottla_records_lost"    // until the controller knows that records of a journal may be lost
	ExpiryFile         = "ottla_expiry"          // in the metadata dir; not hidden, so that `cp dir/*` copies it
	VotersFile         = ".ottla_voters"         // in the metadata dir; package raft owns it
	MissingFile        = ".ottla_missing"        // the logs whose folder is missing, until the controller knows
	MovesFile          = ".ottla_moves"          // the logs that will move into this dir
	ScrubFile          = ".ottla_scrub"          // 0.8.0 writes it, and expects its checksum in the inventory
	ReserveFile        = ".ottla_reserve"        // reserved space for a full disk; Kafka reads only folders
)

// The suffixes of partition folders that are not in use.
const (
	DeleteDirSuffix = "-delete" // topic-N.<32 hex digits>-delete: removed after a delay
	FutureDirSuffix = "-future" // a copy that will replace the partition's folder
	StrayDirSuffix  = "-stray"  // a replica that is not in the metadata
)

// MetadataTopic is the topic whose folder in the metadata log dir package raft owns.
const MetadataTopic = "__cluster_metadata"

// maxNameBytes is the limit of a file name on the usual file systems.
const maxNameBytes = 255

// offsetDigits is the width of the offset in a segment's file names, so that
// they sort by offset.
const offsetDigits = 20

// SegmentName returns the name of a file of the segment at offset.
func SegmentName(offset int64, suffix string) string {
	return fmt.Sprintf("%0*d%s", offsetDigits, offset, suffix)
}

// ParseSegmentName splits the name of a segment's file; ok is false when it
// does not begin with 20 digits.
func ParseSegmentName(name string) (offset int64, suffix string, ok bool) {
	if len(name) <= offsetDigits || name[offsetDigits] != '.' {
		return 0, "", false
	}
	for _, c := range []byte(name[:offsetDigits]) {
		if c < '0' || c > '9' {
			return 0, "", false
		}
	}
	offset, err := strconv.ParseInt(name[:offsetDigits], 10, 64)
	return offset, name[offsetDigits:], err == nil
}

// PartitionDirName returns the folder name of a partition.
func PartitionDirName(topic string, partition int32) string {
	return topic + "-" + strconv.Itoa(int(partition))
}

// ParsePartitionDir splits the name of a partition's folder.
func ParsePartitionDir(name string) (topic string, partition int32, ok bool) {
	dash := strings.LastIndexByte(name, '-')
	if dash <= 0 {
		return "", 0, false
	}
	n, err := strconv.ParseUint(name[dash+1:], 10, 31)
	if err != nil || name[dash+1:] != strconv.FormatUint(n, 10) {
		return "", 0, false
	}
	return name[:dash], int32(n), true
}

// IsPartitionDir tells whether a folder of a log dir belongs to a partition: in use, deleted, a stray,
// or a replica that is moved to another log dir.
func IsPartitionDir(name string) bool {
	if _, _, ok := ParsePartitionDir(name); ok {
		return true
	}
	for _, suffix := range []string{DeleteDirSuffix, StrayDirSuffix, FutureDirSuffix} {
		if strings.HasSuffix(name, suffix) && strings.Contains(name, ".") {
			return true
		}
	}
	return false
}

// RetiredDirName returns the name of a partition's folder after its use:
// topic-N.<unique>suffix, with the topic cut to the maximum name length.
func RetiredDirName(topic string, partition int32, unique [16]byte, suffix string) string {
	tail := fmt.Sprintf("-%d.%x%s", partition, unique, suffix)
	return topic[:min(len(topic), maxNameBytes-len(tail))] + tail
}
