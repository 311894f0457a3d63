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

// Offsets are those of the groups in one topic, by group and partition.
type Offsets map[string][]int64

// Of returns 0 for one that is not known.
func (o Offsets) Of(group string, partition int32) int64 {
	if int(partition) >= len(o[group]) {
		return 0
	}
	return o[group][partition]
}
