package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const (
	keyedTopic       = "load"
	keyedRecordBytes = 1000
	keyedLinger      = 5 * time.Millisecond
	// keyedGrace is how long the producers wait for acknowledgements after the end.
	keyedGrace = 3 * time.Second
)

// The Java client's pauses before a retry. With those of franz-go, a record may wait 5 s for any change of a leader.
const firstBackoff, maxBackoff = 100 * time.Millisecond, time.Second

// The Java client's limits. Overloaded, franz-go would have more in flight than a slow volume writes within its timeout.
const batchBytes, requestBytes, bufferBytes, requestTimeout = 16 << 10, 1 << 20, 32 << 20, 30 * time.Second

func backoff(tries int) time.Duration { return min(firstBackoff<<min(max(tries-1, 0), 4), maxBackoff) }

// keyedLoad produces as applications do: idempotent producers with keys, acks=all, and the
// Java client's limits and linger. It begins at once and is measured between from and to.
//
// Latency counts from when a record was due. A record that is never acknowledged counts
// with the time until the producer gave up, so a stalled broker cannot look fast.
type keyedLoad struct {
	addr      string
	producers int
	rate      float64 // MB/s; 0: as fast as the broker acknowledges
	shape     *shape  // nil: the rate stays
	slow      float64 // divides the rate and multiplies the linger
	style     style
	from, to  time.Time
}

// style is how the producers send.
type style int

const (
	// byDefault has keys, and the Java client's defaults.
	byDefault style = iota
	// evaluatorKeys and evaluatorNoKeys have the linger and the batches of the OpenMessaging Benchmark.
	evaluatorKeys
	evaluatorNoKeys
)

const evaluatorLinger, evaluatorBatchBytes = time.Millisecond, 128 << 10

// keyedResult is what the producers saw.
type keyedResult struct {
	latenciesMs []float32 // of the records that were due in the measured time
	measured    float64   // bytes acknowledged in the measured time
	total       float64   // bytes acknowledged at any time
	failure     error     // of one of the failed records
	keyedCounts
}

// keyedCounts is the part of a keyedResult that is small enough to keep.
type keyedCounts struct {
	// The client has given up the failed records. The unanswered ones still waited after keyedGrace.
	failed, unanswered float64
	seconds            []keyedSecond // of the measured time
}

type keyedSecond struct {
	maxMs float64 // of the records that were due in it
	bytes float64 // acknowledged in it
}

func (r *keyedResult) percentiles() percentiles {
	return percentiles{P50: r.quantile(0.5), P99: r.quantile(0.99), P999: r.quantile(0.999)}
}

// quantile needs sorted latencies.
func (r *keyedResult) quantile(q float64) float64 {
	if len(r.latenciesMs) == 0 {
		return 0
	}
	return float64(r.latenciesMs[int(q*float64(len(r.latenciesMs)-1))])
}

func (l keyedLoad) run(ctx context.Context) (keyedResult, error) {
	var group errgroup.Group
	r := &keyedRun{keyedLoad: l}
	r.seconds = make([]keyedSecond, (l.to.Sub(l.from)+time.Second-1)/time.Second)
	for range l.producers {
		group.Go(func() error { return r.produce(ctx) })
	}
	err := group.Wait()
	r.pending.Wait()
	slices.Sort(r.latenciesMs)
	return r.keyedResult, cmp.Or(ctx.Err(), err)
}

// keyedRun is a keyedLoad that runs.
type keyedRun struct {
	keyedLoad
	pending sync.WaitGroup

	mu sync.Mutex
	keyedResult
}

// produce is one producer.
func (r *keyedRun) produce(ctx context.Context) error {
	linger, batch := keyedLinger, batchBytes
	if r.style != byDefault {
		linger, batch = evaluatorLinger, evaluatorBatchBytes
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(r.addr), kgo.DefaultProduceTopic(keyedTopic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(time.Duration(r.slow*float64(linger))), kgo.MetadataMinAge(firstBackoff), kgo.RetryBackoffFn(backoff),
		kgo.ProducerBatchMaxBytes(int32(batch)), kgo.BrokerMaxWriteBytes(requestBytes), kgo.MaxBufferedBytes(bufferBytes), kgo.ProduceRequestTimeout(requestTimeout),
		kgo.RecordPartitioner(kgo.UniformBytesPartitioner(batch, true, true, nil)), // without keys, Java changes the partition after a batch
	)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithDeadline(ctx, r.to.Add(keyedGrace))
	defer cancel()
	due := r.send(ctx, client)
	_ = client.Flush(ctx) // Close fails the records that are left
	client.Close()
	for now := time.Now(); r.rate > 0 && due.Before(r.to); due = r.after(due) {
		r.answered(due, now, ctx.Err())
	}
	return nil
}

// send returns when the first record that it has not sent was due.
func (r *keyedRun) send(ctx context.Context, client *kgo.Client) time.Time {
	value, next := make([]byte, keyedRecordBytes), time.Now()
	for ; next.Before(r.to) && ctx.Err() == nil; next = r.after(next) {
		due := next
		time.Sleep(time.Until(due))
		r.pending.Add(1)
		client.Produce(ctx, r.record(value, due), func(_ *kgo.Record, err error) {
			r.answered(due, time.Now(), err)
			r.pending.Done()
		})
	}
	return next
}

// record makes a record. For the evaluators' consumers its value begins with the due time, because a timestamp has only milliseconds.
func (l keyedLoad) record(value []byte, due time.Time) *kgo.Record {
	record := &kgo.Record{Value: value, Timestamp: due}
	if l.style != evaluatorNoKeys {
		record.Key = strconv.AppendInt(nil, rand.Int64N(1e6), 10)
	}
	if l.style != byDefault {
		record.Value = slices.Clone(value)
		binary.BigEndian.PutUint64(record.Value, uint64(due.UnixNano()))
	}
	return record
}

// rateAt returns the MB/s that are offered at a time, before they are slowed.
func (l keyedLoad) rateAt(t time.Time) float64 {
	if at := sixths * float64(t.Sub(l.from)) / float64(l.to.Sub(l.from)); l.shape != nil && at >= 1 && at < l.shape.end {
		return l.shape.rate(at, l.rate)
	}
	return l.rate
}

// after returns when the next record of a producer is due.
func (l keyedLoad) after(due time.Time) time.Time {
	now := time.Now()
	// What the client could not even buffer of a burst is dropped. It would prolong the burst.
	if l.rate == 0 || l.shape != nil && now.After(due) && l.rateAt(due) > l.rate && l.rateAt(now) == l.rate {
		return now
	}
	due = due.Add(max(1, time.Duration(l.slow*float64(l.producers)*keyedRecordBytes/(cmp.Or(l.rateAt(due), l.rate)*1e6)*float64(time.Second))))
	for l.rateAt(due) == 0 {
		due = due.Add(time.Millisecond)
	}
	return due
}

func (r *keyedRun) answered(due, now time.Time, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if second := r.secondOf(due); second != nil {
		ms := now.Sub(due).Seconds() * 1000
		r.latenciesMs, second.maxMs = append(r.latenciesMs, float32(ms)), max(second.maxMs, ms)
	}
	switch {
	case err == nil:
		r.total += keyedRecordBytes
		if second := r.secondOf(now); second != nil {
			r.measured += keyedRecordBytes
			second.bytes += keyedRecordBytes
		}
	case now.Before(r.to.Add(keyedGrace)):
		r.failed, r.failure = r.failed+1, cmp.Or(r.failure, err)
	default:
		r.unanswered++
	}
}

// secondOf returns nil outside the measured time.
func (r *keyedRun) secondOf(t time.Time) *keyedSecond {
	if t.Before(r.from) || !t.Before(r.to) {
		return nil
	}
	return &r.seconds[t.Sub(r.from)/time.Second]
}
