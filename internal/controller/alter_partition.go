package controller

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// AlterPartition changes the ISRs that a leader proposes (KIP-497, KIP-903, R10).
// Two rules go beyond Kafka's; replica.Proposal has the reasons:
//
//   - Any member of the ISR may remove itself, also the leader.
//   - An unchanged ISR gets a new partition epoch, too.
func (c *Controller) AlterPartition(ctx context.Context, req *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse {
	resp, err := submit(ctx, c, func(v *view) (outcome[*kmsg.AlterPartitionResponse], error) {
		records, resp, err := alterPartition(v, req)
		return outcome[*kmsg.AlterPartitionResponse]{records: records, reply: resp}, err
	})
	if err != nil {
		resp = req.ResponseKind().(*kmsg.AlterPartitionResponse)
		resp.ErrorCode = code(err)
	}
	return resp
}

func alterPartition(v *view, req *kmsg.AlterPartitionRequest) ([]metadata.Message, *kmsg.AlterPartitionResponse, error) {
	if err := v.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch); err != nil {
		return nil, nil, err
	}
	resp := req.ResponseKind().(*kmsg.AlterPartitionResponse)
	d := isrDecision{view: v, sender: req.BrokerID, changed: map[*metadata.Partition]bool{}}
	for _, t := range req.Topics {
		topic := kmsg.NewAlterPartitionResponseTopic()
		topic.TopidID = t.TopicID
		for _, asked := range t.Partitions {
			if req.Version >= 3 {
				asked.NewISR = nil
				for _, member := range asked.NewEpochISR {
					asked.NewISR = append(asked.NewISR, member.BrokerID)
				}
			}
			result, err := d.alter(v.img.TopicByID(t.TopicID), &asked)
			result.Partition, result.ErrorCode = asked.Partition, code(err)
			topic.Partitions = append(topic.Partitions, result)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return d.records, resp, nil
}

// isrDecision collects the records of one AlterPartition request.
type isrDecision struct {
	*view
	sender  int32
	changed map[*metadata.Partition]bool
	records []metadata.Message
}

// alter decides one partition.
func (d *isrDecision) alter(t *metadata.Topic, asked *kmsg.AlterPartitionRequestTopicPartition) (result kmsg.AlterPartitionResponseTopicPartition, err error) {
	if t == nil {
		return result, protocol.UnknownTopicID
	}
	p := t.Partition(asked.Partition)
	if err := d.check(p, asked); err != nil {
		return result, err
	}
	change := d.change(t, p)
	change.isr, change.flushed = asked.NewISR, !missing(asked.NewISR, p.ISR)
	m := change.build()
	if m == nil {
		m = metadata.NewPartitionChangeRecord()
		m.TopicID, m.PartitionID, m.ISR, m.LastISR, m.Quorum = t.ID, p.ID, list(p.ISR), p.LastISR, p.Quorum
	}
	if p.Recovering && asked.LeaderRecoveryState == 0 {
		if m.LeaderRecoveryState = 0; len(p.LastKnownELR) > 0 {
			m.LastKnownELR = []int32{}
		}
	}
	d.records, d.changed[p] = append(d.records, m), true
	if m.Leader != metadata.NoLeaderChange && m.Leader != p.Leader {
		return result, protocol.NewLeaderElected
	}
	result.LeaderID, result.LeaderEpoch, result.PartitionEpoch = p.Leader, p.LeaderEpoch, p.PartitionEpoch+1
	result.ISR, result.LeaderRecoveryState = change.isr, asked.LeaderRecoveryState
	if m.Leader == p.Leader {
		result.LeaderEpoch++
	}
	return result, nil
}

// check refuses a proposal with Kafka's errors, in Kafka's order.
func (d *isrDecision) check(p *metadata.Partition, asked *kmsg.AlterPartitionRequestTopicPartition) error {
	if p == nil {
		return protocol.UnknownTopicOrPartition
	}
	isr := asked.NewISR
	leaves := len(isr) > 0 && len(isr) < len(p.ISR) && slices.Equal(isr, without(p.ISR, []int32{d.sender}))
	switch {
	case asked.LeaderEpoch > p.LeaderEpoch, asked.PartitionEpoch > p.PartitionEpoch:
		return protocol.NotController // the sender knows a newer controller
	case asked.LeaderEpoch < p.LeaderEpoch:
		return protocol.FencedLeaderEpoch
	case d.sender != p.Leader && !leaves:
		return protocol.InvalidRequest
	case asked.PartitionEpoch < p.PartitionEpoch, d.changed[p]:
		return protocol.InvalidUpdateVersion
	case len(without(p.Replicas, isr)) != len(p.Replicas)-len(isr): // no replica, or one twice
		return protocol.InvalidRequest
	case !slices.Contains(isr, p.Leader) && !leaves:
		return protocol.InvalidRequest
	case asked.LeaderRecoveryState != 0 && (len(isr) > 1 || !p.Recovering):
		return protocol.InvalidRequest
	}
	for _, id := range without(isr, p.ISR) {
		if !d.img.ReplicaActive(p, id) {
			return protocol.IneligibleReplica
		}
	}
	for _, member := range asked.NewEpochISR {
		if member.BrokerEpoch != -1 && d.checkBrokerEpoch(member.BrokerID, member.BrokerEpoch) != nil {
			return protocol.IneligibleReplica
		}
	}
	return nil
}
