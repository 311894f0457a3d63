package client

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/config"
)

// AbortWarnings returns the warnings of AbortTxn, or the error with which it would fail.
func AbortWarnings(ctx context.Context, cl *kgo.Client, id string) (all Warnings, _ error) {
	t, err := findOngoingTxn(ctx, cl, id)
	if err != nil {
		return nil, err
	}
	for _, topic := range slices.Sorted(maps.Keys(t.Topics)) {
		if !config.IsInternal(topic) {
			w := Warning{Code: TransactionAborted, Topic: topic}
			all = append(all, w.Saying("the records that %s has written to %s and not committed are aborted", id, topic))
		}
	}
	return all, nil
}

// AbortHangingWarnings is the same for AbortHangingTxn.
func AbortHangingWarnings(ctx context.Context, cl *kgo.Client, in Partition, firstOffset int64) (Warnings, error) {
	t, err := findHangingTxn(ctx, cl, in, firstOffset)
	if err != nil {
		return nil, err
	}
	w := Warning{Code: TransactionAborted, Topic: t.Topic}
	return Warnings{w.Saying("the records of producer %d in %s [%d] are aborted from offset %d on", t.ProducerID, t.Topic, t.Partition, t.FirstOffset)}, nil
}
