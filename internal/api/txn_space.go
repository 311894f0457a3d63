package api

import (
	"context"
	"maps"
	"slices"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/txn"
)

// knownSpace has the topics for which a leader has lately found space. So few transactions of a connection wait for the question.
type knownSpace struct {
	until time.Duration
	found map[topicAt]bool
	// refused is the last producer that found no space, until the connection's next commit.
	refused *txn.Producer
}

type topicAt struct {
	topic  string
	leader int32
}

const (
	keepSpace     = time.Second // as long as a leader keeps the sizes
	maxKnownSpace = 128
)

// addWithinQuota adds no partition if a storage quota would refuse a record for one of them. Each partition gets a
// marker, which nothing may refuse. So transactions without records could otherwise fill the disk.
// With transaction.version 2 a Produce adds the partition, after its own check.
func (h *Handler) addWithinQuota(ctx context.Context, r *Request, add txn.Add) txn.Codes {
	full := h.overQuota(ctx, r, add.Partitions)
	if len(full) == 0 {
		return h.Transactions.Add(ctx, add)
	}
	r.Session.space.refused = new(add.Producer)
	return func(topic string, _ int32) protocol.Code {
		if full[topic] {
			return protocol.PolicyViolation
		}
		return protocol.OperationNotAttempted
	}
}

// overQuota asks the leaders, because only they know the sizes.
func (h *Handler) overQuota(ctx context.Context, r *Request, partitions txn.Partitions) map[string]bool {
	if !h.Quotas.AnyStorage() {
		return nil
	}
	known, img := &r.Session.space, h.Controller.Image()
	if h.Quotas.Now() >= known.until {
		known.found = map[topicAt]bool{}
	}
	ask, full := map[int32]map[string]int32{}, map[string]bool{}
	for _, t := range partitions {
		topic := img.TopicByName(t.Topic)
		for _, partition := range t.Partitions {
			if at := currentLeader(topic, partition); at != nil && !known.found[topicAt{topic.Name, at.LeaderID}] {
				if ask[at.LeaderID] == nil {
					ask[at.LeaderID] = map[string]int32{}
				}
				ask[at.LeaderID][topic.Name] = partition
			}
		}
	}
	writer, _ := h.writerOf(r, nil) // only a named writer can be invalid
	fresh := len(known.found) == 0
	for _, leader := range slices.Sorted(maps.Keys(ask)) {
		for _, topic := range h.FullTopics(ctx, writer, leader, ask[leader]) {
			full[topic] = true
		}
		for _, topic := range slices.Sorted(maps.Keys(ask[leader])) {
			_, delays := img.Config(metadata.ResourceTopic, topic, config.DelayTarget) // its leader counts each marker
			if !full[topic] && !delays && len(known.found) < maxKnownSpace {
				known.found[topicAt{topic, leader}] = true
			}
		}
	}
	if fresh {
		known.until = h.Quotas.Now() + keepSpace
	}
	return full
}
