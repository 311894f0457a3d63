package broker

import (
	"cmp"
	"context"
	"slices"
	"time"

	"ottla/internal/activity"
	"ottla/internal/facts"
	"ottla/internal/xsync"
)

// watchRetention records what retention deletes from the partitions that this node leads, until ctx ends.
func (n *Node) watchRetention(ctx context.Context) {
	n.expiredRecords() // those were deleted before the start
	for xsync.Sleep(ctx, min(max(n.static.Logs.RetentionCheckInterval, time.Second), 30*time.Second)) {
		for _, e := range n.expiredRecords() {
			n.activity.Record(activity.Topic(e.Offsets.Topic), e)
		}
	}
}

func (n *Node) expiredRecords() (events []facts.Event) {
	for p := range n.replicas.All() {
		if e, found := p.Expired(); found {
			events = append(events, e)
		}
	}
	slices.SortFunc(events, func(a, b facts.Event) int {
		return cmp.Or(cmp.Compare(a.Offsets.Topic, b.Offsets.Topic), cmp.Compare(a.Offsets.Partition, b.Offsets.Partition))
	})
	return events
}
