package monitoring

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/service"
)

// Logs finds what the lag of a group needs of its partitions. The coordinator reads its own
// replica if that is in sync. Otherwise it asks the leader, as a consumer would. A
// partition whose leader does not answer in time has no lag in that scrape.
type Logs struct{ *service.Host }

const (
	leaderTimeout = 500 * time.Millisecond
	// offsetsPerRequest is the number of partitions in one ListOffsets request.
	offsetsPerRequest = 2000
)

// replicaInSync returns the node's replica of a partition, nil if it is not in the ISR.
func (h Logs) replicaInSync(topic string, partition int32) *replica.Partition {
	p, err := h.Replicas.Partition(topic, partition)
	if err != nil {
		return nil
	}
	if f := p.Follower(); p.Leader() == h.NodeID || f != nil && f.InSync() {
		return p
	}
	return nil
}

// remoteLags are the lags in the partitions of one leader, by topic and partition.
type remoteLags map[string]map[int32][]*GroupLag

// leaderLags are the remote lags by their leader.
type leaderLags map[int32]remoteLags

// ask calls request for all leaders at once, and gives them leaderTimeout.
func (all leaderLags) ask(request func(ctx context.Context, leader int32, lags remoteLags)) {
	ctx, cancel := context.WithTimeout(context.Background(), leaderTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, leader := range slices.Sorted(maps.Keys(all)) {
		asking.Go(func() { request(ctx, leader, all[leader]) })
	}
	asking.Wait()
}

func (all leaderLags) add(leader int32, l *GroupLag) {
	if all[leader] == nil {
		all[leader] = remoteLags{}
	}
	r := all[leader]
	if r[l.Topic] == nil {
		r[l.Topic] = map[int32][]*GroupLag{}
	}
	r[l.Topic][l.Partition] = append(r[l.Topic][l.Partition], l)
}

// Describe completes the lags of groups. The end of a log is its high watermark.
func (h Logs) Describe(groups []Group) {
	img, leaders := h.Image(), leaderLags{}
	addUncommitted(img, groups, h.Now())
	for i := range groups {
		for l := range groups[i].watched() {
			if p := h.replicaInSync(l.Topic, l.Partition); p != nil {
				l.TopicID, l.Epoch = p.TopicPartition().TopicID, p.LeaderEpoch()
				log := p.Log()
				l.Start, l.End = log.StartOffset(), p.HighWatermark()
				l.setStable(p.LastStableOffset())
				l.checkEnd(log.EndOffset()) // a follower's high watermark may be behind a consumer
			} else if topic, p := h.ledElsewhere(img, l.Topic, l.Partition); p != nil {
				l.TopicID, l.Epoch = topic, p.LeaderEpoch
				leaders.add(p.Leader, l)
			}
		}
	}
	leaders.ask(func(ctx context.Context, leader int32, lags remoteLags) {
		h.listOffsets(ctx, leader, lags.requests(replica.Earliest, replica.ReadUncommitted), lags, func(l *GroupLag, offset int64) { l.Start = offset })
		h.listOffsets(ctx, leader, lags.requests(replica.Latest, replica.ReadUncommitted), lags, func(l *GroupLag, offset int64) {
			l.End = offset
			l.checkEnd(offset)
		})
		h.listOffsets(ctx, leader, lags.requests(replica.Latest, replica.ReadCommitted), lags, (*GroupLag).setStable)
	})
}

// setStable takes a last stable offset that was read after End, or -1.
func (l *GroupLag) setStable(offset int64) {
	if offset >= 0 {
		l.Unstable = max(0, l.End-offset)
	}
}

// checkEnd takes an end of the log that was read after the committed offset, or -1.
func (l *GroupLag) checkEnd(end int64) {
	if end >= 0 && l.Committed > end {
		l.End, l.BeyondEnd = -1, true
	}
}

// ledElsewhere returns a partition and its topic's id, nil unless another broker leads it.
func (h Logs) ledElsewhere(img *metadata.Image, topic string, partition int32) (metadata.UUID, *metadata.Partition) {
	if t := img.TopicByName(topic); t != nil {
		if p := t.Partition(partition); p != nil && p.Leader != metadata.NoLeader && p.Leader != h.NodeID {
			return t.ID, p
		}
	}
	return metadata.UUID{}, nil
}

// listOffsets asks a leader for one offset of each partition, and calls set with the answers.
func (h Logs) listOffsets(ctx context.Context, leader int32, requests []*kmsg.ListOffsetsRequest, lags remoteLags, set func(*GroupLag, int64)) {
	for _, req := range requests {
		resp, err := h.Request(ctx, leader, req)
		if err != nil {
			return
		}
		for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				for _, l := range lags[t.Topic][p.Partition] {
					set(l, p.Offset) // -1 with an error
				}
			}
		}
	}
}

func (r remoteLags) requests(timestamp int64, isolation replica.Isolation) (all []*kmsg.ListOffsetsRequest) {
	var req *kmsg.ListOffsetsRequest
	count := 0
	for _, topic := range slices.Sorted(maps.Keys(r)) {
		for _, partition := range slices.Sorted(maps.Keys(r[topic])) {
			if count%offsetsPerRequest == 0 {
				req = kmsg.NewPtrListOffsetsRequest()
				req.IsolationLevel = int8(isolation)
				all = append(all, req)
			}
			count++
			if len(req.Topics) == 0 || req.Topics[len(req.Topics)-1].Topic != topic {
				req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic})
			}
			t := &req.Topics[len(req.Topics)-1]
			t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: partition, CurrentLeaderEpoch: replica.NoEpoch, Timestamp: timestamp})
		}
	}
	return all
}
