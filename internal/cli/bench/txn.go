package bench

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Transactions is a load of transactions through clients. Result.Requests counts them.
type Transactions struct {
	Topic      string
	Partitions int32
	// Records is the number of records in a transaction. They go to the partitions in turn.
	Records, RecordBytes int
	// Rate is in transactions per second over all clients; 0: one after the other.
	Rate float64
	Span Span
}

// Run runs the load. Each client needs a transactional id and the manual partitioner.
func (l *Transactions) Run(ctx context.Context, clients []*kgo.Client, report func(Progress)) (*Result, error) {
	left := allowance{span: &l.Span}
	count, size := int64(l.Records), int64(l.Records*l.RecordBytes)
	return run(ctx, l.Span, len(clients), report, func(ctx context.Context, m *meter, number int) error {
		late, cancel := lingering(ctx)
		defer cancel()
		values, records, partition := newValues(l.RecordBytes), make([]*kgo.Record, l.Records), int32(number)
		for pace := newPace(l.Rate, number, len(clients)); ; {
			due, ended := pace.due(ctx, func() error { return nil })
			if ended != nil || !left.take(count, size) {
				return nil // the span is over
			}
			for i := range records {
				partition = (partition + 1) % l.Partitions
				records[i] = &kgo.Record{Topic: l.Topic, Partition: partition, Value: values.next()}
			}
			commitBegan, err := l.transact(late, clients[number], records)
			if err != nil {
				return err
			}
			m.observe(&m.commit, number, commitBegan)
			m.done(number, due, count, size)
		}
	})
}

// transact runs one transaction. Its commit begins when the records are acknowledged.
func (l *Transactions) transact(ctx context.Context, client *kgo.Client, records []*kgo.Record) (commitBegan time.Time, err error) {
	if err := client.BeginTransaction(); err != nil {
		return time.Time{}, err
	}
	err = client.ProduceSync(ctx, records...).FirstErr()
	if err == nil && len(records) > 0 {
		err = AwaitPartition(ctx, client, l.Topic, records[0].Partition)
	}
	commitBegan = time.Now()
	return commitBegan, cmp.Or(err, client.EndTransaction(ctx, kgo.TransactionEndTry(err == nil)))
}

// AwaitPartition waits until a client knows the leader of a partition that it has written to. Call
// it before a commit. franz-go 1.22 sends a topic's first records before it lists the partitions.
// A commit in between finds none, sends an abort, and returns no error.
func AwaitPartition(ctx context.Context, client *kgo.Client, topic string, partition int32) error {
	for {
		if leader, _, _ := client.PartitionLeader(topic, partition); leader >= 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Millisecond):
		}
	}
}
