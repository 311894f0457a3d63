package fetch

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// isLater tells whether a record was written by a later leader than the one that listed the end.
func (r *Range) isLater(rec *kgo.Record) bool { return r.Epoch != nil && rec.LeaderEpoch > *r.Epoch }

func (r *Range) lostFrom(p Partition, offset int64) error {
	return fmt.Errorf("the result is incomplete: %s has lost the offsets %d to %d during the read, "+
		"as by an unclean election. Read it again to get the records that it has now", p, offset, r.Until-1)
}

// askTime limits a question to the leaders that the read can do without.
const askTime = 5 * time.Second

// checkEpochs fails if the epoch of a range now ends before the range does (KIP-320). A leader that does not answer proves nothing.
func (r *Reader) checkEpochs(ctx context.Context, partitions []Partition) error {
	byTopic, req := map[string][]kmsg.OffsetForLeaderEpochRequestTopicPartition{}, kmsg.NewPtrOffsetForLeaderEpochRequest()
	for _, p := range partitions {
		if epoch := r.Left[p].Epoch; epoch != nil {
			byTopic[p.Topic] = append(byTopic[p.Topic], kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: p.Number, CurrentLeaderEpoch: -1, LeaderEpoch: *epoch})
		}
	}
	if len(byTopic) == 0 {
		return nil
	}
	for topic, asked := range byTopic {
		req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: topic, Partitions: asked})
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	req.ReplicaID = -1
	resp, _ := req.RequestWith(ctx, r.Client) // if one leader fails, the response has the others
	for _, t := range cmp.Or(resp, new(kmsg.OffsetForLeaderEpochResponse)).Topics {
		for _, got := range t.Partitions {
			p := Partition{t.Topic, got.Partition}
			if plan := r.Left[p]; plan != nil && got.ErrorCode == 0 && got.EndOffset >= 0 && got.EndOffset < plan.Until {
				return plan.lostFrom(p, got.EndOffset)
			}
		}
	}
	return nil
}
