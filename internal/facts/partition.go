package facts

import "time"

// Partition is what a leader knows about the future of its log.
type Partition struct {
	Partition int32 `json:"partition"`
	// Start, Stable and End are the log start offset, the last stable offset and the high watermark.
	Start  int64 `json:"start"`
	Stable int64 `json:"stable"`
	End    int64 `json:"end"`
	// Bytes is the size on the leader's disk.
	Bytes int64 `json:"bytes"`
	// ByteRate and RecordRate are what clients write per second, over about the last minute.
	ByteRate   float64 `json:"byte_rate"`
	RecordRate float64 `json:"record_rate"`

	// Oldest is the timestamp of the first batch on disk, if there is one.
	Oldest time.Time `json:"oldest,omitzero"`
	// Open is the segment that takes new records. Compaction never touches it, and retention deletes it
	// only when its newest record has expired.
	Open OpenSegment `json:"open"`
	// Retention is nil if the leader deletes nothing by its segments: cleanup.policy lacks delete, or the oldest
	// records are only in the bucket.
	Retention *Retention `json:"retention,omitempty"`
	// Compaction is nil unless cleanup.policy has compact.
	Compaction *Compaction `json:"compaction,omitempty"`
}

// OpenSegment is the active segment of a log.
type OpenSegment struct {
	Base  int64 `json:"base"`
	Bytes int64 `json:"bytes"`
	// The segment closes at MaxBytes, or with the first write after Closes. Closes is zero while the segment is empty.
	MaxBytes int64     `json:"max_bytes"`
	Closes   time.Time `json:"closes,omitzero"`
}

// Retention says when the records of a partition will be deleted.
type Retention struct {
	// Ms and Bytes are retention.ms and retention.bytes; -1 is no limit.
	Ms    int64 `json:"ms"`
	Bytes int64 `json:"bytes"`
	// Deletions begins with the next one. A long log has an entry for only some of its segments, so the
	// records of an entry may stay longer than it says, but never less long.
	Deletions []Deletion `json:"deletions,omitempty"`
}

// Deletion says when retention deletes the records from the offset From up to the next Deletion, or to the end of the log.
type Deletion struct {
	From int64 `json:"from"`
	// At is when retention.ms lets them go, or zero for never. For the open segment, each write moves it.
	At time.Time `json:"at,omitzero"`
	// AfterBytes is how many more bytes must be written until retention.bytes lets them go, or -1 for never.
	AfterBytes int64 `json:"after_bytes"`
}

// Compaction is the progress of a partition's compaction.
type Compaction struct {
	// CleanTo is the first offset that has not been compacted.
	CleanTo int64 `json:"clean_to"`
	// DirtyRatio is the uncompacted part of the closed segments. A pass needs more than MinDirtyRatio.
	DirtyRatio    float64 `json:"dirty_ratio"`
	MinDirtyRatio float64 `json:"min_dirty_ratio"`
	// Waits is empty if a pass is due or running, or if all records are compacted.
	Waits Wait `json:"waits,omitempty"`
}

// Wait is what keeps compaction from its next pass.
type Wait string

// The values of Wait.
const (
	// WaitsForSegment means that all uncompacted records are in the open segment.
	WaitsForSegment     Wait = "open_segment"
	WaitsForRatio       Wait = "dirty_ratio"
	WaitsForMinLag      Wait = "min_compaction_lag"
	WaitsForTransaction Wait = "open_transaction"
	// WaitsForOperator means that compaction is paused or has failed. The cluster's health says why.
	WaitsForOperator Wait = "operator"
)
