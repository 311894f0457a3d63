package share

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/share/state"
)

// Lags returns for each summary how many offsets below the high watermark are
// not done (KIP-1226). A lag is state.Unset if the group has not started on the
// partition, if it is beyond the end, or if the partition's leader does not answer.
func (p *Persister) Lags(ctx context.Context, summaries []state.Op) []int64 {
	ctx, cancel := context.WithTimeout(ctx, p.options.Config().ShareGroups.WriteTimeout)
	defer cancel()
	img := p.options.Image()
	ends := map[int32]endOffsets{} // by leader
	for _, s := range summaries {
		if at := s.In(img); at != nil {
			if ends[at.Leader] == nil {
				ends[at.Leader] = endOffsets{}
			}
			ends[at.Leader][s.TopicPartition] = state.Unset
		}
	}
	var asking sync.WaitGroup
	for leader, of := range ends {
		asking.Go(func() { p.listEnds(ctx, img, leader, of) })
	}
	asking.Wait()
	lags := make([]int64, len(summaries))
	for i, s := range summaries {
		lags[i] = state.Unset
		if at := s.In(img); at != nil && s.Err == nil && s.StartOffset != state.Unset && s.Complete != state.Unset {
			if end := ends[at.Leader][s.TopicPartition]; end >= s.StartOffset {
				lags[i] = max(0, end-s.StartOffset-int64(s.Complete))
			}
		}
	}
	return lags
}

// endOffsets are high watermarks.
type endOffsets map[state.TopicPartition]int64

// listEnds sets the high watermarks that a leader tells.
func (p *Persister) listEnds(ctx context.Context, img *metadata.Image, leader int32, ends endOffsets) {
	if leader == p.options.NodeID {
		for tp := range ends {
			if led, err := p.options.led(img, tp); err == nil {
				ends[tp] = led.HighWatermark()
			}
		}
		return
	}
	byTopic := map[metadata.UUID][]kmsg.ListOffsetsRequestTopicPartition{}
	for tp := range ends {
		one := kmsg.NewListOffsetsRequestTopicPartition()
		one.Partition, one.Timestamp = tp.Partition, replica.Latest
		byTopic[tp.TopicID] = append(byTopic[tp.TopicID], one)
	}
	req := kmsg.NewPtrListOffsetsRequest()
	for id, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: img.TopicByID(id).Name, Partitions: partitions})
	}
	answer, err := p.options.Request(ctx, leader, req)
	resp, ok := answer.(*kmsg.ListOffsetsResponse)
	if err != nil || !ok {
		return
	}
	for _, t := range resp.Topics {
		for _, found := range t.Partitions {
			if topic := img.TopicByName(t.Topic); topic != nil && found.ErrorCode == 0 {
				ends[state.TopicPartition{TopicID: topic.ID, Partition: found.Partition}] = found.Offset
			}
		}
	}
}
