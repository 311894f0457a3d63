package bench

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/xsync"
)

// Transactions is a load of transactions. Result.Requests counts them.
type Transactions struct {
	Topic      string
	Partitions int32
	// Records is the number of records in a transaction, at least 1. They go to the partitions in turn.
	Records, RecordBytes int
	// Rate is in transactions per second over all producers; 0: one after the other.
	Rate float64
	Span Span
}

// Producer runs one transaction after the other. It is a ClientProducer or a RawProducer. Every
// call gets the same context, which is done when the load is over.
type Producer interface {
	// produce begins a transaction, and returns when the records are acknowledged. They are of
	// one topic.
	produce(ctx context.Context, records []*kgo.Record) error
	end(ctx context.Context, commit bool) error
}

// Run runs the load.
func (l *Transactions) Run(ctx context.Context, producers []Producer, report func(Progress)) (*Result, error) {
	left := allowance{span: &l.Span}
	count, size := int64(l.Records), int64(l.Records*l.RecordBytes)
	return run(ctx, l.Span, len(producers), report, func(ctx context.Context, m *meter, number int) error {
		late, cancel := lingering(ctx)
		defer cancel()
		values, records, partition := newValues(l.RecordBytes), make([]*kgo.Record, l.Records), int32(number)
		for pace := newPace(l.Rate, number, len(producers)); ; {
			due, ended := pace.due(ctx, func() error { return nil })
			if ended != nil || !left.take(count, size) {
				return nil // the span is over
			}
			for i := range records {
				partition = (partition + 1) % l.Partitions
				records[i] = &kgo.Record{Topic: l.Topic, Partition: partition, Value: values.next()}
			}
			err := producers[number].produce(late, records)
			commitBegan := time.Now()
			if err := cmp.Or(err, producers[number].end(late, err == nil)); err != nil {
				return err
			}
			m.observe(&m.commit, number, commitBegan)
			m.done(number, due, count, size)
		}
	})
}

// ClientProducer uses franz-go. The client needs a transactional id and the manual partitioner.
type ClientProducer struct{ Client *kgo.Client }

func (p ClientProducer) produce(ctx context.Context, records []*kgo.Record) error {
	if err := p.Client.BeginTransaction(); err != nil {
		return err
	}
	if err := p.Client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	return AwaitPartition(ctx, p.Client, records[0].Topic, records[0].Partition)
}

func (p ClientProducer) end(ctx context.Context, commit bool) error {
	return p.Client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

// AwaitPartition waits until a client knows the leader of a partition that it has written to. Call
// it before a commit. franz-go 1.22 sends a topic's first records before it lists the partitions.
// A commit in between finds none, sends an abort, and returns no error.
func AwaitPartition(ctx context.Context, client *kgo.Client, topic string, partition int32) error {
	for {
		if leader, _, _ := client.PartitionLeader(topic, partition); leader >= 0 {
			return nil
		}
		if !xsync.Sleep(ctx, time.Millisecond) {
			return ctx.Err()
		}
	}
}
