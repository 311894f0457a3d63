package txn

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/protocol"
)

// inquireKafka is an inquiry at a broker of Apache Kafka, which would never answer the empty
// AddPartitionsToTxn. Its list of transactions proves nothing, so a suspect that is not on it
// is only reported. partitions is the size of Topic.
func inquireKafka(ctx context.Context, broker kmsg.Requestor, q *inquiry, partitions int32) ([]verdict, error) {
	if err := loadedAtKafka(ctx, broker, q.shards, partitions); err != nil {
		return nil, err
	}
	open, err := openAtKafka(ctx, broker, q.suspects)
	if err != nil {
		return nil, err
	}
	verdicts := slices.Repeat([]verdict{ambiguous}, len(q.suspects))
	for i, x := range q.suspects {
		t, found := open[x.ID]
		has := func(topic kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
			return topic.Topic == x.topic && slices.Contains(topic.Partitions, x.partition)
		}
		if found && (t.ProducerEpoch == x.Epoch || slices.ContainsFunc(t.Topics, has)) {
			verdicts[i] = askAgain
		}
	}
	return verdicts, nil
}

// loadedAtKafka fails unless the broker serves the shards. Its list silently omits one that it
// has yet to take over, but a request for any id of that shard gets an error.
func loadedAtKafka(ctx context.Context, broker kmsg.Requestor, shards []int32, partitions int32) error {
	req, missing := kmsg.NewPtrDescribeTransactionsRequest(), slices.Clone(shards)
	for n := 0; len(missing) > 0 && n < 100*int(partitions); n++ {
		id := strconv.FormatInt(int64(n), 36)
		if i := slices.Index(missing, coordinator.PartitionOf(id, partitions)); i >= 0 {
			req.TransactionalIDs, missing = append(req.TransactionalIDs, id), slices.Delete(missing, i, i+1)
		}
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	for _, t := range resp.TransactionStates {
		if code := protocol.Code(t.ErrorCode); code != protocol.None && code != protocol.TransactionalIDNotFound {
			return code
		}
	}
	return nil
}

// openAtKafka returns the open transactions of the suspects' producers, by producer id.
func openAtKafka(ctx context.Context, broker kmsg.Requestor, suspects []suspect) (map[int64]kmsg.DescribeTransactionsResponseTransactionState, error) {
	list := kmsg.NewPtrListTransactionsRequest()
	list.StateFilters = []string{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"}
	for _, x := range suspects {
		list.ProducerIDFilters = append(list.ProducerIDFilters, x.ID)
	}
	ids, err := list.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if ids.ErrorCode != 0 {
		return nil, protocol.Code(ids.ErrorCode)
	}
	describe := kmsg.NewPtrDescribeTransactionsRequest()
	for _, t := range ids.TransactionStates {
		describe.TransactionalIDs = append(describe.TransactionalIDs, t.TransactionalID)
	}
	described, err := describe.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	open := map[int64]kmsg.DescribeTransactionsResponseTransactionState{}
	for _, t := range described.TransactionStates {
		if t.ErrorCode != 0 {
			return nil, protocol.Code(t.ErrorCode)
		}
		open[t.ProducerID] = t
	}
	return open, nil
}
