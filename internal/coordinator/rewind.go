package coordinator

import "ottla/internal/metadata"

// RewindTargets are the offsets to which the positions of groups must be set back. Each is the end
// of a log whose new leader may lack records. That leader gives the offsets after the end to new
// records, so a position beyond it would skip them. Nodes exchange RewindTargets as JSON.
type RewindTargets struct {
	// Topics has the targets by topic name and partition.
	Topics map[string]map[int32]RewindTarget
	// UntilMs is the time at which the leader takes records again at the latest.
	UntilMs int64
}

// RewindTarget is the end of a log at the beginning of a leader epoch.
type RewindTarget struct {
	TopicID     metadata.UUID
	LeaderEpoch int32
	End         int64
}

// Of returns the target of a partition. It ignores the target of a leader that was replaced, because
// the next leader may have the records. t may be nil.
func (r *RewindTargets) Of(t *metadata.Topic, partition int32) (RewindTarget, bool) {
	if t == nil {
		return RewindTarget{}, false
	}
	target, ok := r.Topics[t.Name][partition]
	p := t.Partition(partition)
	return target, ok && target.TopicID == t.ID && p != nil && p.LeaderEpoch <= target.LeaderEpoch
}

// Rewound is a position that was set back to a RewindTarget.
type Rewound struct {
	Group, Topic string
	Partition    int32
	From, To     int64
}
