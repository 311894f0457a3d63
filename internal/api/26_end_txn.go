package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/txn"
)

// endTxn answers EndTxn, versions 0–5. Version 5 raises the producer's epoch (KIP-890).
func (h *Handler) endTxn(ctx context.Context, r *Request, req *kmsg.EndTxnRequest) (kmsg.Response, error) {
	next, code := h.Transactions.End(ctx, txn.End{
		ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
		Commit: req.Commit, V2: req.Version >= 5, MayEndBeforeProduce: r.Session.ClientSoftwareName == "apache-kafka-java",
	})
	// librdkafka also aborts a transaction that a quota has kept from beginning, and an error would be fatal to it.
	if req.Commit {
		r.Session.space.refused = nil
	} else if p := r.Session.space.refused; code == protocol.InvalidTxnState && p != nil && *p == (txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}) {
		code = protocol.None
	}
	return &kmsg.EndTxnResponse{ErrorCode: fencedCode(code, req.Version >= 2), ProducerID: next.ID, ProducerEpoch: next.Epoch}, nil
}
