package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	inputTopic, outputTopic = "input", "output"
	largeRecordBytes        = 200_000
	// maxCalls limits the calls of each kind, because each transaction needs a record that was written before.
	maxCalls = 1000
)

// timedCall is a call for which an application waits. Its targets are medians, in writes to the volume.
type timedCall struct {
	name                   string
	do                     func(*caller, context.Context) error
	idleTarget, busyTarget float64
	// backToBack leaves out the pause between the calls. Then what a transaction leaves
	// to do after its commit is answered delays the next one, as it does in Kafka Streams.
	backToBack bool
}

var timedCalls = []timedCall{
	{name: "send one record", do: (*caller).sendSmall, idleTarget: 1.1, busyTarget: 1.6},
	{name: "commit an offset", do: (*caller).commitOffset, idleTarget: 1.1, busyTarget: 1.6},
	{name: "send 200 KB", do: (*caller).sendLarge, idleTarget: 1.2, busyTarget: 2},
	{name: "run a transaction", do: (*caller).transact, idleTarget: 7, busyTarget: 10, backToBack: true},
}

// caller is an application that makes one call at a time.
type caller struct {
	client  *kgo.Client
	session *kgo.GroupTransactSession
	offset  int64 // the last that commitOffset has sent
}

// prepareCalls makes each call once, so that the internal topics exist and the group has formed before the round.
func (b *cloudBroker) prepareCalls() (task, error) {
	if err := cmp.Or(b.createKeyedTopic(inputTopic, 1, nil), b.createKeyedTopic(outputTopic, clusterNodes, nil)); err != nil {
		return nil, err
	}
	if err := b.fill(inputTopic, 1, maxCalls, keyedRecordBytes); err != nil {
		return nil, err
	}
	c, err := newCaller(b.scope, b.addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(b.ctx, setUpLimit)
	defer cancel()
	for _, call := range timedCalls {
		if err := call.do(c, ctx); err != nil {
			return nil, fmt.Errorf("preparing to %s: %w", call.name, err)
		}
	}
	// The last call may outlast the measured time, so that time does not cancel it.
	return func(_ context.Context, s *cloudSample) (err error) {
		s.waits, err = c.timeAll(b.ctx, b.options.duration)
		return err
	}, nil
}

func newCaller(s *scope, addr string) (c *caller, err error) {
	c = &caller{}
	options := []kgo.Opt{
		kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(outputTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if c.client, err = kgo.NewClient(options...); err != nil {
		return nil, err
	}
	s.Cleanup(c.client.Close)
	options = append(options, kgo.TransactionalID("processor"), kgo.ConsumerGroup("processor"), kgo.ConsumeTopics(inputTopic))
	if c.session, err = kgo.NewGroupTransactSession(options...); err != nil {
		return nil, err
	}
	s.Cleanup(c.session.Close)
	return c, nil
}

// timeAll gives each of timedCalls an equal part of d, and returns their medians.
func (c *caller) timeAll(ctx context.Context, d time.Duration) (medians []time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(ctx, d+requestTimeout)
	defer cancel()
	for _, call := range timedCalls {
		took, err := c.repeat(ctx, call, time.Now().Add(d/time.Duration(len(timedCalls))))
		if err != nil {
			return nil, fmt.Errorf("trying to %s: %w", call.name, err)
		}
		medians = append(medians, time.Duration(median(took)))
	}
	return medians, nil
}

// repeat makes a call at least once, and returns the nanoseconds of each.
func (c *caller) repeat(ctx context.Context, call timedCall, until time.Time) (took []float64, _ error) {
	for len(took) == 0 || len(took) < maxCalls && time.Now().Before(until) {
		if !call.backToBack {
			// A call that followed the last answer at once would always arrive just after a flush.
			time.Sleep(rand.N(2 * slowWrite))
		}
		began := time.Now()
		if err := call.do(c, ctx); err != nil {
			return nil, err
		}
		took = append(took, float64(time.Since(began)))
	}
	return took, nil
}

func (c *caller) sendSmall(ctx context.Context) error { return c.send(ctx, keyedRecordBytes) }
func (c *caller) sendLarge(ctx context.Context) error { return c.send(ctx, largeRecordBytes) }

func (c *caller) send(ctx context.Context, bytes int) error {
	return c.client.ProduceSync(ctx, kgo.SliceRecord(make([]byte, bytes))).FirstErr()
}

// commitOffset commits a new offset each time, so that a broker cannot leave out the write.
func (c *caller) commitOffset(ctx context.Context) error {
	c.offset++
	return kadm.NewClient(c.client).CommitAllOffsets(ctx, "committer", kadm.OffsetsList{{Topic: inputTopic, At: c.offset, LeaderEpoch: -1}}.Offsets())
}

// transact reads a record, writes it to a partition for each node, and commits these with the offset.
func (c *caller) transact(ctx context.Context) error {
	read := c.session.PollRecords(ctx, 1)
	if err := cmp.Or(read.Err(), c.session.Begin()); err != nil {
		return err
	}
	var written []*kgo.Record
	for r := range read.RecordsAll() {
		for partition := range int32(clusterNodes) {
			written = append(written, &kgo.Record{Partition: partition, Value: r.Value})
		}
	}
	if err := c.session.ProduceSync(ctx, written...).FirstErr(); err != nil {
		return err
	}
	committed, err := c.session.End(ctx, kgo.TryCommit)
	if err == nil && !committed {
		return errors.New("a rebalance has aborted it")
	}
	return err
}
