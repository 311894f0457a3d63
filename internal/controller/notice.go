package controller

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// A leader answers producers with acks=1 before its followers have the records. So the controller gives
// notice before it replaces a leader that could go on:
//
//  1. It commits a change of the partition without any field (metadata.Partition.Notified).
//  2. The leader hands over its last records (replica/yield.go), and answers with AlterPartition.
//  3. The controller decides again, because the leader may have removed a slow follower from the ISR.
//
// A broker that stops, and a leader whose own proposal completes a move, need no notice.

// FeatureNotice is registered by the brokers that answer a notice. It is never finalized.
const FeatureNotice = "ottla.notice"

const (
	// noticeTimeout limits the wait for an answer. A leader that works needs at most 3.5 seconds.
	noticeTimeout = 5 * time.Second
	// maxNotices limits the rounds of one request. A further round is needed only if the metadata has
	// changed in between.
	maxNotices = 3
)

var answerChecks = xsync.Backoff{First: time.Millisecond, Max: 50 * time.Millisecond}

// submitWithNotice is submit for a decision that may replace leaders which could go on. It may call
// decide more than once.
func submitWithNotice[R any](ctx context.Context, c *Controller, decide func(*view) (outcome[R], error)) (R, error) {
	given := notices{}
	for round := 0; ; round++ {
		var due []metadata.Message
		reply, err := submit(ctx, c, func(v *view) (outcome[R], error) {
			out, err := decide(v)
			if err == nil && round < maxNotices {
				due = given.add(v.img, out.records)
			}
			if due != nil {
				return outcome[R]{records: due}, nil
			}
			return out, err
		})
		if err != nil || due == nil {
			return reply, err
		}
		c.awaitAnswers(ctx, due)
	}
}

// notices has the leader epoch in which each partition has got a notice.
type notices map[partitionID]int32

// add returns the notices that must precede the records of a decision.
func (given notices) add(img *metadata.Image, records []metadata.Message) (due []metadata.Message) {
	for _, record := range records {
		change, p := changedPartition(img, record)
		if p == nil || change.Leader == p.Leader || !slices.Contains(p.ISR, change.Leader) {
			continue
		}
		id, leader := partitionID{change.TopicID, p.ID}, img.Broker(p.Leader)
		if epoch, has := given[id]; has && epoch == p.LeaderEpoch || leader == nil || !hasFeature(leader, FeatureNotice) {
			continue
		}
		notice := metadata.NewPartitionChangeRecord()
		notice.TopicID, notice.PartitionID = change.TopicID, p.ID
		given[id], due = p.LeaderEpoch, append(due, notice)
	}
	return due
}

func isAhead(req *kmsg.BrokerHeartbeatRequest) bool {
	ahead, _ := protocol.Tag(&req.UnknownTags, protocol.AheadTag)
	return len(ahead) > 0
}

// emptyELRs lets the partitions in which a leader is ahead of the ELR or the last ISR wait for that leader.
func emptyELRs(v *view, req *kmsg.BrokerHeartbeatRequest) (records []metadata.Message) {
	ahead, _ := protocol.Tag(&req.UnknownTags, protocol.AheadTag)
	for _, e := range protocol.ParseLogEnds(ahead, nil) {
		change := metadata.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.EligibleLeaderReplicas = e.TopicID, e.Partition, []int32{}
		_, p := changedPartition(v.img, change)
		if p == nil || p.Leader != req.BrokerID || len(p.ELR) == 0 && !missing(p.ISR, p.LastISR) {
			continue
		}
		if p.Quorum > 0 {
			change.ISR, change.LastISR, change.Quorum = p.ISR, without(p.LastISR, without(p.Replicas, p.ISR)), p.Quorum
		}
		records = append(records, change)
	}
	return records
}

// changedPartition returns nil unless a record changes a partition that exists.
func changedPartition(img *metadata.Image, record metadata.Message) (*metadata.PartitionChangeRecord, *metadata.Partition) {
	if change, ok := record.(*metadata.PartitionChangeRecord); ok {
		if t := img.TopicByID(change.TopicID); t != nil {
			return change, t.Partition(change.PartitionID)
		}
	}
	return nil, nil
}

// awaitAnswers returns when the leaders have answered their notices, or after noticeTimeout.
func (c *Controller) awaitAnswers(ctx context.Context, given []metadata.Message) {
	ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()
	for range answerChecks.Attempts(ctx) {
		open := slices.IndexFunc(given, func(notice metadata.Message) bool {
			_, p := changedPartition(c.Image(), notice)
			return p != nil && p.Notified
		})
		if open < 0 {
			return
		}
		given = given[open:]
	}
}
