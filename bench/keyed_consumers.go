package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const keyedConsumers = 4

// keyedReads is what the consumers saw.
type keyedReads struct {
	latency percentiles // from when a record was due until it was read
	maxMs   float64
	records float64 // also those outside the measured time
}

// consume reads the load's records until a moment after the producers have given up. The consumers share
// the partitions without a group, so that no rebalance is measured. A record's timestamp is when it was due.
func (l keyedLoad) consume(ctx context.Context, partitions int) (reads keyedReads, _ error) {
	ctx, cancel := context.WithDeadline(ctx, l.to.Add(keyedGrace+time.Second))
	defer cancel()
	if l.style != byDefault {
		return l.consumeInGroup(ctx)
	}
	var group errgroup.Group
	var mu sync.Mutex
	var seen keyedResult
	for consumer := range min(keyedConsumers, partitions) {
		offsets := map[int32]kgo.Offset{}
		for p := consumer; p < partitions; p += keyedConsumers {
			offsets[int32(p)] = kgo.NewOffset().At(1) // after the record of createKeyedTopic
		}
		group.Go(func() error {
			return l.poll(ctx, offsets, func(r *kgo.Record) {
				mu.Lock()
				defer mu.Unlock()
				reads.records++
				if r.Timestamp.After(l.from) {
					seen.latenciesMs = append(seen.latenciesMs, float32(msSince(r.Timestamp)))
				}
			})
		})
	}
	err := group.Wait()
	slices.Sort(seen.latenciesMs)
	reads.latency, reads.maxMs = seen.percentiles(), seen.quantile(1)
	return reads, err
}

// poll is one consumer. Its errors show as records that were not read.
func (l keyedLoad) poll(ctx context.Context, offsets map[int32]kgo.Offset, read func(*kgo.Record)) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(l.addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{keyedTopic: offsets}))
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(read)
	}
	return nil
}

// endToEnd are the figures of the consumers.
var endToEnd = []metric{
	{name: "end to end p50 ms", of: func(s sample) float64 { return s.cloud.reads.latency.P50 }},
	{name: "end to end p99 ms", of: func(s sample) float64 { return s.cloud.reads.latency.P99 }},
	{name: "end to end p99.9 ms", of: func(s sample) float64 { return s.cloud.reads.latency.P999 }},
	{name: "end to end max ms", of: func(s sample) float64 { return s.cloud.reads.maxMs }},
	{name: "acknowledged records not read", detail: true, of: func(s sample) float64 {
		return max(0, s.cloud.wholeBytes/keyedRecordBytes-s.cloud.reads.records)
	}},
}
