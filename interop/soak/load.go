package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/testkit/history"
)

const (
	// patience is how long a client may make no progress. A busy machine must not fail the run.
	patience = 5 * time.Minute
	// partitions is the number of partitions of plainTopic and of txnTopic. compactedTopic has one.
	partitions = 3
	// retained is the time in which the load fills the retention.bytes of plainTopic.
	retained = time.Minute
	// minSegmentBytes is the least segment.bytes.
	minSegmentBytes = 1 << 20
)

// load is the clients, and what they have seen.
type load struct {
	connect []kgo.Opt
	rate    int
	streams []*stream
	// readers are those that run all the time.
	readers   []*reader
	anomalies history.History

	ackTimes, readTimes latencies
	acked, clientErrors atomic.Int64
	rereads             atomic.Int64

	stopWriting, stopReading context.CancelFunc
	writing, reading         sync.WaitGroup
}

// startLoad creates the topics and starts the clients. Only the creation ends with ctx.
func startLoad(ctx context.Context, c *cluster, rate int) (*load, error) {
	l := &load{connect: c.connect(), rate: rate, streams: newStreams()}
	if err := l.createTopics(ctx, c); err != nil {
		return nil, fmt.Errorf("creating the topics: %w", err)
	}
	var writeCtx, readCtx context.Context
	readCtx, l.stopReading = context.WithCancel(context.Background())
	writeCtx, l.stopWriting = context.WithCancel(readCtx)
	consumer, group := l.newReader("the consumer", false, plainTopic, compactedTopic, txnTopic), l.newReader("the group", true, plainTopic)
	l.readers = []*reader{consumer, group}
	l.start(&l.reading, func() error { return l.follow(readCtx, consumer, &l.readTimes) })
	for range 2 {
		l.start(&l.reading, func() error { return l.follow(readCtx, group, nil, kgo.ConsumerGroup("soak")) })
	}
	l.start(&l.writing, func() error { return l.produce(writeCtx, readCtx) })
	l.start(&l.writing, func() error { return l.transact(writeCtx, readCtx) })
	l.start(&l.writing, func() error {
		return every(writeCtx, time.Minute, func() error { return l.reread(readCtx) })
	})
	return l, nil
}

// start runs a client. Its error fails the run.
func (l *load) start(running *sync.WaitGroup, client func() error) {
	running.Go(func() {
		if err := client(); err != nil && !errors.Is(err, context.Canceled) {
			l.anomalies.Report("client-failed", "%v", err)
		}
	})
}

// retainedRecords is how many records each partition of plainTopic keeps at least.
func (l *load) retainedRecords() int64 {
	return max(int64(l.rate)*int64(retained.Seconds())/partitions, 4*minSegmentBytes/recordBytes)
}

func (l *load) createTopics(ctx context.Context, c *cluster) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client, err := l.newClient(ctx, kgo.RetryTimeout(time.Second))
	if err != nil {
		return err
	}
	defer client.Close()
	number := func(n int64) *string { return new(strconv.FormatInt(n, 10)) }
	retention := l.retainedRecords() * recordBytes
	segment := number(max(retention/8, minSegmentBytes))
	for topic, configs := range map[string]map[string]*string{
		plainTopic:     {"retention.bytes": number(retention), "segment.bytes": segment},
		compactedTopic: {"cleanup.policy": new("compact"), "segment.bytes": segment},
		// A reader that is further behind has failed the run already.
		txnTopic: {"retention.ms": number(patience.Milliseconds()), "segment.ms": number(30_000)},
	} {
		for {
			_, err := kadm.NewClient(client).CreateTopic(ctx, int32(len(l.streamsOf(topic))), 3, configs, topic)
			if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
				break
			}
			if c.check() != nil || !pause(ctx, time.Second) {
				return err
			}
		}
	}
	return nil
}

func (l *load) streamsOf(topics ...string) []*stream {
	return slices.DeleteFunc(slices.Clone(l.streams), func(s *stream) bool { return !slices.Contains(topics, s.Topic) })
}

func (l *load) newClient(ctx context.Context, more ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(l.connect, []kgo.Opt{
		kgo.WithContext(ctx), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}, more)...)
}

// note logs an error after which a client goes on.
func (l *load) note(client string, err error) {
	const maxLogged = 1000
	if l.clientErrors.Add(1) <= maxLogged {
		log.Printf("%s: %v", client, err)
	}
}

// check returns the anomalies so far.
func (l *load) check() (err error) {
	for _, anomaly := range l.anomalies.Anomalies() {
		err = errors.Join(err, anomaly)
	}
	return err
}

// finish stops the producers, and waits until each reader has all acknowledged records.
func (l *load) finish() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	defer context.AfterFunc(ctx, l.stopReading)()
	l.stopWriting()
	l.writing.Wait()
	if ctx.Err() != nil {
		return fmt.Errorf("the producers have not finished after %v", patience)
	}
	for _, r := range l.readers {
		for r.missing() != nil {
			if !pause(ctx, 100*time.Millisecond) {
				return r.missing()
			}
		}
	}
	return l.reread(ctx)
}

func (l *load) stop() {
	l.stopReading()
	l.writing.Wait()
	l.reading.Wait()
}

// every calls do at an interval until it fails or ctx ends. It leaves out the calls that it
// has missed.
func every(ctx context.Context, interval time.Duration, do func() error) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if err := do(); err != nil {
			return err
		}
	}
}

// pause waits for d and reports whether ctx goes on.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
