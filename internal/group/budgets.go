package group

import (
	"context"
	"fmt"

	"ottla/internal/budgets"
)

// Budgets is a budgets.Source.
func (c *Coordinator) Budgets(u *budgets.Uses) {
	u[budgets.Groups] = budgets.Use{Used: c.Kept(), Limit: c.memory(), Refusals: c.refusals.Load(), Users: budgets.Holders(c.holders).Users("group")}
	partition, parked := c.runtime.MostParked()
	u[budgets.GroupResponses] = budgets.Use{Used: parked, Limit: c.maxParked(), Users: func(_ context.Context, t *budgets.Tally) {
		t.Add("partition", fmt.Sprint(Topic, "-", partition), parked)
	}}
}

func (c *Coordinator) holders(ctx context.Context, add func(string, int64)) {
	c.runtime.Visit(ctx, func(m *Machine) { m.holders(add) })
}

// holders must name all that the ledger counts, or a team could fill the budget unseen and then take the reserve.
func (m *Machine) holders(add func(group string, bytes int64)) {
	for id, g := range m.groups {
		add(id, int64(keptGroup+len(id)+membersSize(g)+m.offsets[id].size()))
	}
	for key := range m.timers.Keys() {
		add(key.group, key.size())
	}
}

// membersSize returns what the ledger has for a group besides its offsets and timers.
func membersSize(g group) (n int) {
	switch g := g.(type) {
	case *classicGroup:
		n = g.bytes
	case *consumerGroup:
		for _, member := range g.members {
			n += member.size()
		}
	case *shareGroup:
		n = g.topics.size()
		for _, member := range g.members {
			n += member.size()
		}
	case *streamsGroup:
		n = g.topology.size
		for id, member := range g.members {
			n += member.size() + keptTask*len(g.target[id])
		}
	}
	return n
}

// size returns the memory of the committed and pending offsets, 0 for nil.
func (o *groupOffsets) size() (n int) {
	if o == nil {
		return 0
	}
	for _, topics := range o.pending {
		n += topicsSize(topics)
	}
	return n + topicsSize(o.committed)
}

func topicsSize(topics map[string]partitions) (n int) {
	for topic, offsets := range topics {
		n += keptTopic + len(topic)
		for _, c := range offsets {
			n += offsetSize(topic, c, false)
		}
	}
	return n
}
