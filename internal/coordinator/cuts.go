package coordinator

import "ottla/internal/metadata"

// Cuts are the ends of logs whose new leader may lack records. It gives their offsets to new
// records, so a position beyond a cut would skip those. Nodes exchange Cuts as JSON.
type Cuts struct {
	// Topics has the cuts by topic name and partition.
	Topics map[string]map[int32]Cut
	// UntilMs is the time at which the leader takes records again at the latest.
	UntilMs int64
}

// Cut is the end of a log at the beginning of a leader epoch.
type Cut struct {
	TopicID     metadata.UUID
	LeaderEpoch int32
	End         int64
}

// Of returns the cut of a partition. It ignores one of a deposed leader: its successor may have
// the records. t may be nil.
func (c *Cuts) Of(t *metadata.Topic, partition int32) (Cut, bool) {
	if t == nil {
		return Cut{}, false
	}
	cut, ok := c.Topics[t.Name][partition]
	p := t.Partition(partition)
	return cut, ok && cut.TopicID == t.ID && p != nil && p.LeaderEpoch <= cut.LeaderEpoch
}

// Rewound is a position that was set back to a cut.
type Rewound struct {
	Group, Topic string
	Partition    int32
	From, To     int64
}
