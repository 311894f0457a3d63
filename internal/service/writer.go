package service

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
)

// Write appends a batch to a partition on any broker, with acks=all. After an error it may or
// may not be there. It has the rights of the broker, so the caller must check those of its user.
func (h *Host) Write(ctx context.Context, topic *metadata.Topic, partition int32, batch record.Batch, timeout time.Duration) error {
	leader, err := leaderOf(topic, partition)
	if err != nil {
		return err
	}
	if leader == h.NodeID {
		return h.append(ctx, topic, partition, batch, timeout)
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = replica.AcksAll, int32(timeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic.Name, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}
	resp, err := req.RequestWith(ctx, broker{h, leader})
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errNoPartition
	}
	if code := protocol.Code(resp.Topics[0].Partitions[0].ErrorCode); code != protocol.None {
		return code
	}
	return nil
}

func (h *Host) append(ctx context.Context, topic *metadata.Topic, partition int32, batch record.Batch, timeout time.Duration) error {
	p, err := h.Replicas.Partition(topic.Name, partition)
	if err != nil {
		return err
	}
	if p.TopicPartition().TopicID != topic.ID {
		return protocol.InconsistentTopicID
	}
	return Append(ctx, p, replica.NoEpoch, batch, timeout)
}

// Append is Write for a partition that this node leads, in a leader epoch or replica.NoEpoch.
func Append(ctx context.Context, p *replica.Partition, leaderEpoch int32, batch record.Batch, timeout time.Duration) error {
	appended, err := p.AppendInEpoch(leaderEpoch, batch, replica.AppendOptions{Acks: replica.AcksAll, Origin: record.Client})
	if err != nil {
		return err
	}
	pending := replica.NewPending()
	i := pending.Add(p, appended)
	select {
	case <-pending.Start(timeout):
		return pending.Err(i)
	case <-ctx.Done():
		pending.Cancel()
		return ctx.Err()
	}
}
