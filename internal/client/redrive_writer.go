package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// redriveWriter commits copies and their progress in one transaction. franz-go commits offsets
// only for the members of a group, so this sends those requests itself.
type redriveWriter struct {
	client   *kgo.Client
	refusals Refusals
	timeout  time.Duration
	id       string // of the transactions and of the group
	producer int64
	epoch    int16
	// batchBytes has the max.message.bytes of the targets, as int32.
	batchBytes sync.Map
}

// open fences an earlier or concurrent redrive, and so ends its open transaction.
func (w *redriveWriter) open(ctx context.Context, connect ConnectFunc) (err error) {
	// In these versions the epoch stays the same, and they work at each transaction.version.
	versions := kversion.Stable()
	for key, version := range map[kmsg.Key]int16{kmsg.Produce: 11, kmsg.TxnOffsetCommit: 4, kmsg.EndTxn: 4} {
		versions.SetMaxKeyVersion(key.Int16(), version)
	}
	w.client, err = w.refusals.Connect(ctx, connect, kgo.TransactionalID(w.id), kgo.MaxVersions(versions), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytesFn(w.maxBatchBytes), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(fetchRetryPause))
	if err != nil {
		return err
	}
	err = retryWithin(ctx, w.timeout, func(ctx context.Context) (err error) {
		w.producer, w.epoch, err = w.client.ProducerID(ctx)
		return mayPass(err)
	})
	if err != nil {
		w.client.Close()
		return fmt.Errorf("transactional id %s: %w", w.id, err)
	}
	return nil
}

func (w *redriveWriter) maxBatchBytes(topic string) int32 {
	if limit, known := w.batchBytes.Load(topic); known {
		return limit.(int32)
	}
	return MaxBatchBytes
}

// initialize makes the coordinator know a transactional id, or keep it longer.
func (w *redriveWriter) initialize(ctx context.Context, id string) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, 1000
	err := retryWithin(ctx, w.timeout, func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, w.client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		return mayPass(err)
	})
	if err != nil {
		return fmt.Errorf("transactional id %s: %w", id, err)
	}
	return nil
}

// commit does not stop at the end of ctx: readers without read_committed would see the aborted
// copies too. After an error the writer must not be used again.
func (w *redriveWriter) commit(ctx context.Context, copies []*kgo.Record, offsets kmsg.TxnOffsetCommitRequestTopic) error {
	ctx = context.WithoutCancel(ctx)
	err := w.produce(ctx, copies)
	if err == nil {
		err = w.addOffsets(ctx, offsets)
	}
	if err != nil {
		_ = w.end(ctx, false) // else its timeout or the next redrive aborts it
		return w.explain(err)
	}
	if len(copies) == 0 { // the client knows of no transaction
		return w.explain(w.end(ctx, true))
	}
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	return w.explain(w.client.EndTransaction(ctx, kgo.TryCommit))
}

func (w *redriveWriter) explain(err error) error {
	switch {
	case isCode(err, kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState):
		return fmt.Errorf("another redrive of this group has taken over, or a transaction has timed out (%w)", err)
	case isCode(err, kerr.OffsetMetadataTooLarge):
		return errors.New("the progress cannot hold more chosen letters: redrive all letters, or raise offset.metadata.max.bytes")
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("a transaction got no answer within %v", w.timeout)
	}
	return err
}

func (w *redriveWriter) produce(ctx context.Context, copies []*kgo.Record) error {
	if len(copies) == 0 {
		return nil
	}
	if err := w.client.BeginTransaction(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	results := make(chan error, len(copies))
	for _, r := range copies {
		w.client.Produce(ctx, r, func(r *kgo.Record, err error) {
			if _, err = w.refusals.Explain(r, err); err != nil {
				err = fmt.Errorf("writing to %s: %w", r.Topic, err)
			}
			results <- err
		})
	}
	if err := w.client.Flush(ctx); err != nil {
		return err
	}
	var first error
	for range copies {
		first = cmp.Or(first, <-results)
	}
	return first
}

// addOffsets has the epoch of open. So it fails if the client has taken a later one by itself.
func (w *redriveWriter) addOffsets(ctx context.Context, offsets kmsg.TxnOffsetCommitRequestTopic) error {
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: w.id, ProducerID: w.producer, ProducerEpoch: w.epoch, Group: w.id}
	commit := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: w.id, ProducerID: w.producer, ProducerEpoch: w.epoch, Group: w.id, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{offsets},
	}
	err := retryWithin(ctx, w.timeout, func(ctx context.Context) error {
		added, err := add.RequestWith(ctx, w.client)
		if err == nil {
			err = kerr.ErrorForCode(added.ErrorCode)
		}
		if err != nil {
			return mayPass(err)
		}
		resp, err := commit.RequestWith(ctx, w.client)
		if err != nil {
			return mayPass(err)
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		return mayPass(err)
	})
	if err != nil {
		return fmt.Errorf("the progress in group %s: %w", w.id, err)
	}
	return nil
}

func (w *redriveWriter) end(ctx context.Context, commit bool) error {
	req := &kmsg.EndTxnRequest{TransactionalID: w.id, ProducerID: w.producer, ProducerEpoch: w.epoch, Commit: commit}
	return retryWithin(ctx, w.timeout, func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, w.client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		return mayPass(err)
	})
}
