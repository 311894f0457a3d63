package ottla_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/xsync"
	"ottla/ottlatest"
)

// queueLoad is a backlog, and the members of a share group that work it off.
type queueLoad struct {
	order                  string
	workers, keys, records int
	hot                    float64 // the share of the records that have one key
	work                   time.Duration
	ahead                  bool // a member fetches while it works, which is franz-go's default
	nodes, partitions      int
}

// BenchmarkKeyOrder measures ottla.share.order with franz-go, on nodes that flush.
// Run it with -benchtime 1x. "busy" is the mean number of workers at work, "processed/done" is above 1 if records
// come again, and "sent/size" is what the workers receive over the size of the keys and values.
func BenchmarkKeyOrder(b *testing.B) {
	const fast, slow, slowest = 10 * time.Millisecond, 200 * time.Millisecond, 5 * time.Second
	for _, l := range []queueLoad{
		{"key", 8, 200, 8000, 0, fast, true, 1, 1}, {"key", 8, 200, 1200, 0, slow, true, 1, 1}, {"key", 8, 200, 120, 0, slowest, true, 1, 1},
		{"key", 8, 200, 8000, 0, fast, true, 3, 24}, {"key", 8, 200, 1200, 0, slow, true, 3, 24}, {"key", 8, 200, 120, 0, slowest, true, 3, 24},
		{"key", 8, 200, 4000, 0.1, fast, true, 1, 1}, {"key", 8, 200, 4000, 0.1, fast, false, 1, 1}, {"key", 64, 10_000, 40_000, 0, fast, true, 1, 1},
		{"none", 8, 10_000, 1_000_000, 0, 0, true, 1, 1}, {"key", 8, 10_000, 1_000_000, 0, 0, true, 1, 1},
	} {
		name := fmt.Sprintf("order=%s/nodes=%d/partitions=%d/workers=%d/keys=%d/hot=%v/work=%v/ahead=%t", l.order, l.nodes, l.partitions, l.workers, l.keys, l.hot, l.work, l.ahead)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				l.run(b)
			}
		})
	}
}

// received counts the bytes of ShareFetch responses.
type received struct{ atomic.Int64 }

func (r *received) OnBrokerRead(_ kgo.BrokerMetadata, key int16, bytes int, _, _ time.Duration, _ error) {
	if key == kmsg.ShareFetch.Int16() {
		r.Add(int64(bytes))
	}
}

func (l queueLoad) run(b *testing.B) {
	node := ottlatest.Start(b, ottlatest.Nodes(l.nodes), ottlatest.With(map[string]string{
		"ottla.durability":             "fsync",
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
		// A member that has joined gets the partition with its next heartbeat, which by default takes five seconds.
		"group.share.min.heartbeat.interval.ms": "200", "group.share.heartbeat.interval.ms": "200", "group.share.assignment.interval.ms": "0",
	}))
	defer node.Close()
	size := l.fill(b, node.Addr())
	ctx, finish := context.WithTimeout(b.Context(), 5*time.Minute)
	defer finish()
	var bytes received
	var processed, done, busy, began, ended atomic.Int64
	var workers sync.WaitGroup
	opts := []kgo.Opt{kgo.SeedBrokers(node.Addr()), kgo.ShareGroup("g"), kgo.ConsumeTopics("t"), kgo.WithHooks(&bytes)}
	if !l.ahead {
		opts = append(opts, kgo.ShareMaxRecords(500), kgo.ShareMaxRecordsStrict())
	}
	for range l.workers {
		client, err := kgo.NewClient(opts...)
		if err != nil {
			b.Fatal(err)
		}
		workers.Go(func() {
			defer client.Close()
			for ctx.Err() == nil {
				fetches := client.PollFetches(ctx)
				records, start := fetches.NumRecords(), time.Now()
				began.CompareAndSwap(0, start.UnixNano())
				xsync.Sleep(b.Context(), time.Duration(records)*l.work) // it stands for the work, such as calls to a database
				busy.Add(int64(time.Since(start)))
				processed.Add(int64(records))
				if first := firstDeliveries(fetches); first > 0 && done.Add(first) == int64(l.records) {
					ended.Store(time.Now().UnixNano())
					finish()
				}
			}
		})
	}
	workers.Wait()
	if done.Load() != int64(l.records) {
		b.Fatalf("%d of %d records were delivered", done.Load(), l.records)
	}
	elapsed := time.Duration(ended.Load() - began.Load())
	b.ReportMetric(float64(busy.Load())/float64(elapsed), "busy")
	b.ReportMetric(float64(processed.Load())/float64(l.records), "processed/done")
	b.ReportMetric(float64(l.records)/elapsed.Seconds(), "records/s")
	b.ReportMetric(float64(bytes.Load())/float64(size), "sent/size")
}

func firstDeliveries(fetches kgo.Fetches) (n int64) {
	for r := range fetches.RecordsAll() {
		if r.DeliveryCount() == 1 {
			n++
		}
	}
	return n
}

// fill writes the backlog in batches of 16 KiB, and configures the group. It returns the size of all keys and values.
func (l queueLoad) fill(b *testing.B, addr string) (size int) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic("t"), kgo.ProducerBatchMaxBytes(16<<10))
	if err != nil {
		b.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(b.Context(), int32(l.partitions), int16(l.nodes), nil, "t"); err != nil {
		b.Fatal(err)
	}
	configs := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "ottla.share.order", Value: &l.order}, {Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}
	if resp, err := configs.RequestWith(b.Context(), client); err != nil || resp.Resources[0].ErrorCode != 0 {
		b.Fatal(resp, err)
	}
	dice, first := rand.New(rand.NewPCG(1, 0)), kgo.AbortingFirstErrPromise(client)
	for range l.records {
		key := dice.IntN(l.keys)
		if dice.Float64() < l.hot {
			key = 0
		}
		r := &kgo.Record{Key: fmt.Appendf(nil, "account-%d", key), Value: fmt.Appendf(nil, "%025x%025x%025x%025x", dice.Uint64(), dice.Uint64(), dice.Uint64(), dice.Uint64())}
		size += len(r.Key) + len(r.Value)
		client.Produce(b.Context(), r, first.Promise())
	}
	if err := first.Err(); err != nil {
		b.Fatal(err)
	}
	return size
}
