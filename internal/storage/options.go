package storage

import (
	"log/slog"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/iosched"
	"ottla/internal/metrics"
	"ottla/internal/record"
	"ottla/internal/storage/logfile"
	"ottla/internal/vfs"
)

// TopicPartition is a topic, its id and a partition.
type TopicPartition struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
}

// DefaultOpenFiles is a limit that leaves file descriptors for connections on usual
// systems.
const DefaultOpenFiles = 4096

// Options are the options of a Manager. Fields without a default must be set.
type Options struct {
	FS   vfs.FS
	Dirs []string
	Now  func() time.Time // wall clock for timestamps
	// DiskWork returns the counter of the disk with a dir, or nil if that has none. It may be nil.
	DiskWork func(dir string) vfs.WorkCounter
	// Expiry returns the time by which things may expire, in ms; 0 lets nothing expire. While
	// configsKnown is false, neither retention nor compaction runs. If Expiry is nil, Now is used.
	Expiry func() (nowMs int64, configsKnown bool)
	Log    *slog.Logger
	Codecs *record.Codecs
	// Seed is the seed for the ids of new dirs and deleted folders, and for the
	// jitter of segment.jitter.ms.
	Seed uint64

	// MetadataDir is metadata.log.dir. An eviction also marks its meta.properties.
	MetadataDir string
	// InventoryMark is what the metadata folder had when the node started.
	InventoryMark logfile.InventoryMark

	// NodeID and ClusterID are compared with meta.properties of each dir, and
	// written there if the dir is new.
	NodeID    int32
	ClusterID string

	Durability  config.Durability
	FlushMethod config.FlushMethod
	// JournalBytes is ottla.journal.bytes; 0: none. Under load the journal may grow to JournalMaxBytes.
	JournalBytes, JournalMaxBytes int64
	// BufferBytes is ottla.write.buffer.bytes, of all dirs together; 0: none.
	BufferBytes int64
	// OpenFilesMax is the number of segment files that stay open. Further files are open only while
	// they are being read, or have unsynced bytes. 0: DefaultOpenFiles.
	OpenFilesMax int
	// OpenFilesLimit is the number of open files above which appends and reads get
	// ErrStorage, which is retriable; 0: no limit.
	OpenFilesLimit int
	// LentFiles is logfile.FileCache.Lent, or nil.
	LentFiles *atomic.Int64
	// SegmentsMax is the number of segments for which there is memory; 0: no limit. See segmentLimit.
	SegmentsMax int64
	// QuotaDelay tells whether there are storage quotas, and for how long deleted files may then stay.
	// It must not wait. It may be nil.
	QuotaDelay func() (longest time.Duration, limited bool)

	// ReserveBytes is ottla.disk.reserve.bytes, at most a twentieth of the disk;
	// 0: none.
	ReserveBytes int64
	// DiskLimits are ottla.disk.operations.per.second and ottla.disk.bytes.per.second, for each disk.
	DiskLimits iosched.Limits
	// Polls lets goroutines wait in Go's poller (package bell).
	Polls bool
	// Copiers is the number of goroutines that may copy batches into one frame of a journal. 0 is like 1.
	Copiers int
	// ScrubInterval is ottla.scrub.interval.ms; 0: nothing is verified in the background.
	ScrubInterval time.Duration

	// Default is the config of a topic for which TopicConfig returns none.
	Default config.Topic
	// TopicConfig returns the config of a topic whose folder is found at open.
	// Several goroutines call it at once. nil: Default for all. Later changes are
	// set by Log.UpdateConfig.
	TopicConfig func(topic string) (config.Topic, bool)

	// Logs has the intervals and the recovery threads. An interval of 0 leaves
	// that work to the caller (see Manager.MoveRecoveryPoints, CheckRetention …).
	Logs config.Logs
	// HighWatermarkInterval is replica.high.watermark.checkpoint.interval.ms.
	HighWatermarkInterval time.Duration
	// Producers has producer.id.expiration.ms and its check interval.
	Producers config.Producers

	// Metrics counts the rounds of the flushers; nil: no counting.
	Metrics *metrics.Metrics
	// OnDirFailure is called once for each dir that goes offline, in a separate
	// goroutine and without a lock. From then on every call of its logs, including
	// reads, fails with ErrStorage. Close waits for OnDirFailure to return.
	OnDirFailure func(DirFailure)

	// Replicated tells whether other nodes have the committed records of all partitions of this one. The
	// open asks that if a journal is missing or damaged. It may be nil.
	Replicated func() bool
	// Untiered tells whether a topic is known not to be tiered. The open asks that if a log lacks its
	// first records. Several goroutines may call it at once. It may be nil.
	Untiered func(topic string) bool
	// OnRepair is told of each damaged file, and of what was done about it. It must not wait or call
	// the Manager. If it is nil, that is only logged.
	OnRepair func(file, what string)

	// manual starts no goroutine and does everything sequentially, for tests that crash at a certain
	// I/O.
	manual bool
	// scanBytes replaces logfile.ScanBytes, so that tests can use small buffers.
	scanBytes int
}

// DirFailure is a log dir that went offline.
type DirFailure struct {
	Path string
	ID   [16]byte
	Err  error
}

// LogOptions are the options of one log outside a Manager: the metadata log, whose owner flushes it,
// moves its recovery point and deletes its segments.
type LogOptions struct {
	FS     vfs.FS
	Path   string // the folder, created if it is missing
	TP     TopicPartition
	Config config.Topic
	Now    func() time.Time
	Log    *slog.Logger
	Codecs *record.Codecs
	Seed   uint64
	// Start is the log start offset stored by the owner, 0 for none. An empty log
	// begins there.
	Start int64
	// RecoveryPoint is the last result of MoveRecoveryPoint. Recovery begins there. 0 is always valid,
	// and is required after a truncation below the point.
	RecoveryPoint int64
}
