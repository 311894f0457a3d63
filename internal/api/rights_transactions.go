package api

import (
	"encoding/binary"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/acl"
	"ottla/internal/protocol"
)

// initProducerIDRights is Write on the transactional id. Without one it is Write
// on any topic, or IdempotentWrite on the cluster (KIP-679).
var initProducerIDRights = needs(typed(func(g *guard, req *kmsg.InitProducerIDRequest) error {
	switch {
	case req.TransactionalID != nil:
		return onTransactionalID(acl.Write)(g)
	case g.h.Authorizer.ProbeAny(g.r.caller(), acl.Write, acl.Topic):
		return nil
	}
	return g.require(acl.IdempotentWrite, acl.Cluster, acl.ClusterName)
}))

// addPartitionsToTxnRights is Write on the transactional id and on all topics. If
// one topic is denied, none is added. Only brokers send version 4 and later.
var addPartitionsToTxnRights = needs(typed(func(g *guard, req *kmsg.AddPartitionsToTxnRequest) error {
	if req.Version >= 4 {
		return clusterAction(g)
	}
	if err := onTransactionalID(acl.Write)(g); err != nil {
		return err
	}
	denied := sift(g.r.Meter, fieldsOf(&req.Topics), func(t reflect.Value) error { return g.requireTopic(acl.Write, t) })
	if len(denied) == 0 {
		return g.r.Meter.Err()
	}
	g.instead = refusal(g.r.Meter, req, protocol.OperationNotAttempted)
	denied.appendTo(g.r.Meter, fieldsOf(g.instead).FieldByName("Topics"))
	return protocol.TopicAuthorizationFailed
}))

// describedTransactions requires Describe on each transactional id, and leaves out
// the topics that the sender may not describe.
func describedTransactions(g *guard) error {
	g.each("TransactionalIDs", "TransactionStates", func(id reflect.Value) error {
		return g.require(acl.Describe, acl.TransactionalID, id.String())
	})
	amend(g, func(resp *kmsg.DescribeTransactionsResponse) {
		for i := range resp.TransactionStates {
			g.dropHiddenTopics(fieldsOf(&resp.TransactionStates[i]))
		}
	})
	return nil
}

// listedTransactions leaves out the transactional ids that the sender may not
// describe. It says for which of the named producers it has done so, or their transactions would seem to hang.
func listedTransactions(g *guard) error {
	req, _ := g.r.decoded.(*kmsg.ListTransactionsRequest)
	amend(g, func(resp *kmsg.ListTransactionsResponse) {
		var hidden []byte
		resp.TransactionStates = slices.DeleteFunc(resp.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) bool {
			hides := g.hides(acl.TransactionalID, s.TransactionalID)
			if hides && req != nil && len(req.ProducerIDFilters) > 0 {
				hidden = binary.BigEndian.AppendUint64(hidden, uint64(s.ProducerID))
			}
			return hides
		})
		if hidden != nil {
			resp.UnknownTags.Set(protocol.HiddenTag, hidden)
		}
	})
	return nil
}
