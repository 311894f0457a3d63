package txn

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/protocol"
)

const kafkaShards = 50

// emptyKafka answers as a broker of Kafka that has loaded these shards, without a transaction.
type emptyKafka []int32

func (k emptyKafka) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	describe, ok := req.(*kmsg.DescribeTransactionsRequest)
	if !ok {
		return req.ResponseKind(), nil
	}
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	for _, id := range describe.TransactionalIDs {
		code := protocol.NotCoordinator
		if slices.Contains(k, coordinator.PartitionOf(id, kafkaShards)) {
			code = protocol.TransactionalIDNotFound
		}
		resp.TransactionStates = append(resp.TransactionStates, kmsg.DescribeTransactionsResponseTransactionState{ErrorCode: int16(code)})
	}
	return resp, nil
}

// A transaction is not reported as hanging while its coordinator moves to a broker of Kafka.
func TestKafkaTakesOverAShard(t *testing.T) {
	for shard := int32(1); shard < kafkaShards; shard++ {
		q := &inquiry{shards: []int32{0, shard}, suspects: make([]suspect, 1)}
		if got, err := inquireKafka(t.Context(), emptyKafka{0}, q, kafkaShards); !errors.Is(err, protocol.NotCoordinator) {
			t.Fatalf("before shard %d is loaded: %v, %v", shard, got, err)
		}
		if got, err := inquireKafka(t.Context(), emptyKafka{0, shard}, q, kafkaShards); !slices.Equal(got, []verdict{ambiguous}) {
			t.Fatalf("after shard %d is loaded: %v, %v", shard, got, err)
		}
	}
}
