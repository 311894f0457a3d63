package txn

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// inquireKafka is an inquiry at a broker of Apache Kafka, which would never answer the empty
// AddPartitionsToTxn. Its list of transactions proves nothing, so a suspect that is not on it
// is only reported.
func inquireKafka(ctx context.Context, broker kmsg.Requestor, suspects []suspect) ([]verdict, error) {
	open, err := openAtKafka(ctx, broker, suspects)
	if err != nil {
		return nil, err
	}
	verdicts := slices.Repeat([]verdict{ambiguous}, len(suspects))
	for i, x := range suspects {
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
