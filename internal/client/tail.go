package client

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/record"
)

// A bounded read ends at a record at or after the bound. After compaction there may be
// none: a partition can end in gaps or empty batches, which the client skips silently.
// It also skips aborted records, whose marker may be behind an open transaction.
// So the leader is queried directly when nothing arrives for a while.

// CheckTails stops reading each partition that has no more records before its bound.
func (r *Reader) CheckTails(ctx context.Context) error {
	began := time.Now()
	for p, plan := range r.Left {
		if plan.Until < 0 {
			continue
		}
		if time.Since(began) > IdleTime {
			break // each fetch of evicted records waits; the next call has another order
		}
		empty, err := r.tailIsEmpty(ctx, p, plan)
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the caller sees that the read has ended
		}
		if err != nil {
			return fmt.Errorf("%s [%d]: %w", p.Topic, p.Number, err)
		}
		if empty {
			r.Drop(p)
		}
	}
	return nil
}

// tailIsEmpty fetches from the leader at the next offset and reports whether no
// records remain.
func (r *Reader) tailIsEmpty(ctx context.Context, p Partition, plan *OffsetRange) (bool, error) {
	leader, epoch := r.leader(p)
	if leader < 0 {
		return false, nil // the client is looking for one
	}
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes, req.IsolationLevel = 1<<20, r.Client.OptValue(kgo.FetchIsolationLevel).(int8)
	protocol.AddToFetch(req, protocol.FetchFrom{Topic: p.Topic, TopicID: plan.TopicID, Partition: p.Number, LeaderEpoch: epoch, Offset: plan.Next, MaxBytes: req.MaxBytes})
	resp, err := r.Client.Broker(int(leader)).RetriableRequest(ctx, req)
	if err != nil {
		return false, err
	}
	fetch := resp.(*kmsg.FetchResponse)
	if fetch.ErrorCode != 0 || len(fetch.Topics) != 1 || len(fetch.Topics[0].Partitions) != 1 {
		return false, kerr.ErrorForCode(fetch.ErrorCode)
	}
	got := fetch.Topics[0].Partitions[0]
	if got.ErrorCode != 0 || got.HighWatermark < plan.Until || req.IsolationLevel != 0 && got.LastStableOffset < plan.Until {
		return false, nil // the client gets the same error and handles it
	}
	next, records := skipEmpty(got.RecordBatches, plan.Next)
	if records && len(got.AbortedTransactions) > 0 {
		next, records = r.skipAborted(&got, next)
	}
	plan.Next = next
	return !records && (next >= plan.Until || len(got.RecordBatches) == 0 && !IsEvicted(ctx, r.Client, p, next)), nil
}

// skipEmpty skips leading batches without records. It returns the offset after them,
// and whether a batch with records follows.
func skipEmpty(batches []byte, next int64) (int64, bool) {
	for len(batches) >= record.HeaderLen {
		header := record.Batch(batches) // the last batch may be cut
		if header.Count() != 0 {
			return next, true
		}
		next = header.NextOffset()
		var err error
		if _, batches, err = record.Next(batches); err != nil {
			break
		}
	}
	return next, false
}

// skipAborted is skipEmpty for an answer that may have only aborted records.
func (r *Reader) skipAborted(got *kmsg.FetchResponseTopicPartition, next int64) (int64, bool) {
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, IsolationLevel: kgo.ReadCommitted(), Offset: next}
	left, after := kgo.ProcessFetchPartition(opts, got, r.Client.OptValue(kgo.WithDecompressor).(kgo.Decompressor), nil)
	if len(left.Records) > 0 || left.Err != nil {
		return next, true
	}
	return after, false
}

// Drop stops reading a partition.
func (r *Reader) Drop(p Partition) {
	delete(r.Left, p)
	if r.Stop != nil {
		r.Stop(p)
		return
	}
	r.Client.RemoveConsumePartitions(map[string][]int32{p.Topic: {p.Number}})
}

// bounded reports whether any remaining partition has a bound.
func (r *Reader) bounded() bool {
	for _, plan := range r.Left {
		if plan.Until >= 0 {
			return true
		}
	}
	return false
}

// poll waits for records, with a timeout if the read is bounded.
func (r *Reader) poll(ctx context.Context) (kgo.Fetches, bool) {
	if !r.bounded() {
		return r.Client.PollFetches(ctx), false
	}
	return Poll(ctx, r.Client)
}
