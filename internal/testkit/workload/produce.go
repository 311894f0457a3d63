package workload

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
)

const transactionTimeout = 5 * time.Second

func (c *client) anyPartition() history.Partition {
	return history.Partition{Topic: Topic, ID: c.rand.Int32N(Partitions)}
}

// send produces one record, notes its acknowledgement, and then calls done.
func (c *client) send(ctx context.Context, s history.Send, done func(*kgo.Record, error)) history.Value {
	v := c.History.Send(s)
	// The padding lets batches cross the blocks of a disk, so that writes tear.
	r := &kgo.Record{Topic: s.To.Topic, Partition: s.To.ID, Value: fmt.Appendf(nil, "%-*d", c.rand.IntN(300), v)}
	c.kafka.Produce(ctx, r, func(r *kgo.Record, err error) {
		if err == nil {
			c.History.Acked(v, r.Offset)
		}
		done(r, err)
	})
	return v
}

func (c *client) produceIdempotent(ctx context.Context) error { return c.produce(ctx, c.instance()) }

func (c *client) producePlain(ctx context.Context) error {
	return c.produce(ctx, "", kgo.DisableIdempotentWrite())
}

// everyPartition is a set of partitions of Topic. A client counts a success when
// it is complete, so that one stuck partition is noticed.
type everyPartition struct{ bits atomic.Uint32 }

// add reports whether the set is complete, and then empties it.
func (e *everyPartition) add(partition int32) bool {
	e.bits.Or(1 << partition)
	return e.bits.CompareAndSwap(1<<Partitions-1, 0)
}

// produce writes with several requests in flight.
func (c *client) produce(ctx context.Context, producer string, opts ...kgo.Opt) error {
	if err := c.connect(ctx, opts...); err != nil {
		return err
	}
	var acked everyPartition
	for c.pause(ctx) {
		for range 1 + c.rand.IntN(4) {
			c.send(ctx, history.Send{To: c.anyPartition(), Producer: producer}, func(r *kgo.Record, err error) {
				if c.note(err) && acked.add(r.Partition) {
					c.successes.Add(1)
				}
			})
		}
	}
	return ctx.Err()
}

// sendAll produces records and waits for their acknowledgements.
func (c *client) sendAll(ctx context.Context, sends []history.Send) error {
	results := make(chan error, len(sends))
	for _, s := range sends {
		c.send(ctx, s, func(_ *kgo.Record, err error) { results <- err })
	}
	return awaitAll(ctx, results)
}

// write produces records that are not in the history, and waits for their acknowledgements.
func (c *client) write(ctx context.Context, records ...*kgo.Record) error {
	results := make(chan error, len(records))
	for _, r := range records {
		c.kafka.Produce(ctx, r, func(_ *kgo.Record, err error) { results <- err })
	}
	return awaitAll(ctx, results)
}

// awaitAll waits for as many results as the channel has space for. ProduceSync would not return at
// the end of ctx while an idempotent batch is in flight, or while a batch waits for metadata.
func awaitAll(ctx context.Context, results <-chan error) (errs error) {
	for range cap(results) {
		select {
		case err := <-results:
			errs = errors.Join(errs, err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return errs
}

// transact commits and aborts transactions. After an error, and sometimes without
// one, it leaves a transaction open. Its next life then fences this one.
func (c *client) transact(ctx context.Context) error {
	err := c.connect(ctx, kgo.TransactionalID(c.name), kgo.TransactionTimeout(transactionTimeout))
	for err == nil && c.pause(ctx) {
		err = c.transactOnce(ctx)
	}
	return err
}

func (c *client) transactOnce(ctx context.Context) error {
	if err := c.kafka.BeginTransaction(); err != nil {
		return err
	}
	txn := new(history.Txn)
	for range 1 + c.rand.IntN(2) {
		sends := make([]history.Send, 1+c.rand.IntN(3))
		for i := range sends {
			sends[i] = history.Send{To: c.anyPartition(), Producer: c.instance(), Txn: txn}
		}
		if err := c.sendAll(ctx, sends); err != nil {
			return err
		}
		c.pause(ctx)
	}
	switch dice := c.rand.IntN(30); {
	case dice == 0:
		return errors.New("leaves its transaction open")
	case dice < 8:
		c.History.SetState(txn, history.Aborted)
		return c.kafka.EndTransaction(ctx, kgo.TryAbort)
	}
	c.History.SetState(txn, history.Committing)
	if err := c.kafka.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	c.History.SetState(txn, history.Committed)
	c.successes.Add(1)
	return nil
}

// copyExactlyOnce reads Topic in a group. It writes a copy of each record and
// the group's offsets in one transaction.
func (c *client) copyExactlyOnce(ctx context.Context) error {
	opts := append(c.inGroup("copiers"), kgo.TransactionalID(c.name), kgo.TransactionTimeout(transactionTimeout))
	session, err := kgo.NewGroupTransactSession(c.with(ctx, opts...)...)
	if err != nil {
		return err
	}
	c.kafka = session.Client()
	for err == nil && sleep(ctx, c.drawPause(3)) {
		if records := c.poll(ctx); len(records) > 0 {
			err = c.copyOnce(ctx, session, records)
		}
	}
	return err
}

func (c *client) copyOnce(ctx context.Context, session *kgo.GroupTransactSession, records []history.Record) error {
	if err := session.Begin(); err != nil {
		return err
	}
	txn := new(history.Txn)
	var copies []history.Send
	for _, r := range records {
		c.History.Read(history.Reader{Name: "copiers", Group: true}, r)
		copies = append(copies, history.Send{To: history.Partition{Topic: copiesTopic}, Producer: c.instance(), Txn: txn, CopyOf: r.Value})
	}
	if err := c.sendAll(ctx, copies); err != nil {
		return err
	}
	c.History.SetState(txn, history.Committing)
	committed, err := session.End(ctx, kgo.TryCommit)
	if committed && err == nil {
		c.History.SetState(txn, history.Committed)
		c.successes.Add(1)
		c.checkStableOffsets(ctx)
	}
	return err
}

// checkStableOffsets fetches the offsets right after their transaction, when its
// markers may be on their way. Each is refused or is the new one (KIP-447).
func (c *client) checkStableOffsets(ctx context.Context) {
	committed, start := c.kafka.CommittedOffsets()[Topic], time.Now()
	fetched, err := c.admin().FetchOffsets(kadm.RequireStable(ctx), "copiers")
	if err != nil || time.Since(start) >= atOnce {
		return
	}
	for partition, o := range fetched[Topic] {
		if want := committed[partition].Offset; o.Err == nil && o.At < want {
			c.History.Report("offset-regress", "partition %d has the stable offset %d after a transaction committed %d", partition, o.At, want)
		}
	}
}

// churn writes with acks=1 and deletes records. Replicas of its topic diverge
// often, and fall behind the start of the leader's log.
func (c *client) churn(ctx context.Context) error {
	return c.repeat(ctx, 1, func(ctx context.Context) error {
		batch := make([]*kgo.Record, 1+c.rand.IntN(4))
		for i := range batch {
			batch[i] = &kgo.Record{Topic: churnTopic, Value: make([]byte, c.rand.IntN(2000))}
		}
		err := c.write(ctx, batch...)
		if err != nil || c.rand.IntN(20) > 0 {
			return err
		}
		var below kadm.Offsets
		below.AddOffset(churnTopic, 0, max(batch[0].Offset-3, 0), -1)
		_, err = c.admin().DeleteRecords(ctx, below)
		return err
	}, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
}

// produceUnclean writes to a topic that may lose its records.
func (c *client) produceUnclean(ctx context.Context) error {
	configs := map[string]*string{"unclean.leader.election.enable": new("true"), "min.insync.replicas": new("1")}
	return c.createAndWrite(ctx, UncleanTopic, c.tiered(UncleanTopic, configs), func() *kgo.Record {
		return &kgo.Record{Topic: UncleanTopic, Value: make([]byte, c.rand.IntN(100))}
	})
}

func (c *client) createAndWrite(ctx context.Context, topic string, configs map[string]*string, next func() *kgo.Record) error {
	created := false
	return c.repeat(ctx, 1, func(ctx context.Context) error {
		if !created {
			_, err := c.admin().CreateTopic(ctx, 1, -1, configs, topic)
			if created = err == nil || errors.Is(err, kerr.TopicAlreadyExists); !created {
				return err
			}
		}
		return c.write(ctx, next())
	}, kgo.DisableIdempotentWrite())
}
