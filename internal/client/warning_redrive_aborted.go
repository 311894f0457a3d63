package client

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/former"
)

// revived warns of the copies whose record may belong to an aborted transaction.
func (r *redrive) revived(ctx context.Context, route *RedriveRoute) Warnings {
	if route.unverified == 0 || r.readsCommitted {
		return nil
	}
	w := Warning{Code: AbortedRecordsExposed, Topic: route.Target, Records: route.unverified, Unknown: true}
	letters := countOf(w.Records, "letter")
	switch used, err := r.usesTransactions(ctx, route.unverifiedIn); {
	case err != nil:
		return Warnings{w.cannotTell(err, "whether %s from %s had a transaction that was aborted", letters, route.Source)}
	case used:
		return Warnings{w.Saying("%s gets %s as committed whose record in %s is gone, and may have been aborted", route.Target, letters, route.Source)}
	}
	return nil
}

// usesTransactions tells whether anything but a redrive has them. It also asks a partition,
// because the cluster lists only the transactional ids that the user may describe.
func (r *redrive) usesTransactions(ctx context.Context, p Partition) (bool, error) {
	listed, err := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, r.client)
	if err == nil {
		err = kerr.ErrorForCode(listed.ErrorCode)
	}
	if err != nil {
		return false, err
	}
	var redrives []int64
	for _, t := range listed.TransactionStates {
		if !strings.HasPrefix(t.TransactionalID, former.RedrivePrefix) {
			return true, nil
		}
		redrives = append(redrives, t.ProducerID)
	}
	producers, err := producersOf(ctx, r.client, p)
	if isCode(err, kerr.UnknownTopicOrPartition) {
		return false, nil
	}
	for _, producer := range producers {
		if producer.CoordinatorEpoch >= 0 && !slices.Contains(redrives, producer.ProducerID) { // it has a marker
			return true, nil
		}
	}
	return false, err
}
