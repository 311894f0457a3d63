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
// Its fields are grouped by the locks that guard them. Holding write does not keep the
// whole log still: the high watermark, the recovery point and flushState change under mu alone.
// The package comment has the order of all locks.
type Log struct {
	env *env
	dir *dir
	// tp never changes, except that AssignTopicID sets a missing TopicID under write and mu.
	tp TopicPartition
	// path is the folder of the partition. It never changes.
	path   string
	config atomic.Pointer[config.Topic]
	// floor is the offset down to which a mirror may truncate the log; see Floor.
	floor atomic.Int64
	// keepFrom is the offset from which retention keeps a mirrored log; see RetentionLimit.
	keepFrom atomic.Int64
	// scrubbed is logfile.LogEntry.Scrubbed.
	scrubbed atomic.Int64
	// copying is true while the log has a Future.
	copying atomic.Bool
	// flushTimed is true while a timer runs for flush.ms.
	flushTimed atomic.Bool

	// reshaping is held while existing segments are replaced, removed or truncated, or the folder is
	// renamed: by compaction, retention, eviction, truncation and deletion. It is held during whole
	// sequences of renames and directory syncs. Appends do not take it, because they change only the
	// last segment, or add one.
	reshaping xsync.Mutex
	// write is held while the content of the log changes: by appends, rolls, truncations and
	// deletions. It is held during writes to the files. The flusher does not take it, but a roll or a
	// truncation holds it during its own syncs. Compaction and retention hold it briefly to change the
	// list of segments.
	write xsync.Mutex
	// flushing keeps a truncation or a deletion from overlapping a call of Flush, or the copying of the
	// log's entry to the journal. A syncfs and dir.syncJournaled do not take it. They rely on
	// generation instead: settle ignores a sync that began before a truncation.
	flushing xsync.Mutex
	// syncing is held by syncFiles and by each write-back. The kernel reports a failed write only once for
	// each descriptor, so one of two concurrent syncs would wrongly succeed. A syncfs has a descriptor of
	// its own and does not take this lock. Nor does the sync with which a truncation ends.
	syncing xsync.Mutex
	// naming is held while an unnamed segment is renamed.
	naming xsync.Mutex
	// mu guards memory only, and is held briefly. Reads take no other lock of the log, so a slow
	// write or flush does not block them.
	mu sync.Mutex

	// The following fields change only while both write and mu are held. Either lock is enough to read them.

	// segments is sorted by base and never empty. The slice is replaced, never
	// changed in place.
	segments []*segment
	// start is the log start offset. Records below it may still be on disk.
	start int64
	// end is the offset that the next record gets.
	end int64
	// evictedTo is the local start in .ottla_tier, 0 without that file. It is at most hw.
	evictedTo int64
	// givenUp is 0, except while TruncateFullyAndStartAt removes the whole log. It is then an
	// offset above all records, which the checkpoint file gets in place of start.
	givenUp int64
	// markerEnd is the offset after the last marker of a transaction. A truncation does not lower it.
	markerEnd int64
	// cleaned is the offset below which the log is compacted, logfile.NoOffset if it never was.
	cleaned int64
	// generation grows with each truncation. Work that began in an earlier generation, such as
	// a flush, does not apply to the bytes that are in the log now.
	generation uint64
	// emptied counts the truncations that left no batch.
	emptied uint64
	// truncations counts how often a truncation has replaced the state of the producers.
	truncations int64
	// names grows whenever the folder gets or loses a file in a way that the next flush must make durable.
	names uint64
	// counted is the number of producer ids that the log has added to env.limit.
	counted producerCount
	// countedSegments is the number of segments that the log has added to env.segments.
	countedSegments int64
	// recent has the positions of the last batches.
	recent recent
	// snapshots lists the producer snapshots. The lists that it points to are guarded by write alone.
	snapshots *snapshots
	// epochs has the leader epochs. As an exception, saved.rename sets epochs.Changed without write.
	epochs logfile.EpochCache
	// producers has the state of the producers, with two exceptions to the rule for locks. Replicated
	// and FirstUnstable always need mu. NoteFirst and First always need write.
	producers logfile.Producers
	// closed is the error that calls get once the log is closed, and nil before.
	closed error
	// touched is true if the log may differ from the state in which a clean close left its folder.
	touched bool
	// unmade is true until the log has a folder; see create.go.
	unmade bool

	// The following fields are guarded by write alone.

	// halfMade is true if a failed attempt to make the folder may have left a part of it.
	halfMade bool
	// appendTime is the last assigned LogAppendTime. It never decreases.
	appendTime int64

	// The following fields are guarded by mu alone. A holder of write must take mu to read them.

	flushState flushState
	// unnamed is the active segment while its file lacks its final name, and otherwise nil; see roll_naming.go.
	unnamed *segment
	// hw is the high watermark: start ≤ hw ≤ end (P1).
	hw int64
	// point is the recovery point in memory. The indexes below it are durable.
	point int64
	// unsaved is the number of bytes that were appended since the recovery point last moved.
	unsaved int64
	// savedMs is the time at which the recovery point last moved.
	savedMs int64
	// withAborts is the cache of nextWithAborts, or nil. A closed segment gains no aborted transaction.
	withAborts []int
	// reach has the limits and the progress of compaction.
	reach cleanerReach
	// removals tells how far compaction has removed tombstones and markers.
	removals removals
	// damage lists the ranges that cannot be served, by offset.
	damage []Damage
	// doubts is nil unless the log is Short or Foreign.
	doubts *doubts
	// gaps are the offsets between segments that are no damage, sorted. The slice is never changed in place.
	gaps []logfile.Span
	// gapsUnknown is true until survey has found the gaps of a log that another program has written.
	gapsUnknown bool
	// unsurveyed is true until survey has checked the segments that need it.
	unsurveyed bool
	// unreadable is an offset at which the disk gave a read an error, or nil. Reads still try it.
	unreadable *int64
	// uncleanable is the error that excludes the log from compaction until the next start, or nil.
	uncleanable error
	// cleaning is true during a pass of the cleaner.
	cleaning bool
	// configured is true if config is the topic's own, and not the broker's default.
	configured bool
	// left is true for each subset that the log must join again after a change; see subset.
	left [numSubsets]bool

	// The following fields are set when the log is opened, and do not change afterwards.

	// compacted is true if the recovery found traces of compaction.
	compacted bool
	// ownFrom is the log end at open. This process wrote the batches above it.
	ownFrom int64

	// The following fields are guarded by the locks of other types.

	// entries is the place of the log's entries in the journal. It is guarded by journal.mu.
	entries journalEntries
	// listed is true if Manager.list returns the log. It is guarded by Manager.mu.
	listed bool
	// inFlusher is the log's place in the rounds of the flusher. It is guarded by flusher.mu.
	inFlusher flusherPlace
	// inBackground has a bit for each list of background that has the log. It is guarded by background.mu.
	inBackground uint8
}

// flushState tells how much of a log is durable. Every access needs Log.mu, because flushes change
// it without Log.write.
type flushState struct {
	// flushed is the offset below which all records are durable, in their segments or in the journal.
	flushed int64
	// synced is the offset below which all records are durable in their segments. It is at most flushed.
	synced int64
	// flushedMs is the time at which the last flush ended, for flush.ms.
	flushedMs int64
	// namesSynced is the value of Log.names that the last sync of the folder has made durable.
	namesSynced uint64
	// newFolder is true while the folder's own name may not be durable.
	newFolder bool
	// newFiles lists the small files of a new folder whose content is not durable yet (partition.metadata).
	newFiles []string
	// notify is the function that NotifyFlushed has set, or nil.
	notify func(int64)
	// notified is the last offset that reportFlushed has reported.
	notified int64
}

// TP returns the topic, topic id and partition.
func (l *Log) TP() TopicPartition {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tp
}

// Path returns the folder of the partition.
func (l *Log) Path() string { return l.path }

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
	return l.flushState.flushed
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
	wasDurable := l.durable()
	l.setConfig(c)
	l.configured = true
	l.mu.Unlock()
	if wasDurable && !l.durable() { // the log's records now count without a flush, so a kill must not lose them
		l.write.Lock()
		_ = l.nameActive() // an error takes the dir offline
		l.write.Unlock()
		l.drainActive()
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
	l.removals.below = min(l.removals.below, l.end) // an unclean election may choose a follower that was still catching up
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

// NotifyFlushed sets the function that gets the flushed offset after each flush that advanced it. The
// flusher or the caller of Flush calls it, and so does the dir's background goroutine. They hold no
// lock of this log, but may hold flushing of other logs, so f must not wait for a log's I/O. Calls
// may overlap, so a call may get a lower offset than the one before it.
func (l *Log) NotifyFlushed(f func(offset int64)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flushState.notify = f
}

// usable returns nil while the log may be changed. The caller holds write or mu.
func (l *Log) usable() error {
	if l.closed != nil {
		return l.closed
	}
	return l.dir.failed()
}

func (l *Log) currentGeneration() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.generation
}

// upper returns the upper limit of the offsets in segment number i, excluded. The caller holds write or mu.
func (l *Log) upper(i int) int64 {
	if i+1 < len(l.segments) {
		return l.segments[i+1].base
	}
	return l.end
}

// durable tells whether records count only when they are flushed.
func (l *Log) durable() bool {
	return l.config.Load().Durable(l.env.durable) || config.Internal(l.tp.Topic).Flushed
}

// active returns the segment for appends. The caller holds write or mu.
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
func (l *Log) replaceSegments(list []*segment) {
	l.segments, l.withAborts = slices.Clip(list), nil
	l.countSegments(len(list))
}

func describeProducer(p *logfile.Producer) ProducerState {
	return ProducerState{p.ID, p.Epoch, p.LastSeq(), p.LastTimestamp, p.CoordinatorEpoch, p.TxnFirst}
}
