package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/group"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/txn"
)

// txnOffsetCommit answers TxnOffsetCommit, versions 0–6 (KIP-447). The offsets are pending until
// the marker of their transaction.
func (h *Handler) txnOffsetCommit(ctx context.Context, _ *Request, req *kmsg.TxnOffsetCommitRequest) (kmsg.Response, error) {
	return h.Groups.TxnOffsetCommit(ctx, req, func(partition int32) (storage.TxnCheck, error) {
		return h.enlistOffsets(ctx, req, partition)
	}), nil
}

// enlistOffsets makes sure that a partition of __consumer_offsets is in the transaction. Version 5
// adds it. Before that the client must have sent AddOffsetsToTxn.
func (h *Handler) enlistOffsets(ctx context.Context, req *kmsg.TxnOffsetCommitRequest, partition int32) (storage.TxnCheck, error) {
	p, err := h.Replicas.Partition(group.Topic, partition)
	if err != nil || p.Leads(replica.NoEpoch) != nil {
		return storage.TxnCheck{}, protocol.NotCoordinator
	}
	v2 := req.Version >= 5
	check, known := h.guardTxn(p, record.ProducerInfo{ID: req.ProducerID, Epoch: req.ProducerEpoch, BaseSequence: record.NoSequence}, v2)
	if known {
		return check, nil
	}
	producer := txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	codes := h.Transactions.Enlist(ctx, req.TransactionalID, producer, txn.Partitions{}.Append(group.Topic, partition), v2)
	switch code := codes(group.Topic, partition); {
	case code == protocol.None:
		return check, nil
	case code == protocol.CoordinatorNotAvailable, code == protocol.ConcurrentTransactions && !v2:
		return check, protocol.CoordinatorLoadInProgress // the group's coordinator is the right one
	case code == protocol.TransactionAbortable && req.Version < 4:
		return check, protocol.InvalidTxnState
	default:
		return check, code
	}
}
