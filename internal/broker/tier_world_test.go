package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/objstore"
	"ottla/internal/protocol"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/storage"
	"ottla/internal/tier/extent"
)

// tierRig is a cluster with a bucket in memory. Its methods use partition 0 of the topic t.
type tierRig struct {
	*cluster
	mem    *objstore.Mem
	bucket *objstore.Faulty
	conns  map[*Node]*client
	// sent has the value at each offset.
	sent []string
}

// A batch of send has 168 bytes or a few more. So a segment has six, and an extent four.
var (
	tinyExtents = []string{
		"ottla.bucket.url=file:///bucket", "ottla.bucket.extent.bytes=800", "ottla.bucket.page.refs=2", "ottla.bucket.sweep.interval.ms=5000",
		"remote.log.manager.task.interval.ms=500", "remote.log.manager.task.retry.backoff.max.ms=2000",
		"log.retention.check.interval.ms=1000", "log.initial.task.delay.ms=1000", "log.cleaner.backoff.ms=1000", "replica.lag.time.max.ms=3000",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	}
	evictAll = []string{"remote.storage.enable", "true", "internal.segment.bytes", "1100", "local.retention.bytes", "1"}
)

// withTiering runs a test on one node, or on three brokers with the controller 9.
func withTiering(t *testing.T, brokers int32, test func(t *testing.T, r *tierRig), set ...string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := newTierRig(t, objstore.NewMem(), brokers, set...)
		r.start(slices.Collect(maps.Keys(r.worlds))...)
		test(t, r)
	})
}

func newTierRig(t *testing.T, mem *objstore.Mem, brokers int32, set ...string) *tierRig {
	r := &tierRig{cluster: newCluster(t, slices.Concat(tinyExtents, set)...), mem: mem, bucket: objstore.NewFaulty(mem, nil), conns: map[*Node]*client{}}
	if brokers == 1 {
		r.set = append(r.set, "controller.quorum.voters=1@n1:9093", "default.replication.factor=1")
		r.world(1).bucket = r.bucket
		return r
	}
	r.set = append(r.set, "controller.quorum.voters=9@n9:9093", "controller.listener.names=CONTROLLER", "min.insync.replicas=1")
	r.own[9], r.world(9).bucket = []string{"process.roles=controller", "listeners=CONTROLLER://:9093"}, r.bucket
	for id := int32(1); id <= brokers; id++ {
		r.own[id], r.world(id).bucket = []string{"process.roles=broker", "listeners=PLAINTEXT://:9092"}, r.bucket
	}
	return r
}

func (r *tierRig) to(id int32) *client {
	if n := r.nodes[id]; r.conns[n] == nil {
		r.conns[n] = r.connect(id)
	}
	return r.conns[r.nodes[id]]
}

// create creates t with evictAll and more configs, each a name and a value.
func (r *tierRig) create(configs ...string) {
	r.Helper()
	r.to(r.running()[0]).mustCreate("t", 1, slices.Concat(evictAll, configs)...)
	r.sent = nil
	r.settle()
}

func (r *tierRig) alter(kind kmsg.ConfigResourceType, name string, configs ...string) {
	r.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for pair := range slices.Chunk(configs, 2) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	wantCode(r, fmt.Sprint(configs), ask[*kmsg.IncrementalAlterConfigsResponse](r.to(r.running()[0]), 1, req).Resources[0].ErrorCode, protocol.None)
	r.settle()
}

func (r *tierRig) configure(configs ...string) {
	r.Helper()
	r.alter(kmsg.ConfigResourceTypeTopic, "t", configs...)
}

// leader waits for a running leader.
func (r *tierRig) leader() (id int32) {
	r.Helper()
	r.await("a leader", func() bool {
		state := r.image().TopicByName("t").Partition(0)
		if id = state.Leader; r.nodes[id] == nil {
			return false
		}
		p, err := r.nodes[id].replicas.Partition("t", 0)
		return err == nil && p.Leads(state.LeaderEpoch) == nil && !p.Recovering()
	})
	return id
}

func (r *tierRig) replicaOn(id int32) *replica.Partition {
	return (&replicaSet{cluster: r.cluster}).on(id)
}
func (r *tierRig) logOn(id int32) *storage.Log { return r.replicaOn(id).Log() }
func (r *tierRig) awaitISR(ids ...int32)       { (&replicaSet{cluster: r.cluster}).awaitISR(ids...) }

func (r *tierRig) head() (h extent.Head) {
	r.Helper()
	r.await("a head", func() (ok bool) {
		id := r.leader()
		h, ok = r.nodes[id].tier.Head(r.replicaOn(id))
		return ok
	})
	return h
}

// put writes one record. An empty value is a tombstone.
func (r *tierRig) put(key, value string, timestamp int64) {
	r.Helper()
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(timestamp, []byte(key), append([]byte(nil), value...))
	data, _ := b.Build()
	got := ask[*kmsg.ProduceResponse](r.to(r.leader()), 9, produceOf("t", 0, -1, data)).Topics[0].Partitions[0]
	if got.ErrorCode != 0 || got.BaseOffset != int64(len(r.sent)) {
		r.Fatalf("produce: offset %d, %v; want %d", got.BaseOffset, protocol.Code(got.ErrorCode), len(r.sent))
	}
	r.sent = append(r.sent, value)
}

// send writes n batches whose values no other leader epoch repeats.
func (r *tierRig) send(n int) {
	r.Helper()
	for range n {
		r.put("k", fmt.Sprintf("%-97s", fmt.Sprint(len(r.sent), "@", r.replicaOn(r.leader()).LeaderEpoch())), time.Now().UnixMilli())
	}
}

// awaitEvicted waits until the leader has evicted its closed segments.
func (r *tierRig) awaitEvicted() {
	r.Helper()
	hasEvicted := func(id int32, below int64) bool {
		log := r.logOn(id)
		return log.LocalStartOffset() >= log.SegmentBase(below)
	}
	r.await("the eviction of all closed segments", func() bool {
		id := r.leader()
		return r.logOn(id).HasEvicted() && hasEvicted(id, math.MaxInt64)
	})
	// Followers evict on their own timer, and one that has a segment would replace a lost object.
	evicted := r.logOn(r.leader()).LocalStartOffset()
	for _, id := range r.image().TopicByName("t").Partition(0).ISR {
		r.await(fmt.Sprint("the eviction on broker ", id), func() bool { return r.nodes[id] == nil || hasEvicted(id, evicted) })
	}
}

// coldFetch asks with read_committed for the partitions of a topic, each from its offset.
func coldFetch(topic string, offsets ...int64) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.IsolationLevel, req.MinBytes, req.MaxWaitMillis, req.Topics = 12, 1, 1, 500, []kmsg.FetchRequestTopic{{Topic: topic}}
	for i, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), offset, 1<<20
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return req
}

// committedOf returns what a consumer at an offset makes of a response, and its next offset.
func committedOf(p *kmsg.FetchResponseTopicPartition, offset int64) (kgo.FetchPartition, int64) {
	return kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}, p, kgo.DefaultDecompressor(), nil)
}

// consumeRange reads t between two offsets. Any goroutine may call it.
func consumeRange(c *client, from, upTo int64) (records []*kgo.Record, err error) {
	for moved := time.Now(); from < upTo; {
		resp, err := c.try(coldFetch("t", from))
		if err != nil {
			return records, err
		}
		got, next := committedOf(&resp.(*kmsg.FetchResponse).Topics[0].Partitions[0], from)
		if next > from {
			moved = time.Now()
		}
		if records, from = append(records, got.Records...), next; got.Err != nil || time.Since(moved) > time.Minute {
			return records, errors.Join(got.Err, fmt.Errorf("stuck at offset %d", from))
		}
	}
	return records, nil
}

func (r *tierRig) consume(from int64) []*kgo.Record {
	r.Helper()
	records, err := consumeRange(r.to(r.leader()), from, r.logOn(r.leader()).EndOffset())
	if err != nil {
		r.Fatal(err)
	}
	return records
}

// wantAll checks that the log begins at an offset, and has all that was sent from there on.
func (r *tierRig) wantAll(start int64) {
	r.Helper()
	if got := r.offsetAt(replica.Earliest).Offset; got != start {
		r.Fatalf("the log begins at %d, want %d", got, start)
	}
	records := r.consume(start)
	for i, rec := range records {
		if rec.Offset != start+int64(i) || string(rec.Value) != r.sent[rec.Offset] {
			r.Fatalf("record %d is %.12q at offset %d, want %.12q", i, rec.Value, rec.Offset, r.sent[start+int64(i)])
		}
	}
	if len(records) != len(r.sent[start:]) {
		r.Fatalf("%d records, want %d", len(records), len(r.sent[start:]))
	}
}

func (r *tierRig) offsetAt(timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	req, p := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestamp
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	return ask[*kmsg.ListOffsetsResponse](r.to(r.leader()), 9, req).Topics[0].Partitions[0]
}

func (r *tierRig) deleteRecords(offset int64) {
	r.Helper()
	req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 5000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}}
	wantCode(r, "DeleteRecords", ask[*kmsg.DeleteRecordsResponse](r.to(r.leader()), 2, req).Topics[0].Partitions[0].ErrorCode, protocol.None)
}

// keys lists the objects whose key has a part.
func (r *tierRig) keys(part string) (keys []string) {
	for _, o := range r.mem.Objects("") {
		if strings.Contains(o.Key, part) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// refs lists the pages and extents of the head.
func (r *tierRig) refs() (refs []extent.Ref) {
	r.Helper()
	h := r.head()
	for ref, err := range (extent.Objects{Store: r.nodes[r.leader()].tier.Store(), Key: h.Key}).Walk(context.Background(), h.Refs, -1) {
		if err != nil {
			r.Fatal(err)
		}
		refs = append(refs, ref)
	}
	return refs
}

func (r *tierRig) extents() []extent.Ref {
	return slices.DeleteFunc(r.refs(), func(ref extent.Ref) bool { return ref.Level > 0 })
}

// awaitSwept waits until the partition has no garbage (O4).
func (r *tierRig) awaitSwept() {
	r.Helper()
	r.await("the end of the garbage", func() bool {
		time.Sleep(500 * time.Millisecond)
		return len(r.keys(r.head().Prefix())) == len(r.refs())
	})
}

// blockCheck keeps the cluster from checking its objects.
func (r *tierRig) blockCheck() {
	r.bucket.SetHook(func(ctx context.Context, call objstore.Call) objstore.Fault {
		if call.Op == objstore.OpList && strings.HasSuffix(call.Key, "/data/") {
			<-ctx.Done()
		}
		return objstore.Fault{}
	})
}

// countDownloads counts the GETs of readers from now on. It leaves out those of the marker, and
// blocks the check: their timers may fire at the same moment as the test's.
func (r *tierRig) countDownloads() *atomic.Int64 {
	synctest.Wait()
	gets := new(atomic.Int64)
	r.bucket.SetHook(func(ctx context.Context, call objstore.Call) objstore.Fault {
		switch data := strings.Contains(call.Key, "/data/"); {
		case data && call.Op == objstore.OpList:
			<-ctx.Done()
		case data && call.Op == objstore.OpGet:
			gets.Add(1)
		}
		return objstore.Fault{}
	})
	return gets
}

// inject gives a fault to the calls of one kind on extents and pages.
func (r *tierRig) inject(op objstore.Op, fault objstore.Fault) {
	r.bucket.SetHook(func(_ context.Context, call objstore.Call) objstore.Fault {
		if call.Op == op && strings.Contains(call.Key, "/data/") {
			return fault
		}
		return objstore.Fault{}
	})
}

func (r *tierRig) hasProblem(id int32, part string) bool {
	return strings.Contains(fmt.Sprint(r.nodes[id].tier.Warnings()), part)
}

func (r *tierRig) restart(id int32) {
	r.Helper()
	r.powerOff(id)
	r.start(id)
}

var errSlowDown = errors.New("503 Slow Down")
