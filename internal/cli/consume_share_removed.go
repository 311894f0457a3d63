package cli

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/fetch"
)

// findStarts sets each range to where the group stands. A share group skips deleted records without a word, so
// a read to the end watches the starts of the logs. It only notes a deletion, because other members may have had those records.
func (r *shareReading) findStarts(ctx context.Context, cl *kgo.Client) {
	r.Removed = func(err error) { r.app.Notef("ottla: %v by this member", err) }
	offsets, _, _ := client.ShareOffsets(ctx, cl, r.flags.group) // a new group has none
	starts, _ := fetch.ListOffsets(ctx, cl, fetch.At(fetch.Earliest, slices.Collect(maps.Keys(r.Left))...), false)
	for p, plan := range r.Left {
		plan.Next = max(starts[p].Offset, offsets[p.Topic][p.Number].At)
	}
}

// skipping returns the partitions whose fetched records do not follow the last ones.
func (r *shareReading) skipping(fetches kgo.Fetches) (partitions []client.Partition) {
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		p := client.Partition{Topic: f.Topic, Number: f.Partition}
		if plan := r.Left[p]; plan != nil && len(f.Records) > 0 && f.Records[0].Offset > plan.Next {
			partitions = append(partitions, p)
		}
	})
	return partitions
}

// noteRemoved names the offsets that the start of a log has passed before this member did.
func (r *shareReading) noteRemoved(ctx context.Context, partitions []client.Partition) {
	if !r.flags.exitAtEnd {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, fetch.IdleTime) // the locks of the fetched records are running
	defer cancel()
	starts, _ := fetch.ListOffsets(ctx, r.Client, fetch.At(fetch.Earliest, partitions...), false)
	for p, start := range starts {
		_ = r.SkipRemoved(p, start.Offset) // it has no error with Removed
	}
}
