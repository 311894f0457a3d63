package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

// evaluatorLoads follow the workloads that people run with the OpenMessaging Benchmark on three nodes.
func evaluatorLoads() []cloudCase {
	load := func(name, about string, partitions, clients int, s style) cloudCase {
		return cloudCase{
			name: "omb-" + name, about: fmt.Sprintf("%d producers and consumers, %d partitions, %s", clients, partitions, about),
			partitions: partitions, producers: clients, style: s, rates: []float64{16}, p99: p99, cluster: true,
			leadIn: dirtyExpiry + 2*time.Second, // the group has formed by then, and what the start has left dirty is written
		}
	}
	drain, retention := load("drain", "beside a backlog that is read once", 48, 4, evaluatorNoKeys), load("retention", "when retention begins to delete", cloudPartitions, 4, evaluatorNoKeys)
	drain.beside, retention.beside = drainBacklog, beginRetention
	retention.topic = map[string]string{"segment.bytes": retentionConfigs["segment.bytes"]}
	pauses := load("pauses", "on volumes that pause", 48, 4, evaluatorNoKeys)
	pauses.pauses = true
	return []cloudCase{
		load("4", "no keys", 48, 4, evaluatorNoKeys), load("50", "no keys", 288, 50, evaluatorNoKeys), load("50-keys", "keys", 288, 50, evaluatorKeys),
		drain, retention, pauses,
	}
}

// consumeInGroup reads the load with one member for each producer, until ctx ends. Each member commits after each
// poll, and polls on meanwhile. It skips a commit while its last one is under way.
func (l keyedLoad) consumeInGroup(ctx context.Context) (reads keyedReads, _ error) {
	var members errgroup.Group
	var mu sync.Mutex
	var seen keyedResult
	name := fmt.Sprint("load-", l.from.UnixNano()) // a warm Kafka still has the groups of earlier cases
	note := func(r *kgo.Record) {
		due := int64(binary.BigEndian.Uint64(r.Value))
		if due == 0 { // it was written before the load
			return
		}
		mu.Lock()
		defer mu.Unlock()
		if reads.records++; due >= l.from.UnixNano() {
			seen.latenciesMs = append(seen.latenciesMs, float32(msSince(time.Unix(0, due))))
		}
	}
	for range l.producers {
		members.Go(func() error { return l.member(ctx, name, note) })
	}
	err := members.Wait()
	slices.Sort(seen.latenciesMs)
	reads.latency, reads.maxMs = seen.percentiles(), seen.quantile(1)
	return reads, err
}

// member is one consumer of a group. Its errors show as records that were not read.
func (l keyedLoad) member(ctx context.Context, group string, read func(*kgo.Record)) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(l.addr), kgo.ConsumerGroup(group), kgo.ConsumeTopics(keyedTopic), kgo.DisableAutoCommit(),
		kgo.Balancers(kgo.RangeBalancer()), kgo.MetadataMinAge(firstBackoff), kgo.RetryBackoffFn(backoff))
	if err != nil {
		return err
	}
	defer client.Close()
	var commits errgroup.Group
	commits.SetLimit(1)
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(read)
		commits.TryGo(func() error { return client.CommitUncommittedOffsets(ctx) })
	}
	_ = commits.Wait() // a commit fails during a rebalance, and at the end
	return nil
}

// drainBacklog lets consumers read a backlog once, from the volume.
func drainBacklog(b *cloudBroker) (*background, error) {
	l, err := b.finiteBacklog()
	if err != nil {
		return nil, err
	}
	var records atomic.Int64
	start := eachReader(func(ctx context.Context, reader int) error { return l.readOnce(ctx, reader, &records) })
	done := func(context.Context) (int, error) { return int(records.Load()) * backlogRecordBytes, nil }
	return &background{start: start, done: done, bytes: backlogPartitions * l.partitionBytes()}, nil
}

// beginRetention is deleteSegments with a retention that is set only when the measured time begins.
func beginRetention(b *cloudBroker) (*background, error) {
	work, err := deleteSegments(b)
	work.start = func(ctx context.Context) error {
		return configure(ctx, b.admin, keyedTopic, "retention.bytes", retentionConfigs["segment.bytes"])
	}
	return work, err
}
