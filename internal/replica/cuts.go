package replica

import (
	"fmt"
	"slices"
	"sync"

	"ottla/internal/metadata"
)

// A follower that truncates records which may have been acknowledged keeps them in .cut files.
//
// Its high watermark cannot tell which those are: it is a fetch behind the leader's, and seconds old
// after a crash. The metadata can. A clean election loses nothing, so a follower keeps all that it
// truncates if there was an unclean one since it was last in sync. A start replays the metadata, and
// so learns of the elections that the node has missed.
//
// Rejected: keeping every truncation after a crash. Each failover under load would leave files and
// findings about records that nobody was promised.

// elections says how leaders were elected since a replica was last in the ISR or the ELR.
type elections int8

const (
	allClean elections = iota
	// someFromELR means that a leader came from outside the ISR. It has all committed records, but not those
	// that producers with acks=1 have written meanwhile.
	someFromELR
	// someUnseen means that a snapshot of the metadata has hidden some.
	someUnseen
	someUnclean
)

// after returns what is known of the elections when the partition has changed. was is nil for a
// partition that is new to the metadata of this node.
func (e elections) after(node int32, was, is *metadata.Partition) elections {
	switch {
	case slices.Contains(is.ISR, node), !slices.Contains(is.Replicas, node):
		return allClean
	case was != nil && slices.Contains(was.ELR, is.Leader), was != nil && slices.Contains(was.LastISR, is.Leader) && len(was.ISR) == 0 && !is.Recovering:
		return max(e, someFromELR)
	case slices.Contains(is.ELR, node):
		return min(e, someFromELR)
	case is.Recovering:
		return someUnclean
	case was == nil && is.LeaderEpoch > 0, was != nil && is.LeaderEpoch > was.LeaderEpoch && is.PartitionEpoch > was.PartitionEpoch+1:
		return max(e, someUnseen)
	}
	return e
}

// cuts knows which followers must keep what they truncate.
type cuts struct {
	mu sync.Mutex
	// elections has no entry for allClean.
	elections map[partitionID]elections
}

type partitionID struct {
	topic metadata.UUID
	index int32
}

// follow must get each change of a topic, also those that a start replays.
func (c *cuts) follow(node int32, d metadata.TopicDelta) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, index := range d.Partitions {
		if d.New == nil {
			delete(c.elections, partitionID{d.Old.ID, index})
			continue
		}
		var was *metadata.Partition
		if d.Old != nil {
			was = d.Old.Partition(index)
		}
		if is := d.New.Partition(index); is != nil {
			id := partitionID{d.New.ID, index}
			if c.elections[id] = c.elections[id].after(node, was, is); c.elections[id] == allClean {
				delete(c.elections, id)
			}
		}
	}
}

func (c *cuts) electionsOf(p *Partition) elections {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.elections[partitionID{p.tp.TopicID, p.tp.Partition}]
}

// keep copies the records from an offset on to .cut files, and says so.
func (f *Follower) keep(from int64) {
	p, end := f.Partition, f.Log.EndOffset()
	if from >= end {
		return
	}
	kept, hw := f.Log.KeepEnd(from), p.hw.Load()
	message := "truncating records that the leader does not have, and that may have been acknowledged"
	if from < hw {
		message = "truncating committed records that the leader does not have"
	}
	p.options.Log.Warn(message, "topic", p.tp.Topic, "partition", p.tp.Partition, "offset", from, "high watermark", hw, "leader", f.Leader, "kept", kept)
	p.options.Repairs.NoteTruncation(p.tp.Topic, fmt.Sprintf("offsets %d to %d of %s-%d, which the leader %d lacks; kept: %s",
		from, end-1, p.tp.Topic, p.tp.Partition, f.Leader, kept))
}
