package assignor

import (
	"encoding/binary"
	"slices"

	"ottla/internal/recordschema"
)

// SimpleName is the name of the assignor of share groups.
const SimpleName = "simple"

// Simple assigns the partitions of a share group (KIP-932). The result has the
// form of Assign's, but a partition may go to several members.
//
//  1. Topics with the same subscribers form a pool.
//  2. Each partition of a pool gets ⌈members / partitions⌉ readers. So every
//     partition is read, and every member has work.
//  3. A member keeps what it had, up to its even part.
//  4. Each free place goes to the member with the fewest partitions of the pool.
//
// Rejected: all partitions for all members. Each member would keep a session on
// every broker, and the assignment of a large group would not fit a record batch.
func Simple(g *Group) [][]TopicPartitions { return assignShared(g, 1) }

// The bounds of Wide: the readers of one partition, and of all partitions together.
const wideReaders, widePlaces = 16, 4096

// Wide is Simple for a group that keeps keys in order. Its free keys can be in any partition, and
// a member that dies must not leave a partition without readers. So a partition gets all members, as far as
// the bounds allow. They limit the size of the assignment, and the partitions that the fetches visit.
func Wide(g *Group) [][]TopicPartitions {
	partitions := 0
	for _, t := range g.Topics {
		partitions += int(t.Partitions)
	}
	return assignShared(g, min(wideReaders, widePlaces/max(1, partitions)))
}

// assignShared gives each partition at least so many readers, if it has as many subscribers.
func assignShared(g *Group, least int) [][]TopicPartitions {
	readers := make(map[recordschema.UUID][][]int, len(g.Topics))
	for _, p := range pools(g) {
		p.sharing = max(min(least, len(p.members)), (len(p.members)+p.partitions-1)/p.partitions)
		for _, t := range p.topics {
			readers[t.ID] = p.readers[t.ID]
		}
		p.keep(g)
		p.fill()
		if least > 1 {
			p.level()
		}
	}
	out := make([][]TopicPartitions, len(g.Members))
	for _, t := range g.Topics {
		for partition, members := range readers[t.ID] {
			for _, m := range members {
				out[m] = appendPartition(out[m], t.ID, int32(partition))
			}
		}
	}
	return out
}

// pool is a set of topics with the same subscribers.
type pool struct {
	topics     []Topic
	partitions int
	sharing    int                           // the number of readers of each partition
	members    []int                         // indexes of Group.Members
	load       []int                         // partitions of each of members
	readers    map[recordschema.UUID][][]int // of each partition: indexes of Group.Members
}

func pools(g *Group) map[string]*pool {
	all := map[string]*pool{}
	for i, members := range g.subscribers() {
		var key []byte
		for _, m := range members {
			key = binary.AppendUvarint(key, uint64(m))
		}
		p, t := all[string(key)], g.Topics[i]
		if p == nil {
			p = &pool{members: members, load: make([]int, len(members)), readers: map[recordschema.UUID][][]int{}}
			all[string(key)] = p
		}
		p.topics, p.partitions = append(p.topics, t), p.partitions+int(t.Partitions)
		p.readers[t.ID] = make([][]int, t.Partitions)
	}
	return all
}

// keep is step 3. As many members as the division leaves over keep one more.
func (p *pool) keep(g *Group) {
	places := p.sharing * p.partitions
	even, extra := places/len(p.members), places%len(p.members)
	for i, m := range p.members {
		for _, tp := range g.Members[m].Owned {
			readers := p.readers[tp.TopicID]
			for _, id := range tp.Partitions {
				if id >= 0 && int(id) < len(readers) && len(readers[id]) < p.sharing && p.load[i] < even+min(extra, 1) {
					readers[id] = append(readers[id], m)
					p.load[i]++
				}
			}
		}
		if p.load[i] > even {
			extra--
		}
	}
}

// fill is step 4.
func (p *pool) fill() {
	for _, t := range p.topics {
		readers := p.readers[t.ID]
		for id := range readers {
			for len(readers[id]) < p.sharing {
				i := p.idlest(readers[id])
				readers[id] = append(readers[id], p.members[i])
				p.load[i]++
			}
		}
	}
}

// level moves places to members that have too few. fill can leave a new member short,
// because it takes only one of the free places of a partition.
func (p *pool) level() {
	if p.sharing == len(p.members) {
		return
	}
	for _, t := range p.topics {
		for _, readers := range p.readers[t.ID] {
			for place, m := range readers {
				from, _ := slices.BinarySearch(p.members, m)
				if to := p.idlest(readers); p.load[from] > p.load[to]+1 {
					readers[place] = p.members[to]
					p.load[from]--
					p.load[to]++
				}
			}
		}
	}
}

// idlest returns the index into members of the one with the least load that is
// not among the readers.
func (p *pool) idlest(readers []int) int {
	best := slices.Index(p.load, 0)
	if best != nobody {
		return best
	}
	for i, m := range p.members {
		if (best == nobody || p.load[i] < p.load[best]) && !slices.Contains(readers, m) {
			best = i
		}
	}
	return best
}
