// Package assignor assigns partitions to the members of consumer groups (KIP-848).
// Assignors are pure functions: the same group gets the same assignment on every node.
//
// They ignore racks, as in Kafka 4.3.1.
//
// Start reading at Group. uniform.go and range.go have the two assignors. simple.go
// has the share group assignor.
package assignor

import "ottla/internal/recordschema"

// Group is the input of an assignor.
type Group struct {
	// Topics lists the existing topics that have a subscriber, sorted by id.
	Topics []Topic
	// Members is sorted by id.
	Members []Member
}

// Topic is a subscribed topic.
type Topic struct {
	ID recordschema.UUID
	// Partitions is the partition count, at least 1.
	Partitions int32
}

// Member is a member of a group.
type Member struct {
	ID string
	// InstanceID is nil for a dynamic member.
	InstanceID *string
	// Topics are the topics that it subscribes to: indexes of Group.Topics,
	// ascending.
	Topics []int
	// Owned is the member's previous assignment. It may include topics and partitions that
	// no longer exist.
	Owned []TopicPartitions
}

// TopicPartitions are partitions of a topic.
type TopicPartitions struct {
	TopicID recordschema.UUID
	// Partitions are ascending.
	Partitions []int32
}

// Assign is an assignor. It assigns every partition of the group's topics to one
// subscriber of that topic (G1). The result has one element per member, in member
// order. Each element is sorted by topic id and has no empty lists.
type Assign func(g *Group) [][]TopicPartitions

// The assignor names used by clients and group.consumer.assignors.
const (
	UniformName = "uniform"
	RangeName   = "range"
)

// ByName returns an assignor; nil for a name that is unknown.
func ByName(name string) Assign {
	switch name {
	case UniformName:
		return Uniform
	case RangeName:
		return Range
	}
	return nil
}

// nobody is the owner of an unassigned partition.
const nobody = -1

// board is an assignment under construction.
type board struct {
	group *Group
	// owners maps topic and partition to a member index, or to nobody.
	owners [][]int32
	// load is the number of partitions of each member.
	load []int
}

func newBoard(g *Group) *board {
	b := &board{group: g, owners: make([][]int32, len(g.Topics)), load: make([]int, len(g.Members))}
	total := 0
	for _, t := range g.Topics {
		total += int(t.Partitions)
	}
	all := make([]int32, total)
	for i := range all {
		all[i] = nobody
	}
	for i, t := range g.Topics {
		b.owners[i], all = all[:t.Partitions:t.Partitions], all[t.Partitions:]
	}
	return b
}

// keepOwned gives each member its previous partitions that are still valid for it.
func (b *board) keepOwned() {
	index := make(map[recordschema.UUID]int, len(b.group.Topics))
	for i, t := range b.group.Topics {
		index[t.ID] = i
	}
	subscribed := make([]int, len(b.group.Topics)) // index + 1 of the latest subscriber
	for m := range b.group.Members {
		member := &b.group.Members[m]
		for _, t := range member.Topics {
			subscribed[t] = m + 1
		}
		for _, tp := range member.Owned {
			t, ok := index[tp.TopicID]
			if !ok || subscribed[t] != m+1 {
				continue
			}
			for _, p := range tp.Partitions {
				if p >= 0 && p < b.group.Topics[t].Partitions && b.owners[t][p] == nobody {
					b.give(t, p, m)
				}
			}
		}
	}
}

func (b *board) give(topic int, partition int32, member int) {
	b.owners[topic][partition] = int32(member)
	b.load[member]++
}

func (b *board) take(topic int, partition int32) {
	b.load[b.owners[topic][partition]]--
	b.owners[topic][partition] = nobody
}

// result returns each member's assignment, sorted by topic and partition.
func (b *board) result() [][]TopicPartitions {
	out := make([][]TopicPartitions, len(b.group.Members))
	for t, owners := range b.owners {
		id := b.group.Topics[t].ID
		for p, m := range owners {
			if m != nobody {
				out[m] = appendPartition(out[m], id, int32(p))
			}
		}
	}
	return out
}

// appendPartition adds a partition to the last topic of a list, or to a new one.
func appendPartition(list []TopicPartitions, topic recordschema.UUID, partition int32) []TopicPartitions {
	if n := len(list); n == 0 || list[n-1].TopicID != topic {
		list = append(list, TopicPartitions{TopicID: topic})
	}
	last := &list[len(list)-1]
	last.Partitions = append(last.Partitions, partition)
	return list
}

// subscribers are the members of each topic, as indexes, ascending.
func (g *Group) subscribers() [][]int {
	out := make([][]int, len(g.Topics))
	for m := range g.Members {
		for _, t := range g.Members[m].Topics {
			out[t] = append(out[t], m)
		}
	}
	return out
}
