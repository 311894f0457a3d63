package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sendInterval is the time between two sends of the idempotent producer. Requests cost more CPU
// than records do, so a low rate has few of them.
func (l *load) sendInterval() time.Duration {
	const recordsPerSend = 60
	return max(recordsPerSend*time.Second/time.Duration(l.rate), 10*time.Millisecond)
}

// produce writes to plainTopic, and every tenth record to compactedTopic, until writing ends.
// It then waits for the acknowledgements, until ctx ends.
func (l *load) produce(writing, ctx context.Context) error {
	client, err := l.newClient(ctx, kgo.ProducerLinger(time.Millisecond), kgo.MaxBufferedRecords(max(l.rate, 10_000)))
	if err != nil {
		return err
	}
	defer client.Close()
	plain, compacted := l.streamsOf(plainTopic), l.streamsOf(compactedTopic)[0]
	var count int64
	var due float64
	err = every(writing, l.sendInterval(), func() error {
		if l.readersLag() {
			return nil
		}
		for due += float64(l.rate) * l.sendInterval().Seconds(); due >= 1; due-- {
			s := plain[count%partitions]
			if count%10 == 0 {
				s = compacted
			}
			l.send(ctx, client, s)
			count++
		}
		return nil
	})
	return errors.Join(err, client.Flush(ctx))
}

// readersLag reports whether more records could let retention delete some that are still unread.
func (l *load) readersLag() bool {
	for _, r := range l.readers {
		for _, c := range r.cursors {
			if c.Topic == plainTopic && c.sent.Load()-c.position() > l.retainedRecords()/2 {
				return true
			}
		}
	}
	return false
}

// sentHeader has the time of the send in nanoseconds since programStart. A record's timestamp
// has only milliseconds, and follows the steps of the clock.
const sentHeader = "sent"

var programStart = time.Now()

func stamp(r *kgo.Record) *kgo.Record {
	r.Headers = []kgo.RecordHeader{{Key: sentHeader, Value: binary.BigEndian.AppendUint64(nil, uint64(time.Since(programStart)))}}
	return r
}

// age returns the time since stamp, and false for a record without its header.
func age(r *kgo.Record) (time.Duration, bool) {
	if len(r.Headers) != 1 || r.Headers[0].Key != sentHeader || len(r.Headers[0].Value) != 8 {
		return 0, false
	}
	return time.Since(programStart) - time.Duration(binary.BigEndian.Uint64(r.Headers[0].Value)), true
}

// send writes the next record of a stream. The client retries without a limit, so each error
// fails the run.
func (l *load) send(ctx context.Context, client *kgo.Client, s *stream) {
	number := s.sent.Add(1) - 1
	client.Produce(ctx, stamp(s.record(number)), func(r *kgo.Record, err error) {
		switch {
		case ctx.Err() != nil:
		case err != nil:
			l.anomalies.Report("client-failed", "record %d of %v was refused: %v", number, s.Partition, err)
		case r.Offset != number:
			l.anomalies.Report("inconsistent-offsets", "record %d of %v was acknowledged at offset %d", number, s.Partition, r.Offset)
		default:
			took, _ := age(r)
			l.ackTimes.add(took)
			s.acked.Store(number + 1)
			l.acked.Add(1)
		}
	})
}

// transact runs transactions until writing ends. After an error it continues with a new
// client, which ends the open transaction.
func (l *load) transact(writing, ctx context.Context) error {
	streams := l.streamsOf(txnTopic)
	for number := int64(0); writing.Err() == nil; {
		client, err := l.newClient(ctx, kgo.TransactionalID("soak"), kgo.TransactionTimeout(time.Minute))
		if err != nil {
			return err
		}
		err = every(writing, 5*l.sendInterval(), func() error {
			number++
			return l.transaction(ctx, client, streams, number-1)
		})
		client.Close()
		if err != nil && ctx.Err() == nil {
			l.note("the transactional producer", err)
		}
	}
	return nil
}

func (l *load) transaction(ctx context.Context, client *kgo.Client, streams []*stream, number int64) error {
	outcomes := streams[0].outcomes
	if !outcomes.doubt(number) {
		l.anomalies.Report("client-failed", "more than %d transactions have ended with an error", maxDoubtful)
	}
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var records []*kgo.Record
	for _, s := range streams {
		records = append(records, stamp(s.record(number)))
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("transaction %d: %w", number, err)
	}
	for _, s := range streams {
		s.sent.Store(number + 1)
	}
	if err := client.EndTransaction(ctx, kgo.TransactionEndTry(!aborts(number))); err != nil {
		return fmt.Errorf("ending transaction %d: %w", number, err)
	}
	if !outcomes.settle(number) {
		l.anomalies.Report("lost-write", "transaction %d is committed, but a reader has passed it", number)
	}
	if !aborts(number) {
		for _, s := range streams {
			s.acked.Store(number + 1)
		}
		l.acked.Add(int64(len(streams)))
	}
	return nil
}
