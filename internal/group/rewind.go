package group

import (
	"cmp"
	"context"
	"slices"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// Rewind sets the offsets of a shard back that are beyond cuts, and returns them. While an open
// transaction has such an offset, it also returns UNSTABLE_OFFSET_COMMIT, and must be repeated.
func (c *Coordinator) Rewind(ctx context.Context, shard int32, cuts *coordinator.Cuts) ([]coordinator.Rewound, error) {
	r, err := coordinator.Await[*rewinding](c.runtime.Begin(ctx, shard, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return m.rewind(at, to, cuts)
	}))
	switch {
	case err != nil:
		return nil, c.options.Code(err)
	case r.unstable:
		return r.rewound, protocol.UnstableOffsetCommit
	}
	return r.rewound, nil
}

// rewinding is the answer of Machine.rewind.
type rewinding struct {
	rewound  []coordinator.Rewound
	unstable bool
}

func (m *Machine) rewind(at coordinator.Moment, to coordinator.Ticket, cuts *coordinator.Cuts) coordinator.Output {
	r := &rewinding{}
	for group, o := range m.offsets {
		r.rewound = append(r.rewound, beyondCuts(at.Image, cuts, group, o.committed)...)
		for _, topics := range o.pending {
			for _, x := range beyondCuts(at.Image, cuts, group, topics) { // a later commit makes it void
				r.unstable = r.unstable || topics[x.Topic][x.Partition].at >= o.committed[x.Topic][x.Partition].at
			}
		}
	}
	slices.SortFunc(r.rewound, func(a, b coordinator.Rewound) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	out := coordinator.Answer(to, r)
	for _, x := range r.rewound {
		c := m.offsets[x.Group].committed[x.Topic][x.Partition]
		if g, ok := m.groups[x.Group].(*classicGroup); ok && c.leaderEpoch < 0 && g.size() > 0 && g.subscribed(x.Topic) {
			g.restart(at, &out)
		}
		c.offset, c.leaderEpoch = x.To, -1
		out.Records = append(out.Records, coordinator.Record{Key: appendOffsetKey(nil, x.Group, x.Topic, x.Partition), Value: appendOffset(nil, &c)})
	}
	out.Split = true
	return out
}

// restart removes all members, so that they cannot commit, and read from the committed offsets
// when they have joined again. Without leader epochs they would not notice the loss.
func (g *classicGroup) restart(at coordinator.Moment, out *coordinator.Output) {
	g.removeAll(out, func(*classicMember) bool { return true })
	g.rebalance(at, out)
}

// beyondCuts leaves out what may be an offset of new records, for a request that comes late.
func beyondCuts(img *metadata.Image, cuts *coordinator.Cuts, group string, topics map[string]partitions) (found []coordinator.Rewound) {
	for topic, ps := range topics {
		if cuts.Topics[topic] == nil {
			continue
		}
		now := img.TopicByName(topic)
		for partition, c := range ps {
			cut, ok := cuts.Of(now, partition)
			if ok && c.offset > cut.End && c.leaderEpoch < cut.LeaderEpoch && c.timestamp <= cuts.UntilMs && !goneTopic(now, c.topic, false) {
				found = append(found, coordinator.Rewound{Group: group, Topic: topic, Partition: partition, From: c.offset, To: cut.End})
			}
		}
	}
	return found
}
