package main

import (
	"cmp"
	"context"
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
	// keyedGrace is how long the producers wait for acknowledgements after the end.
	keyedGrace = 3 * time.Second
)

// keyedLoad produces as applications do: idempotent producers with keys, acks=all, and the
// Java client's batch size and linger. It begins at once and is measured between from and to.
//
// Latency counts from when a record was due. A record that is never acknowledged counts
// with the time until the producer gave up, so a stalled broker cannot look fast.
type keyedLoad struct {
	addr      string
	producers int
	rate      float64 // MB/s; 0: as fast as the broker acknowledges
	from, to  time.Time
}

// keyedResult is what the producers saw.
type keyedResult struct {
	latenciesMs []float32 // of the records that were due in the measured time
	measured    float64   // bytes acknowledged in the measured time
	total       float64   // bytes acknowledged at any time
}

// quantile needs sorted latencies.
func (r *keyedResult) quantile(q float64) float64 {
	if len(r.latenciesMs) == 0 {
		return 0
	}
	return float64(r.latenciesMs[int(q*float64(len(r.latenciesMs)-1))])
}

func (l keyedLoad) run(ctx context.Context) (all keyedResult, err error) {
	var group errgroup.Group
	producers := make([]keyedProducer, l.producers)
	for i := range producers {
		producers[i].keyedLoad = l
		group.Go(func() error { return producers[i].run(ctx) })
	}
	err = group.Wait()
	for i := range producers {
		p := &producers[i]
		all.latenciesMs, all.measured, all.total = append(all.latenciesMs, p.latenciesMs...), all.measured+p.measured, all.total+p.total
	}
	slices.Sort(all.latenciesMs)
	return all, cmp.Or(ctx.Err(), err)
}

type keyedProducer struct {
	keyedLoad
	pending sync.WaitGroup

	mu sync.Mutex
	keyedResult
	refused error
}

func (p *keyedProducer) run(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(p.addr), kgo.DefaultProduceTopic(keyedTopic), kgo.ProducerLinger(5*time.Millisecond),
		kgo.ProducerBatchMaxBytes(16<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithDeadline(ctx, p.to.Add(keyedGrace))
	defer cancel()
	var step time.Duration
	if p.rate > 0 {
		step = max(1, time.Duration(float64(p.producers)*keyedRecordBytes/(p.rate*1e6)*float64(time.Second)))
	}
	due := p.send(ctx, client, step)
	_ = client.Flush(ctx) // Close fails the records that are left
	client.Close()
	p.pending.Wait()
	for now := time.Now(); step > 0 && due.Before(p.to); due = due.Add(step) {
		p.addLatency(due, now)
	}
	return p.refused
}

// send returns when the first record that it has not sent was due.
func (p *keyedProducer) send(ctx context.Context, client *kgo.Client, step time.Duration) time.Time {
	value, next := make([]byte, keyedRecordBytes), time.Now()
	for ; next.Before(p.to) && ctx.Err() == nil; next = next.Add(step) {
		if step == 0 {
			next = time.Now()
		}
		due := next
		time.Sleep(time.Until(due))
		p.pending.Add(1)
		client.Produce(ctx, &kgo.Record{Key: strconv.AppendInt(nil, rand.Int64N(1e6), 10), Value: value}, func(_ *kgo.Record, err error) {
			p.answered(due, err)
			p.pending.Done()
		})
	}
	return next
}

func (p *keyedProducer) answered(due time.Time, err error) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addLatency(due, now)
	if err != nil {
		if now.Before(p.to.Add(keyedGrace)) {
			p.refused = cmp.Or(p.refused, err)
		}
		return
	}
	p.total += keyedRecordBytes
	if now.After(p.from) && now.Before(p.to) {
		p.measured += keyedRecordBytes
	}
}

func (p *keyedProducer) addLatency(due, now time.Time) {
	if due.After(p.from) {
		p.latenciesMs = append(p.latenciesMs, float32(now.Sub(due).Seconds()*1000))
	}
}
