package group

import (
	"cmp"
	"context"
	"slices"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// Rewind sets the offsets of a shard back that are beyond targets, and returns them. While an open
// transaction has such an offset, it also returns UNSTABLE_OFFSET_COMMIT, and must be repeated.
func (c *Coordinator) Rewind(ctx context.Context, shard int32, targets *coordinator.RewindTargets) ([]coordinator.Rewound, error) {
	r, err := coordinator.Await[*rewinding](c.runtime.Begin(ctx, shard, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		return m.rewind(at, to, targets)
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

func (m *Machine) rewind(at coordinator.Moment, to coordinator.Ticket, targets *coordinator.RewindTargets) coordinator.Output {
	r := &rewinding{}
	var unaware []string
	for group, o := range m.offsets {
		if g, ok := m.groups[group].(*classicGroup); ok && g.missesLoss(at.Image, targets, o.committed) {
			unaware = append(unaware, group)
		}
		r.rewound = append(r.rewound, beyondTargets(at.Image, targets, group, o.committed)...)
		for _, topics := range o.pending {
			for _, x := range beyondTargets(at.Image, targets, group, topics) { // a later commit makes it void
				r.unstable = r.unstable || topics[x.Topic][x.Partition].at >= o.committed[x.Topic][x.Partition].at
			}
		}
	}
	slices.SortFunc(r.rewound, func(a, b coordinator.Rewound) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	out := coordinator.Answer(to, r)
	for _, id := range slices.Sorted(slices.Values(unaware)) {
		m.groups[id].(*classicGroup).restart(at, &out, targets)
	}
	for _, x := range r.rewound {
		c := m.offsets[x.Group].committed[x.Topic][x.Partition]
		c.offset, c.leaderEpoch = x.To, -1
		out.Records = append(out.Records, coordinator.Record{Key: appendOffsetKey(nil, x.Group, x.Topic, x.Partition), Value: appendOffset(nil, &c)})
	}
	out.Split = true
	return out
}

// missesLoss tells whether members read a partition of targets, and commit no leader epochs. They may
// not notice the loss, and their position may be beyond the target although their last commit is not.
func (g *classicGroup) missesLoss(img *metadata.Image, targets *coordinator.RewindTargets, committed map[string]partitions) bool {
	if g.restartedUntil == targets.UntilMs { // the leader repeats its request
		return false
	}
	for topic, ps := range committed {
		if targets.Topics[topic] == nil || !g.subscribed(topic) {
			continue
		}
		for partition, c := range ps {
			if _, ok := targets.Of(img.TopicByName(topic), partition); ok && c.leaderEpoch < 0 && c.timestamp <= targets.UntilMs {
				return true
			}
		}
	}
	return false
}

// restart removes all members, so that they cannot commit, and read from the committed offsets
// when they have joined again.
func (g *classicGroup) restart(at coordinator.Moment, out *coordinator.Output, targets *coordinator.RewindTargets) {
	g.restartedUntil = targets.UntilMs
	g.removeAll(out, logRewound, func(*classicMember) bool { return true })
	g.rebalance(at, out)
}

// beyondTargets leaves out what may be an offset of new records, for a request that comes late.
func beyondTargets(img *metadata.Image, targets *coordinator.RewindTargets, group string, topics map[string]partitions) (found []coordinator.Rewound) {
	for topic, ps := range topics {
		if targets.Topics[topic] == nil {
			continue
		}
		now := img.TopicByName(topic)
		for partition, c := range ps {
			target, ok := targets.Of(now, partition)
			if ok && c.offset > target.End && c.leaderEpoch < target.LeaderEpoch && c.timestamp <= targets.UntilMs && !goneTopic(now, c.topic, false) {
				found = append(found, coordinator.Rewound{Group: group, Topic: topic, Partition: partition, From: c.offset, To: target.End})
			}
		}
	}
	return found
}
