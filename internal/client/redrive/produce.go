package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/record"
	"ottla/internal/xsync"
)

// The writer sends its own batches, one at a time to each partition. So it knows of each copy whether
// it is written. A batch that is refused is halved until the record at fault is alone.
//
// Rejected: franz-go's producer. A refusal fails all records of the partition, and its limit for a
// batch applies before compression.

// partitionWriter writes the copies for one partition of a target.
type partitionWriter struct {
	*writer
	client.Partition
	leader   int32 // -1: not known
	sequence int32
	// letters are those of the open transaction.
	letters []*letter
}

const partitionsAtOnce = 16

// produce gives the letters their outcomes. Without skipRefused a partition stops at a refused one.
// After an error it is not known which copies are written.
func (w *writer) produce(ctx context.Context, letters []*letter, skipRefused bool) error {
	var writers []*partitionWriter
	for _, l := range letters {
		to := client.Partition{Topic: l.again.Topic, Number: l.again.Partition}
		p := cmp.Or(w.partitions[to], &partitionWriter{writer: w, Partition: to, leader: -1})
		if w.partitions[to] = p; p.letters == nil {
			writers = append(writers, p)
		}
		p.letters = append(p.letters, l)
	}
	if err := w.addPartitions(ctx, writers); err != nil {
		return err
	}
	return xsync.Each(ctx, partitionsAtOnce, writers, func(ctx context.Context, p *partitionWriter) error {
		defer func() { p.letters = nil }()
		if _, err := p.write(ctx, p.letters, skipRefused); err != nil {
			return fmt.Errorf("writing to %s: %w", p.Topic, err)
		}
		return nil
	})
}

func (w *writer) addPartitions(ctx context.Context, writers []*partitionWriter) error {
	if len(writers) == 0 {
		return nil
	}
	req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: w.id, ProducerID: w.producer, ProducerEpoch: w.epoch}
	for _, p := range writers {
		i := slices.IndexFunc(req.Topics, func(t kmsg.AddPartitionsToTxnRequestTopic) bool { return t.Topic == p.Topic })
		if i < 0 {
			i, req.Topics = len(req.Topics), append(req.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: p.Topic})
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p.Number)
	}
	return fetch.RetryWithin(ctx, w.timeout, func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, w.client)
		if err != nil {
			return fetch.MayPass(err)
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil && !client.IsCode(err, kerr.OperationNotAttempted) {
					return fetch.MayPass(fmt.Errorf("writing to %s: %w", t.Topic, err))
				}
			}
		}
		return nil
	})
}

// write tells whether later letters may follow.
func (p *partitionWriter) write(ctx context.Context, letters []*letter, skipRefused bool) (goOn bool, _ error) {
	offset, refusal, err := p.send(ctx, letters)
	switch {
	case err != nil:
		return false, err
	case refusal == nil:
		for i, l := range letters {
			l.outcome, l.again.Offset = letterCopied, offset+int64(i)
		}
		return true, nil
	case !isRecordRefused(refusal):
		letters[0].outcome, letters[0].why = letterBlocked, fmt.Errorf("%s takes no records: %w", p.Topic, refusal)
		return false, nil
	case len(letters) == 1:
		letters[0].outcome, letters[0].why = letterRefused, fmt.Errorf("%s refuses it: %w", p.Topic, refusal)
		return skipRefused, nil
	}
	half := len(letters) / 2
	if goOn, err := p.write(ctx, letters[:half], skipRefused); !goOn {
		return false, err
	}
	return p.write(ctx, letters[half:], skipRefused)
}

func isRecordRefused(err error) bool {
	return client.IsCode(err, kerr.InvalidRecord, kerr.MessageTooLarge, kerr.RecordListTooLarge)
}

// send writes one batch. After a refusal it is certain that the batch is not in the log.
func (p *partitionWriter) send(ctx context.Context, letters []*letter) (offset int64, refusal, _ error) {
	batch, err := p.build(letters)
	if err != nil {
		return 0, nil, err
	}
	sent := 0
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout) // a batch may have to wait for the throttle of the one before
	defer cancel()
	err = fetch.Retry(ctx, p.timeout, func() (err error) {
		if err = p.findLeader(ctx); err != nil {
			return err
		}
		sent++
		if offset, err = p.request(ctx, batch); errors.As(err, new(*fetch.UnavailableError)) {
			p.leader = -1
		}
		return err
	})
	switch {
	case err == nil:
		p.sequence = record.IncrementSequence(p.sequence, int32(len(letters)))
	case sent > 1: // an earlier attempt may have written it
		err = fmt.Errorf("the letters from %s on: %w", letters[0].id, err)
	case isRecordRefused(err), client.IsCode(err, kerr.PolicyViolation, kerr.TopicAuthorizationFailed, kerr.InvalidTopicException):
		return 0, err, nil
	}
	return offset, nil, err
}

// build compresses a batch like the first of its records that was compressed.
func (p *partitionWriter) build(letters []*letter) (record.Batch, error) {
	o := record.BuilderOptions{
		Producer: &record.ProducerInfo{ID: p.producer, Epoch: p.epoch, BaseSequence: p.sequence}, Transactional: true,
		LeaderEpoch: -1, Level: record.DefaultLevel, Codecs: p.codecs,
	}
	for _, l := range letters {
		o.Compression = cmp.Or(o.Compression, l.codec)
	}
	b, now := record.NewBuilder(o), time.Now().UnixMilli()
	for _, l := range letters {
		b.Append(now, l.again.Key, l.again.Value, client.RecordHeaders(l.again)...)
	}
	return b.Build()
}

func (p *partitionWriter) findLeader(ctx context.Context) error {
	if p.leader >= 0 {
		return nil
	}
	t, err := client.TopicMetadata(ctx, p.client, p.Topic)
	for _, state := range t.Partitions {
		if state.Partition == p.Number {
			p.leader = state.Leader
		}
	}
	if err == nil && p.leader < 0 {
		return &fetch.UnavailableError{Err: fmt.Errorf("partition %d has no leader", p.Number)}
	}
	return err
}

func (p *partitionWriter) request(ctx context.Context, batch record.Batch) (offset int64, _ error) {
	req := &kmsg.ProduceRequest{TransactionID: &p.id, Acks: -1, TimeoutMillis: int32(min(p.timeout, transactionTimeout).Milliseconds())}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Number, Records: batch}}}}
	resp, err := req.RequestWith(ctx, p.client.Broker(int(p.leader)))
	if err != nil {
		return 0, fetch.MayPass(err)
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, fmt.Errorf("broker %d has not answered for partition %d", p.leader, p.Number)
	}
	answer := &resp.Topics[0].Partitions[0]
	if len(answer.ErrorRecords) > 0 {
		answer.ErrorMessage = cmp.Or(answer.ErrorRecords[0].ErrorMessage, answer.ErrorMessage)
	}
	return answer.BaseOffset, fetch.MayPass(client.ErrorForCode(answer.ErrorCode, answer.ErrorMessage))
}
