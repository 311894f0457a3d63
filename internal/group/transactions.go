package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/protocol"
	"ottla/internal/storage"
)

// TxnOffsetCommit answers TxnOffsetCommit, versions 0–6. It is OffsetCommit in a batch of the
// producer's transaction. enlist first makes sure that the transaction includes the group's
// partition of Topic.
func (c *Coordinator) TxnOffsetCommit(ctx context.Context, req *kmsg.TxnOffsetCommitRequest, enlist func(partition int32) (storage.TxnCheck, error)) *kmsg.TxnOffsetCommitResponse {
	answer := c.commitKnown(asOffsetCommit(req), func(known *kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, error) {
		if req.Group == "" {
			return nil, protocol.InvalidGroupID
		}
		check, err := enlist(c.Partition(req.Group))
		if err != nil {
			return nil, err
		}
		return ask[*kmsg.OffsetCommitResponse](ctx, c, req.Group, func(m *Machine, at coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return m.commitOffsets(at, to, known, &coordinator.Transaction{ProducerID: req.ProducerID, Epoch: req.ProducerEpoch, Check: check})
		})
	})
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range answer.Topics {
		results := make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			results[i].Partition, results[i].ErrorCode = p.Partition, int16(txnCommitCode(protocol.Code(p.ErrorCode), req.Version))
		}
		resp.Topics = append(resp.Topics, kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: results})
	}
	return resp
}

func asOffsetCommit(req *kmsg.TxnOffsetCommitRequest) *kmsg.OffsetCommitRequest {
	commit := &kmsg.OffsetCommitRequest{
		Version: 9, // topics by name, no retention time
		Group:   req.Group, Generation: req.Generation, MemberID: req.MemberID, InstanceID: req.InstanceID,
		Topics: make([]kmsg.OffsetCommitRequestTopic, len(req.Topics)),
	}
	for i, t := range req.Topics {
		offsets := make([]kmsg.OffsetCommitRequestTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			offsets[j] = kmsg.OffsetCommitRequestTopicPartition{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata}
		}
		commit.Topics[i] = kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: offsets}
	}
	if req.Version >= 6 {
		commit.Version = 10 // topics by id (KIP-1319)
	}
	return commit
}

// txnCommitCode replaces the codes that producers do not know.
func txnCommitCode(code protocol.Code, version int16) protocol.Code {
	switch {
	case (code == protocol.StaleMemberEpoch || code == protocol.GroupIDNotFound) && version < 6:
		return protocol.IllegalGeneration
	case code == protocol.CoordinatorLoadInProgress && version < 2: // KAFKA-7296
		return protocol.CoordinatorNotAvailable
	}
	return code
}

// WriteMarker starts to end a transaction in a partition of Topic. wait returns when the marker is
// committed and the groups have its offsets (KAFKA-17507).
func (c *Coordinator) WriteMarker(ctx context.Context, partition int32, end *coordinator.Transaction) (wait func() error) {
	call := c.runtime.Begin(ctx, partition, func(_ *Machine, _ coordinator.Moment, to coordinator.Ticket) coordinator.Output {
		out := coordinator.Answer(to, nil)
		out.Txn = end
		return out
	})
	return func() error {
		_, err := call.Wait()
		return err
	}
}
