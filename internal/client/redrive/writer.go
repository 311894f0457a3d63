package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/record"
)

// writer commits copies and their progress in one transaction. franz-go commits offsets
// only for the members of a group, so this sends the requests itself.
type writer struct {
	client     *kgo.Client
	pace       *client.Pace
	codecs     *record.Codecs
	timeout    time.Duration
	id         string // of the transactions and of the group
	producer   int64
	epoch      int16
	partitions map[client.Partition]*partitionWriter
	// unstored has the other topics whose progress was refused.
	unstored map[string]error
}

// transactionTimeout ends the transaction of a redrive that was killed.
const transactionTimeout = 40 * time.Second

// openWriter fences an earlier or concurrent redrive, and so ends its open transaction.
func openWriter(ctx context.Context, connect client.ConnectFunc, pace *client.Pace, id string, timeout time.Duration) (_ *writer, err error) {
	w := &writer{id: id, pace: pace, timeout: timeout, codecs: record.NewCodecs(), partitions: map[client.Partition]*partitionWriter{}, unstored: map[string]error{}}
	// In these versions the epoch stays the same, and they work at each transaction.version.
	versions := kversion.Stable()
	for key, version := range map[kmsg.Key]int16{kmsg.Produce: 11, kmsg.AddPartitionsToTxn: 3, kmsg.TxnOffsetCommit: 4, kmsg.EndTxn: 4} {
		versions.SetMaxKeyVersion(key.Int16(), version)
	}
	if w.client, err = connect(ctx, kgo.WithHooks(pace), kgo.MaxVersions(versions), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.MetadataMinAge(fetch.Wait/2)); err != nil {
		return nil, err
	}
	if w.producer, w.epoch, err = w.initialize(ctx, id); err != nil {
		w.client.Close()
		return nil, err
	}
	return w, nil
}

// initialize makes the coordinator know a transactional id, or keep it longer.
func (w *writer) initialize(ctx context.Context, id string) (producer int64, epoch int16, _ error) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, int32(transactionTimeout.Milliseconds())
	err := fetch.RetryWithin(ctx, w.timeout, func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, w.client)
		if err == nil {
			producer, epoch, err = resp.ProducerID, resp.ProducerEpoch, kerr.ErrorForCode(resp.ErrorCode)
		}
		return fetch.MayPass(err)
	})
	if err != nil {
		return 0, 0, fmt.Errorf("transactional id %s: %w", id, err)
	}
	return producer, epoch, nil
}

// transact does not stop at the end of ctx: readers without read_committed would see the aborted
// copies too. After an error the writer must not be used again.
func (w *writer) transact(ctx context.Context, bytes int64, fill func(context.Context) error) error {
	return w.pace.Do(ctx, bytes, func() error {
		ctx := context.WithoutCancel(ctx)
		if err := fill(ctx); err != nil {
			_ = w.end(ctx, false) // else its timeout or the next redrive aborts it
			return w.explain(err)
		}
		return w.explain(w.end(ctx, true))
	})
}

func (w *writer) explain(err error) error {
	switch {
	case client.IsCode(err, kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState):
		return fmt.Errorf("another redrive of this group has taken over, or a transaction has timed out (%w)", err)
	case client.IsCode(err, kerr.OffsetMetadataTooLarge):
		return errors.New("too many letters were chosen to store the progress. Redrive all letters, or raise offset.metadata.max.bytes")
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("a transaction got no answer in time")
	}
	return err
}

// addOffsets needs only those of the first topic. The others may be deleted, or not the user's to read.
func (w *writer) addOffsets(ctx context.Context, offsets []kmsg.TxnOffsetCommitRequestTopic) error {
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: w.id, ProducerID: w.producer, ProducerEpoch: w.epoch, Group: w.id}
	commit := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: w.id, ProducerID: w.producer, ProducerEpoch: w.epoch, Group: w.id, Generation: -1,
		Topics: offsets,
	}
	err := fetch.RetryWithin(ctx, w.timeout, func(ctx context.Context) error {
		added, err := add.RequestWith(ctx, w.client)
		if err == nil {
			err = kerr.ErrorForCode(added.ErrorCode)
		}
		if err != nil {
			return fetch.MayPass(err)
		}
		resp, err := commit.RequestWith(ctx, w.client)
		if err != nil {
			return fetch.MayPass(err)
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if refusal := kerr.ErrorForCode(p.ErrorCode); t.Topic == offsets[0].Topic {
					err = cmp.Or(err, refusal)
				} else if client.IsCode(refusal, kerr.TopicAuthorizationFailed, kerr.OffsetMetadataTooLarge) {
					w.unstored[t.Topic] = refusal
				}
			}
		}
		return fetch.MayPass(err)
	})
	if err != nil {
		return fmt.Errorf("the progress in group %s: %w", w.id, err)
	}
	return nil
}

func (w *writer) end(ctx context.Context, commit bool) error {
	req := &kmsg.EndTxnRequest{TransactionalID: w.id, ProducerID: w.producer, ProducerEpoch: w.epoch, Commit: commit}
	return fetch.RetryWithin(ctx, w.timeout, func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, w.client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		return fetch.MayPass(err)
	})
}
