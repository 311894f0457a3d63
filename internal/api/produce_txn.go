package api

import (
	"context"
	"fmt"

	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/txn"
)

// txnBatch is a transactional batch of a Produce request that is not appended yet.
type txnBatch struct {
	at        produceWait
	partition *replica.Partition
	batch     record.Batch
	check     storage.TxnCheck
	known     bool // the coordinator need not be asked
}

func (b *txnBatch) producer() txn.Producer {
	return txn.Producer{ID: b.batch.ProducerID(), Epoch: b.batch.ProducerEpoch()}
}

// guardTxn begins the verification of a transactional write (storage.TxnCheck). known tells that
// the coordinator need not be asked.
func (h *Handler) guardTxn(p *replica.Partition, producer record.ProducerInfo, v2 bool) (check storage.TxnCheck, known bool) {
	if !v2 && !h.Config().Transactions.Verify {
		return check, true
	}
	return p.Log().Guard(producer, v2)
}

// addsPartitions tells whether the request adds its partitions to the transaction (KIP-890).
func (c *produceCall) addsPartitions() bool { return c.version >= 12 }

// hold keeps a transactional batch for appendHeld.
func (c *produceCall) hold(p *replica.Partition, batch record.Batch, at produceWait) error {
	if err := p.TakesProducers(); err != nil { // else the markers of a new leader would fail the check
		return err
	}
	b := txnBatch{at: at, partition: p, batch: batch}
	b.check, b.known = c.h.guardTxn(p, producerOf(batch), c.addsPartitions())
	c.held = append(c.held, b)
	return nil
}

// appendHeld asks the coordinator once for all batches that open the transaction in their
// partition, and appends the batches (T5). The connection waits meanwhile, so the next request
// cannot overtake this one.
func (c *produceCall) appendHeld(ctx context.Context, r *Request) {
	held := c.held
	c.held = held[:0]
	defer clear(held) // the pool must not keep the frame
	producer, mixed := held[0].producer(), false
	var partitions txn.Partitions
	for i := range held {
		mixed = mixed || held[i].producer() != producer
		if tp := held[i].partition.TopicPartition(); !held[i].known {
			partitions = partitions.Append(tp.Topic, tp.Partition)
		}
	}
	var codes txn.Codes
	if len(partitions) > 0 && !mixed {
		codes = c.h.Transactions.Enlist(ctx, *c.request.TransactionalID, producer, partitions, c.addsPartitions())
	}
	for _, b := range held {
		topic := &c.response.Topics[b.at.topic]
		result := &topic.Partitions[b.at.partition]
		var err error
		switch tp := b.partition.TopicPartition(); {
		case mixed:
			err = errMixedProducers
		case !b.known:
			err = c.unverified(codes(tp.Topic, tp.Partition))
		}
		if err == nil {
			err = c.write(r, result, b.partition, b.batch, b.check, b.at)
		}
		if err != nil {
			c.fail(topic, result, err)
			c.h.refusedRecords(r, b.partition.TopicPartition().Topic, err)
			continue
		}
		b.partition.Log().NoteClient(producer.ID, r.client(), r.Principal)
	}
}

// client names the sender as id@host. All transactions of a connection share the string.
func (r *Request) client() string {
	if s := r.Session; s.client == "" {
		quoted := fmt.Sprintf("%.80q", r.Header.ClientID) // short, and safe for a terminal
		s.client = quoted[1:len(quoted)-1] + "@" + s.Peer.Addr().Unmap().String()
	}
	return r.Session.client
}

// transactionTooLarge is what POLICY_VIOLATION means if it comes from a transaction coordinator.
const transactionTooLarge = "The transaction has more topics or partitions than its coordinator can store. Use several smaller transactions."

var errMixedProducers = protocol.Errorf(protocol.InvalidProducerIDMapping, "Transactional records contained more than one producer ID")

// unverified translates the coordinator's answer to an error that the client's version knows.
func (c *produceCall) unverified(code protocol.Code) error {
	switch {
	case code == protocol.None:
		return nil
	case code == protocol.PolicyViolation:
		return protocol.Errorf(code, transactionTooLarge)
	case code == protocol.TransactionAbortable && c.version < 11:
		return protocol.Errorf(protocol.InvalidTxnState, "Partition was not added to the transaction")
	case code == protocol.CoordinatorNotAvailable, code == protocol.ConcurrentTransactions && !c.addsPartitions():
		// Every client retries this code and knows that nothing was written.
		return protocol.Errorf(protocol.NotEnoughReplicas, "Unable to verify the partition has been added to the transaction. Underlying error: %v", code)
	}
	return code
}
