package group

import (
	"cmp"
	"context"
	"slices"

	"ottla/internal/coordinator"
	"ottla/internal/share/state"
)

// maxShareMetrics limits the groups of ShareMetrics. Each costs a request to every node that has some of
// its states, and share groups do not expire, so most may be abandoned.
const maxShareMetrics = 500

// listedShare is a share group whose offsets are still to be read.
type listedShare struct {
	Metrics
	topics shareTopics
}

// ShareMetrics lists the share groups of the loaded shards with at most limit offsets, those with members first. An offset
// is the start offset of a partition on which the group has started. Omitted counts the partitions whose share
// coordinator has not answered before ctx was done.
func (c *Coordinator) ShareMetrics(ctx context.Context, limit int) (all []Metrics) {
	img := c.runtime.Image()
	var ops []state.Op
	index := map[string]int{}
	for _, g := range c.shareGroups(ctx) {
		if more := g.topics.existing(img).summaries(g.Group); len(ops)+len(more) <= limit {
			g.sort()
			index[g.Group] = len(all)
			ops, all = append(ops, more...), append(all, g.Metrics)
		}
	}
	c.options.Shares.Do(ctx, state.Summarize, ops)
	for _, op := range ops {
		all[index[op.Group]].addSummary(img.TopicByID(op.TopicID).Name, op)
	}
	for i := range all {
		all[i].sort()
	}
	return all
}

// shareGroups returns the first maxShareMetrics share groups.
func (c *Coordinator) shareGroups(ctx context.Context) (all []listedShare) {
	for _, shard := range slices.Sorted(slices.Values(c.runtime.Led())) {
		var listed []listedShare
		_, err := c.runtime.Do(ctx, shard, func(m *Machine, _ coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			for id, g := range m.groups {
				if g, ok := g.(*shareGroup); ok {
					listed = append(listed, listedShare{Metrics{Group: id, Members: g.size(), Topics: topicsOfMembers(g)}, g.topics})
				}
			}
			return coordinator.Answer(to, nil)
		})
		if err == nil {
			all = append(all, listed...)
		}
	}
	slices.SortFunc(all, func(x, y listedShare) int {
		return cmp.Or(cmp.Compare(min(y.Members, 1), min(x.Members, 1)), cmp.Compare(x.Group, y.Group))
	})
	return all[:min(len(all), maxShareMetrics)]
}

// summaries returns an operation for each initialized partition.
func (topics shareTopics) summaries(group string) (ops []state.Op) {
	for _, id := range topics.ids() {
		for _, partition := range topics[id].initialized {
			ops = append(ops, state.Op{Key: state.NewKey(group, id, partition)})
		}
	}
	return ops
}

// addSummary needs sorted Topics.
func (f *Metrics) addSummary(topic string, op state.Op) {
	switch _, subscribed := slices.BinarySearch(f.Topics, topic); {
	case op.Err != nil:
		f.Omitted++
	case op.StartOffset != state.Unset:
		f.Offsets = append(f.Offsets, CommittedOffset{topic, op.Partition, op.StartOffset, subscribed, max(0, int64(op.Complete))})
	}
}
