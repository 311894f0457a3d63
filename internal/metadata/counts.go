package metadata

import (
	"cmp"
	"iter"
	"slices"
)

// ReplicaCounts are the numbers of a broker's replicas. Apply keeps them, so that
// reading them visits no partition.
type ReplicaCounts struct {
	broker  int32
	All     int
	Leaders int
	// Behind are outside the ISR of a partition with a leader, and not being added.
	Behind int
}

// ReplicasOn counts the replicas of a broker, which need not be registered.
func (img *Image) ReplicasOn(broker int32) ReplicaCounts {
	if i, found := img.findCounts(broker); found {
		return img.counts[i]
	}
	return ReplicaCounts{}
}

// ReplicaHolders iterates over the ids of the brokers with replicas, registered or not, ascending.
func (img *Image) ReplicaHolders() iter.Seq[int32] {
	return func(yield func(int32) bool) {
		for _, c := range img.counts {
			if !yield(c.broker) {
				return
			}
		}
	}
}

// NumPartitions is the number of partitions of all topics.
func (img *Image) NumPartitions() int { return img.partitions }

func (img *Image) findCounts(broker int32) (int, bool) {
	return slices.BinarySearchFunc(img.counts, broker, func(c ReplicaCounts, id int32) int { return cmp.Compare(c.broker, id) })
}

// count adds a partition to the counts (n is 1) or removes it (-1).
func (e *editor) count(p *Partition, n int) {
	img := e.next
	if !e.ownedCounts {
		img.counts, e.ownedCounts = slices.Clone(img.counts), true
	}
	img.partitions += n
	for _, id := range p.Replicas {
		i, found := img.findCounts(id)
		if !found {
			img.counts = slices.Insert(img.counts, i, ReplicaCounts{broker: id})
		}
		c := &img.counts[i]
		if p.Leader == id {
			c.Leaders += n
		} else if p.Leader != NoLeader && !slices.Contains(p.ISR, id) && !slices.Contains(p.Adding, id) {
			c.Behind += n
		}
		if c.All += n; c.All == 0 {
			img.counts = slices.Delete(img.counts, i, i+1)
		}
	}
}
