package health

import (
	"cmp"
	"time"
)

// Bucket is the state of tiering and backup, on one broker or in the cluster. The sizes are
// those of the leaders.
type Bucket struct {
	// Configured is false without ottla.bucket.url.
	Configured bool `json:"configured"`
	BucketUse
	// Backup is nil while backup is off.
	Backup *Backup `json:"backup,omitempty"`
	// Points is known to the leader of the catalog only.
	Points *Points `json:"points,omitempty"`
	// Topics has the tiered topics. Partitions has those that were asked for, by topic.
	Topics     map[string]BucketUse                  `json:"topics,omitempty"`
	Partitions map[string]map[int32]*BucketPartition `json:"partitions,omitempty"`
}

// BucketUse describes partitions that are tiered or backed up. Records may be in both places.
type BucketUse struct {
	LocalBytes  int64 `json:"local_bytes"`
	RemoteBytes int64 `json:"remote_bytes"`
	Extents     int64 `json:"extents"`
	// Closed segments wait for their upload, for at most LagSeconds so far.
	LagBytes    int64   `json:"upload_lag_bytes"`
	LagSegments int     `json:"upload_lag_segments"`
	LagSeconds  float64 `json:"upload_lag_seconds"`
	// Unknown counts the partitions whose leader has not reached the catalog yet. Only their
	// LocalBytes count.
	Unknown int `json:"unknown_partitions"`
}

// BucketPartition is one such partition.
type BucketPartition struct {
	BucketUse
	LocalStart int64 `json:"local_start_offset"`
	// RemoteEnd is the offset after the last one in the bucket; -1: not known.
	RemoteEnd int64 `json:"remote_end_offset"`
	// Error is why the last upload failed.
	Error string `json:"error,omitempty"`
}

// Backup is the state of the restore points.
type Backup struct {
	// AgeSeconds is the time since the newest point was last seen to equal the cluster. Unless
	// a point is Known, it is the time that the broker has waited for one.
	AgeSeconds float64 `json:"last_point_age_seconds"`
	Known      bool    `json:"last_point_known"`
	Overdue    bool    `json:"overdue"`
}

// Points is what the cluster's check of its bucket has found.
type Points struct {
	// Whole is the newest point that is known to restore. Its age is like Backup.AgeSeconds.
	Whole           string  `json:"whole_point"`
	WholeKnown      bool    `json:"whole_point_known"`
	WholeAgeSeconds float64 `json:"whole_point_age_seconds"`
	// CheckAgeSeconds is the time since the last check, if there was one.
	CheckAgeSeconds *float64 `json:"check_age_seconds,omitempty"`
	// Bytes is about the size of all records in the bucket, with those that only points need.
	Bytes int64 `json:"bytes"`
	// StalePartitions counts those of which the newest point has only an earlier state.
	StalePartitions int `json:"stale_partitions"`
	// Series has the newest runs of points, the newest first.
	Series []Series `json:"series,omitempty"`
	// SetAside names the first of the histories and points that are set aside.
	SetAside []string `json:"set_aside,omitempty"`
}

// Series is a run of restore points. If it was Checked, so many are Broken.
type Series struct {
	From    time.Time `json:"from"`
	To      time.Time `json:"to"`
	Points  int64     `json:"points"`
	Checked bool      `json:"checked"`
	Broken  int       `json:"broken_points"`
}

// BucketCommand is an operator's request to the leader of the catalog.
type BucketCommand struct {
	Action string   `json:"action"`
	Names  []string `json:"names,omitempty"`
	// DryRun only asks whether it would be refused.
	DryRun bool `json:"dry_run"`
}

// The actions of a BucketCommand.
const (
	Repair         = "repair"
	Adopt          = "adopt"
	DeletePoints   = "delete-points"
	DeleteSetAside = "delete-set-aside"
)

// StoredBytes is about the size of the records in the bucket.
func (b *Bucket) StoredBytes() int64 {
	if b.Points == nil {
		return b.RemoteBytes
	}
	return max(b.RemoteBytes, b.Points.Bytes)
}

// Plus returns the sum of two uses.
func (u BucketUse) Plus(v BucketUse) BucketUse {
	return BucketUse{
		u.LocalBytes + v.LocalBytes, u.RemoteBytes + v.RemoteBytes, u.Extents + v.Extents,
		u.LagBytes + v.LagBytes, u.LagSegments + v.LagSegments, max(u.LagSeconds, v.LagSeconds), u.Unknown + v.Unknown,
	}
}

// NewBucket returns the state without any partition.
func NewBucket() *Bucket {
	return &Bucket{Topics: map[string]BucketUse{}, Partitions: map[string]map[int32]*BucketPartition{}}
}

// SetPartition adds an entry to Partitions.
func (b *Bucket) SetPartition(topic string, partition int32, p *BucketPartition) {
	if b.Partitions[topic] == nil {
		b.Partitions[topic] = map[int32]*BucketPartition{}
	}
	b.Partitions[topic][partition] = p
}

// add adds the state of another broker.
func (b *Bucket) add(other *Bucket) {
	b.Configured, b.BucketUse = b.Configured || other.Configured, b.Plus(other.BucketUse)
	if o := other.Backup; b.Backup == nil || o != nil && o.Known && (!b.Backup.Known || o.AgeSeconds < b.Backup.AgeSeconds) {
		b.Backup = o
	}
	b.Points = cmp.Or(b.Points, other.Points)
	for topic, use := range other.Topics {
		b.Topics[topic] = b.Topics[topic].Plus(use)
	}
	for topic, partitions := range other.Partitions {
		for partition, p := range partitions {
			b.SetPartition(topic, partition, p)
		}
	}
}
