package group

import (
	"context"
	"fmt"

	"ottla/internal/coordinator"
)

// StoredOffset is a committed offset of a group.
type StoredOffset struct {
	Group, Topic string
	Partition    int32
	Offset       int64
	Metadata     string `json:",omitempty"`
}

// AllOffsets returns those of some shards, without the offsets of open transactions.
func (c *Coordinator) AllOffsets(ctx context.Context, shards []int32) (all []StoredOffset, failure error) {
	var calls []*coordinator.Call[*Machine]
	for _, shard := range shards {
		calls = append(calls, c.runtime.Begin(ctx, shard, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return coordinator.Answer(to, m.allOffsets(at))
		}))
	}
	for i, call := range calls {
		some, err := coordinator.Await[[]StoredOffset](call)
		if err != nil {
			failure = fmt.Errorf("partition %d of %s: %w", shards[i], Topic, err)
		}
		all = append(all, some...)
	}
	return all, failure
}

func (m *Machine) allOffsets(at coordinator.Moment) (all []StoredOffset) {
	for group, o := range m.offsets {
		for topic, partitions := range o.committed {
			now := at.Image.TopicByName(topic)
			for partition, c := range partitions {
				if now != nil && c.offset >= 0 && !goneTopic(now, c.topic, false) {
					all = append(all, StoredOffset{group, topic, partition, c.offset, c.metadata})
				}
			}
		}
	}
	return all
}
