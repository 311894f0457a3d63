package health

import "time"

// DelayPartition is a partition of a delay topic, as its leader sees it.
type DelayPartition struct {
	// Pending may include replaced and cancelled records while DiskBytes is not 0.
	Pending int64      `json:"pending_records"`
	NextDue *time.Time `json:"next_due,omitempty"`
	// LateSeconds is the time since the next record was due.
	LateSeconds float64 `json:"late_seconds"`
	// DiskBytes is the size of the temporary files.
	DiskBytes int64 `json:"temporary_bytes"`
	// Loading means that the leader still reads the log. The figures are not known yet.
	Loading bool `json:"loading"`
	Paused  bool `json:"paused"`
	// Obstacle is why the last attempt failed. Blocked is set when that has lasted.
	Obstacle string `json:"obstacle,omitempty"`
	Blocked  bool   `json:"blocked"`
	// Invalid counts the records that cannot be delivered. InvalidReason is about the first.
	Invalid       int64  `json:"invalid_records"`
	InvalidReason string `json:"invalid_reason,omitempty"`
}

// State says in words what keeps records from being delivered.
func (d *DelayPartition) State() string {
	switch {
	case d.Obstacle != "":
		return d.Obstacle
	case d.Loading:
		return "reading the log"
	case d.Paused:
		return "paused"
	case d.Invalid > 0:
		return "delivering, except the invalid record at " + d.InvalidReason
	}
	return "delivering"
}

// WithDelay adds a partition to a map by topic, which may be nil.
func WithDelay(all map[string]map[int32]*DelayPartition, topic string, partition int32, d *DelayPartition) map[string]map[int32]*DelayPartition {
	if all == nil {
		all = map[string]map[int32]*DelayPartition{}
	}
	if all[topic] == nil {
		all[topic] = map[int32]*DelayPartition{}
	}
	all[topic][partition] = d
	return all
}
