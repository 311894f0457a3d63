package storage

import (
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"ottla/internal/config"
	"ottla/internal/storage/logfile"
	"ottla/internal/xsync"
)

// Log is the log of one partition on this node. All methods may be called by
// several goroutines.
//
// Five locks, taken in this order:
//
//   - reshaping is held while existing segments are replaced, removed or
//     truncated, or the folder is renamed: by the swap of a compaction,
//     retention, truncations and deletion. It is held during whole sequences of
//     renames and directory syncs. Appends do not take it, because an append
//     changes only the last segment in the list (a roll).
//   - write is held while the log is changed: by appends, rolls, truncations and
//     deletions. It is held during writes to the file. It is not held during a
//     flush, except that of a finished segment. Compaction and retention hold it
//     while they change the list of segments, without I/O.
//   - flushing is held while bytes are made durable. Truncations also take it, so
//     that a file does not shrink during a flush.
//   - syncing is held while files are synced. A checkpoint of the journal and a
//     write-back take only this one. The kernel would report a failure to just one of two syncs.
//   - mu guards the fields in memory and is held for a few instructions. Readers
//     take only mu, so a slow write or flush does not block them.
//
// Fields are changed under write and mu together. So a holder of write may read
// them without mu.
type Log struct {
	env  *env
	dir  *dir
	tp   TopicPartition
	path string // path of the folder

	config atomic.Pointer[config.Topic]
	// floor is what SetFloor has set.
	floor atomic.Int64
	// keepFrom is what KeepFrom has set.
	keepFrom atomic.Int64
	// copying is true while the log has a Future.
	copying atomic.Bool
	// flushTimed is true while a timer runs for flush.ms.
	flushTimed atomic.Bool

	reshaping xsync.Mutex
	write     xsync.Mutex
	flushing  xsync.Mutex
	syncing   xsync.Mutex
	mu        sync.Mutex

	// segments is sorted by base and never empty. The slice is replaced, never
	// changed in place.
	segments []*segment
	// start ≤ hw ≤ end (P1). Records below start may still be on disk.
	start, end, hw int64
	// evictedTo is the local start in .ottla_tier, 0 without that file. It is at most hw.
	evictedTo int64
	// givenUp is the start offset after a crash while the whole log is being
	// removed, otherwise 0.
	givenUp int64
	// flushed is the offset below which everything is durable. Below synced it is
	// so without the journal.
	flushed, synced int64
	// markerEnd is the offset after the last marker of a transaction. A truncation leaves it.
	markerEnd int64
	entries   journalEntries
	// point is the recovery point. The last save has made the indexes below it durable.
	point int64
	// unsaved is the bytes that were appended after the last save, at savedMs.
	unsaved, savedMs int64
	// generation counts truncations. A flush that began before a truncation does
	// not cover the bytes written after it.
	generation uint64
	// emptied counts those that left no batch.
	emptied uint64
	// names counts the new names in the folder; namesSynced is its value at the
	// last sync of the folder. The first flush of a new folder also makes its own
	// name durable, and logfile.NewFileCache in it (partition.metadata).
	names, namesSynced uint64
	newFolder          bool
	newFiles           []string

	epochs    logfile.EpochCache
	producers logfile.Producers
	// truncations counts how often a truncation replaced producers.
	truncations int64
	counted     producerCount // its part of env.limit
	snapshots   *snapshots
	recent      recent
	// appendTime is the last assigned LogAppendTime. It never decreases.
	appendTime int64
	// flushedMs is the end time of the last flush, for flush.ms.
	flushedMs int64
	// touched is true if the log was appended to or truncated after the folder
	// was in the state of a clean close.
	touched bool

	// cleaned is the offset below which the log is compacted, logfile.NoOffset if it was
	// never compacted. cleaning is true during a pass. uncleanable is the reason
	// why the log is not compacted any more. configured is true if config is the
	// topic's own.
	cleaned     int64
	cleaning    bool
	uncleanable error
	configured  bool
	reach       cleanerReach
	removals    removals

	// unmade is true while nothing of the log is on disk, see create.go. With
	// halfMade, a failed attempt has left a part.
	unmade, halfMade bool
	// listed is true if Manager.list has the log. Guarded by the Manager's lock.
	listed bool
	// left is true for the subsets that have removed the log.
	left [numSubsets]bool

	// compacted is true if a recovery found traces of compaction.
	compacted bool
	// damage lists the ranges that cannot be served, by offset.
	damage []Damage
	// unreadable is an offset at which the disk gave the scrubber an error, or nil.
	// Reads still try it.
	unreadable *int64
	// ownFrom is the log end at open. This process wrote the batches above it.
	ownFrom int64

	notify   func(int64)
	notified int64 // the last offset passed to notify
	closed   error
	queued   bool // in the flusher's queue; guarded by its lock
	// inBackground has a bit for each list of the dir's background; guarded by its lock.
	inBackground uint8
}

// TP returns the topic, topic id and partition.
func (l *Log) TP() TopicPartition {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tp
}

// Path returns the folder of the partition.
func (l *Log) Path() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.path
}

// DirID returns the id of the log dir; zero outside a Manager.
func (l *Log) DirID() [16]byte { return l.dir.id }

// StartOffset returns the first offset that may be read, from disk or from the bucket.
func (l *Log) StartOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.start
}

// EndOffset returns the offset that the next record gets (LEO).
func (l *Log) EndOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.end
}

// FlushedOffset returns the offset below which everything is durable. With
// ottla.durability=fsync it counts for the high watermark.
func (l *Log) FlushedOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.flushed
}

// HighWatermark returns the last value set, or the value of the checkpoint at
// open. It limits retention and DeleteRecords.
func (l *Log) HighWatermark() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hw
}

// SetHighWatermark sets the offset up to which the log is committed. The value is
// limited to the range from the local start to the end (P1). The caller must not decrease it
// within one leader epoch (P10).
func (l *Log) SetHighWatermark(hw int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if hw = min(max(hw, l.localStart()), l.end); hw != l.hw {
		l.hw = hw
		l.join(changedLogs)
	}
	l.producers.Replicated(l.hw)
}

// LastStableOffset returns the offset below which every transaction is decided. It
// is at most hw and at least the log's start (P1, T10).
func (l *Log) LastStableOffset(hw int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return min(hw, max(l.producers.FirstUnstable(), l.start))
}

// Size returns the size of all segments in bytes, without indexes.
func (l *Log) Size() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	var size int64
	for _, s := range l.segments {
		size += s.size
	}
	return size
}

// Config returns the current config.
func (l *Log) Config() config.Topic { return *l.config.Load() }

// SchemaValidation is Config().Schemas without a copy of the rest.
func (l *Log) SchemaValidation() config.SchemaValidation { return l.config.Load().Schemas }

// Delay is Config().Delay without the copy.
func (l *Log) Delay() config.Delay { return l.config.Load().Delay }

// UpdateConfig replaces the config. It applies from the next append. Only a log
// whose config was set here, or at Create, is compacted.
func (l *Log) UpdateConfig(c config.Topic) {
	l.mu.Lock()
	journaled := l.journaled()
	l.setConfig(c)
	l.configured = true
	l.mu.Unlock()
	if journaled && !l.journaled() && l.dir.buffer != nil {
		l.drainActive() // its records now count before their flush
	}
}

func (l *Log) setConfig(c config.Topic) {
	l.config.Store(l.env.configs.Share(c))
	if c.Remote.Enable {
		l.dir.space.watched.Store(true)
	}
}

// EpochEnd returns the largest known leader epoch that is at most epoch, and its
// end offset (KIP-279). It returns NoEpoch and -1 if epoch is unknown and above
// all known epochs.
func (l *Log) EpochEnd(epoch int32) (found int32, end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.End(epoch, l.end)
}

// LatestEpoch returns the last leader epoch that was appended or assigned, NoEpoch
// if there is none.
func (l *Log) LatestEpoch() int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latestEpoch()
}

func (l *Log) latestEpoch() int32 {
	if e, ok := l.epochs.Latest(); ok {
		return e.Epoch
	}
	return logfile.NoEpoch
}

// EpochAt returns the leader epoch of an offset, NoEpoch if unknown.
func (l *Log) EpochAt(offset int64) int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.At(offset)
}

// AssignEpoch records that a leader epoch begins at start. A new leader calls it
// before it appends. Contradicting entries are removed.
func (l *Log) AssignEpoch(epoch int32, start int64) {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epochs.Assign(epoch, start)
	l.removals.below = min(l.removals.below, l.end) // an unclean election may end a copy
	l.touched = l.touched || l.epochs.Changed
}

// ProducerState is the state of a producer for DescribeProducers.
type ProducerState struct {
	ProducerID       int64
	Epoch            int16
	LastSequence     int32 // -1: no batch in this epoch
	LastTimestamp    int64 // ms
	CoordinatorEpoch int32 // -1: no transaction ended yet
	TxnFirstOffset   int64 // of the open transaction, -1: none
}

// ProducerCount returns the number of producers that Producers lists.
func (l *Log) ProducerCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.producers.ByID)
}

// Producers lists the idempotent producers with a state in the log, by id.
func (l *Log) Producers() []ProducerState {
	l.mu.Lock()
	list := l.producers.Sorted()
	l.mu.Unlock()
	states := make([]ProducerState, len(list))
	for i := range list {
		states[i] = describeProducer(&list[i])
	}
	return states
}

// ExpireProducers removes the producers that wrote nothing for
// producer.id.expiration.ms.
func (l *Log) ExpireProducers() {
	now := l.env.expiryMs()
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers.Expire(now, l.env.producerExpiryMs.Load())
	l.countProducers()
}

// NotifyFlushed sets the function that gets the flushed offset after each flush
// that advanced it. The flusher or the caller of Flush calls it without a lock of
// the log. The offsets ascend between truncations.
func (l *Log) NotifyFlushed(f func(offset int64)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.notify = f
}

// usable returns nil while the log may be changed. The caller holds write or mu.
func (l *Log) usable() error {
	if l.closed != nil {
		return l.closed
	}
	return l.dir.failed()
}

// durable tells whether records count only when they are flushed.
func (l *Log) durable() bool {
	return l.config.Load().Durable(l.env.durable) || config.Internal(l.tp.Topic).Flushed
}

// active returns the segment for appends.
func (l *Log) active() *segment { return l.segments[len(l.segments)-1] }

// floor returns the number of the last segment whose base is at or below offset,
// or 0 for an offset below all.
func floor(segments []*segment, offset int64) int {
	i := sort.Search(len(segments), func(i int) bool { return segments[i].base > offset })
	return max(0, i-1)
}

// outOfRange returns the error for an offset that is not in the log.
func (l *Log) outOfRange(offset int64) error {
	return fmt.Errorf("%w: %s-%d has no offset %d; it reaches from %d to %d", ErrOffsetOutOfRange, l.tp.Topic, l.tp.Partition, offset, l.start, l.end)
}

// replaceSegments publishes a new list of segments. The caller holds write and
// mu.
func (l *Log) replaceSegments(list []*segment) { l.segments = slices.Clip(list) }

func describeProducer(p *logfile.Producer) ProducerState {
	return ProducerState{p.ID, p.Epoch, p.LastSeq(), p.LastTimestamp, p.CoordinatorEpoch, p.TxnFirst}
}
