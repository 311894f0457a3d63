package client

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Producer is a producer that a partition remembers.
type Producer struct {
	Partition    int32     `json:"partition"`
	ID           int64     `json:"producer_id"`
	Epoch        int16     `json:"producer_epoch"`
	LastSequence int32     `json:"last_sequence"`
	LastWrite    time.Time `json:"last_write"`
	TxnOffset    int64     `json:"transaction_first_offset"` // -1: none is open
}

// ListProducers lists the idempotent and transactional producers of a topic. A partition without a
// leader is an error, which comes with the producers of the other partitions.
func ListProducers(ctx context.Context, cl *kgo.Client, topic string) ([]Producer, []Failure, error) {
	admin := kadm.NewClient(cl)
	found, err := admin.ListTopicsWithInternal(ctx, topic)
	if err = cmp.Or(err, found.Error()); err != nil {
		return nil, nil, FirstError(err)
	}
	producers, failures := []Producer{}, []Failure{}
	var leaderless error
	var led kadm.TopicsSet
	for _, p := range found[topic].Partitions.Sorted() {
		if p.Leader >= 0 {
			led.Add(topic, p.Partition)
		} else {
			leaderless = fmt.Errorf("%s [%d] has no leader, so its producers are unknown: %w", topic, p.Partition, kerr.LeaderNotAvailable)
		}
	}
	if len(led) == 0 { // none would mean all
		return producers, failures, leaderless
	}
	described, err := admin.DescribeProducers(ctx, led)
	if err != nil {
		return nil, nil, FirstError(err)
	}
	for _, partition := range described.SortedPartitions() {
		failures = appendFailure(failures, fmt.Sprintf("%s [%d]", topic, partition.Partition), NewProblem(partition.Err, partition.ErrMessage))
		for _, p := range partition.ActiveProducers.Sorted() {
			at := time.UnixMilli(p.LastTimestamp).UTC()
			producers = append(producers, Producer{p.Partition, p.ProducerID, p.ProducerEpoch, p.LastSequence, at, p.CurrentTxnStartOffset})
		}
	}
	return producers, failures, leaderless
}
