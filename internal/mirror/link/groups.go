package link

// Groups is a snapshot of where groups are, by their names. It is not changed once it is made.
type Groups map[string]Group

// Group has the positions of a group, by topic and partition.
type Group struct {
	Share  bool                          `json:"share,omitempty"`
	Topics map[string]map[int32]Position `json:"topics"`
}

// Position is a committed offset, or the start offset of a share group.
type Position struct {
	Offset   int64  `json:"offset"`
	Metadata string `json:"metadata,omitempty"`
	// Done has the first and the last offset of each range beyond Offset that a share group has finished, ascending.
	Done [][2]int64 `json:"done,omitempty"`
}

// Set adds a position.
func (all Groups) Set(group string, share bool, topic string, partition int32, p Position) {
	if all[group].Topics == nil {
		all[group] = Group{Share: share, Topics: map[string]map[int32]Position{}}
	}
	topics := all[group].Topics
	if topics[topic] == nil {
		topics[topic] = map[int32]Position{}
	}
	topics[topic][partition] = p
}

// Has tells whether a group has any position.
func (all Groups) Has(group string) bool { return len(all[group].Topics) > 0 }

// Add sets all positions of other groups.
func (all Groups) Add(other Groups) {
	for name, g := range other {
		for topic, positions := range g.Topics {
			for partition, p := range positions {
				all.Set(name, g.Share, topic, partition, p)
			}
		}
	}
}
