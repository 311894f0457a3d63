package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meter"
	"ottla/internal/protocol"
	"ottla/internal/txn"
)

// addPartitionsToTxn answers AddPartitionsToTxn. Clients send versions 0–3 for one transaction.
// Brokers send 4 and 5, to add for a client, to verify (KIP-890), or to find hanging transactions.
func (h *Handler) addPartitionsToTxn(ctx context.Context, r *Request, req *kmsg.AddPartitionsToTxnRequest) (kmsg.Response, error) {
	if req.Version < 4 {
		return h.addForClient(ctx, r, req), nil
	}
	if len(req.Transactions) == 0 {
		if inquiry, ok := r.privateTag(req, txn.InquiryTag); ok {
			return h.Transactions.Inquire(ctx, inquiry), nil
		}
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	for i := range req.Transactions {
		if err := r.Meter.Charge(shardCall); err != nil {
			return nil, err
		}
		resp.Transactions = append(resp.Transactions, h.addForBroker(ctx, &req.Transactions[i]))
	}
	return resp, nil
}

// shardCall is what a call of a coordinator or an append costs on a meter.
const shardCall = 16 * meter.Lookup

func (h *Handler) addForClient(ctx context.Context, r *Request, req *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	add := txn.Add{ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}}
	for _, t := range req.Topics {
		add.Partitions = add.Partitions.Append(t.Topic, t.Partitions...)
	}
	codes := txn.Codes(refuseInternalTopics)
	if !slices.ContainsFunc(add.Partitions, func(t kmsg.TxnMetadataValueTopic) bool { return isInternalTopic(t.Topic) }) {
		codes = h.addWithinQuota(ctx, r, add)
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	for _, t := range add.Partitions {
		results := make([]kmsg.AddPartitionsToTxnResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			results[i].Partition, results[i].ErrorCode = p, fencedCode(codes(t.Topic, p), req.Version >= 2)
		}
		resp.Topics = append(resp.Topics, kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic, Partitions: results})
	}
	return resp
}

// refuseInternalTopics answers a client that names an internal topic.
func refuseInternalTopics(topic string, _ int32) protocol.Code {
	if isInternalTopic(topic) {
		return protocol.TopicAuthorizationFailed
	}
	return protocol.OperationNotAttempted
}

func (h *Handler) addForBroker(ctx context.Context, req *kmsg.AddPartitionsToTxnRequestTransaction) kmsg.AddPartitionsToTxnResponseTransaction {
	add := txn.Add{ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, V2: true, VerifyOnly: req.VerifyOnly}
	for _, t := range req.Topics {
		add.Partitions = add.Partitions.Append(t.Topic, t.Partitions...)
	}
	codes := h.Transactions.Add(ctx, add)
	resp := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: req.TransactionalID}
	for _, t := range add.Partitions {
		results := make([]kmsg.AddPartitionsToTxnResponseTransactionTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			results[i].Partition, results[i].ErrorCode = p, int16(codes(t.Topic, p))
		}
		resp.Topics = append(resp.Topics, kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: t.Topic, Partitions: results})
	}
	return resp
}
