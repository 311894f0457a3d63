package broker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	admin "ottla/internal/client"
	"ottla/internal/fetch"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/vfs"
)

// evictTwelve creates t with 13 records, of which the last is local.
func (r *tierRig) evictTwelve() {
	r.create()
	r.send(13)
	r.awaitEvicted()
}

// evictMany creates the topic many, with offset 0 of each partition evicted on node 1.
func (r *tierRig) evictMany(partitions int32) {
	r.to(1).mustCreate("many", partitions, evictAll...)
	for i := range 2 * partitions {
		r.to(1).mustProduce("many", i/2, strings.Repeat("v", 600))
	}
	for i := range partitions {
		r.await("an eviction", r.nodes[1].storage.Log("many", i).HasEvicted)
	}
}

func TestTieredOffsets(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		want := func(offsets ...int64) {
			t.Helper()
			for i, timestamp := range []int64{replica.Earliest, replica.EarliestLocal, replica.LatestTiered, replica.EarliestPendingUpload} {
				if got, err := r.replicaOn(1).ListOffset(timestamp, replica.ReadUncommitted, replica.NoEpoch); err != nil || got.Offset != offsets[i] {
					t.Errorf("%d gives %d, %v; want %d", timestamp, got.Offset, err, offsets[i])
				}
			}
		}
		r.create()
		want(0, 0, -1, -1)
		r.send(1)
		want(0, 0, -1, 0)
		r.send(12)
		r.awaitEvicted()
		want(0, 12, 11, 12)
		r.deleteRecords(5)
		want(5, 12, 11, 12)
		r.configure("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		r.await("the new start", func() bool { return !r.logOn(1).HasEvicted() })
		want(12, 12, -1, -1)
	})
}

func TestSearchesInTheBucketRunTogetherAndTimeOut(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.evictMany(8)
		r.inject(objstore.OpGet, objstore.Fault{Delay: 2 * time.Second})
		req := &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "many"}}}
		for i := range int32(8) {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: i})
		}
		req.Topics[0].Partitions[0].Timestamp = replica.Latest
		for _, c := range []struct {
			version int16
			timeout int32
			want    protocol.Code
		}{{9, 0, protocol.RequestTimedOut}, {10, 100, protocol.RequestTimedOut}, {10, 5000, protocol.None}} {
			req.TimeoutMillis = c.timeout
			got := ask[*kmsg.ListOffsetsResponse](r.to(1), c.version, req).Topics[0].Partitions
			wantCode(t, "the end", got[0].ErrorCode, protocol.None)
			for _, p := range got[1:] {
				wantCode(t, fmt.Sprint(c), p.ErrorCode, c.want)
			}
		}
	}, "remote.list.offsets.request.timeout.ms=200")
}

// The client has no session, does not wait, and always names its partitions in one order.
func TestEvictedPartitionsTakeTurns(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.evictMany(3)
		r.inject(objstore.OpGet, objstore.Fault{Delay: 100 * time.Millisecond})
		req := coldFetch("many", 0, 0, 0)
		req.MaxWaitMillis, req.MinBytes = 0, 0
		var served []int32
		for range 7 {
			for _, p := range ask[*kmsg.FetchResponse](r.to(1), 12, req).Topics[0].Partitions {
				if len(p.RecordBatches) > 0 {
					served = append(served, p.Partition)
				}
			}
			advanceClock(time.Second)
		}
		if len(served) != 7 || fmt.Sprint(slices.Sorted(slices.Values(served[1:]))) != "[0 0 1 1 2 2]" {
			t.Errorf("served: %v", served)
		}
	}, "ottla.bucket.cache.bytes=16000")
}

func TestShareGroupReadsTheBucket(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		r.send(4)
		for range 9 {
			r.put("k", fmt.Sprintf("%-97d", len(r.sent)), time.Now().Add(time.Minute).UnixMilli())
		}
		r.awaitEvicted()
		advanceClock(2 * time.Second)
		r.to(1).mustCreate("dlq.t", 1, "errors.deadletterqueue.group.enable", "true")
		r.alter(kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset", "by_duration:PT1S",
			"errors.deadletterqueue.topic.name", "dlq.t", "errors.deadletterqueue.copy.record.enable", "true")
		r.inject(objstore.OpGet, objstore.Fault{Delay: 2 * time.Second})
		m, got := r.world(1).joinShare(r.nodes[1]), ""
		for range 4 {
			if got = m.acquire(1); got != "nothing" {
				t.Fatalf("while the search for the start times out: %s", got)
			}
		}
		r.inject(objstore.OpGet, objstore.Fault{Delay: 200 * time.Millisecond})
		for offset := 4; offset < 13; offset++ {
			r.await("a record", func() bool { got = m.acquire(1); return got != "nothing" })
			if want := fmt.Sprintf("%d-%[1]d×1 [%[1]d-%[1]d]", offset); got != want {
				t.Fatalf("acquired %s, want %s", got, want)
			}
		}
		wantCode(t, "reject", int16(m.acknowledge("4-12:reject")), protocol.None)
		r.await("the dead letters", func() bool {
			letters, _ := r.to(1).fetch("dlq.t", 0)
			return slices.Equal(letters, r.sent[4:])
		})
	}, "share.coordinator.state.topic.num.partitions=1", "remote.list.offsets.request.timeout.ms=1000")
}

func TestKeysInOrderFromTheBucket(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.create()
		const keys, records = 3, 30
		for i := range records {
			r.put(fmt.Sprint(i%keys), fmt.Sprintf("%-97d", i), time.Now().UnixMilli())
		}
		r.awaitEvicted()
		r.alter(kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset", "earliest", "ottla.share.order", "key")
		r.inject(objstore.OpGet, objstore.Fault{Delay: 200 * time.Millisecond})
		m, got := r.world(1).joinShare(r.nodes[1]), ""
		next := func(offset int) {
			r.await("a record", func() bool { got = m.acquire(1); return got != "nothing" })
			if want := fmt.Sprintf("%d-%[1]d×1 [%[1]d-%[1]d]", offset); got != want {
				t.Fatalf("acquired %s, want %s", got, want)
			}
		}
		next(0) // the member keeps it, so only the other keys go on
		wantCode(t, "renew", int16(m.acknowledge("0-0:renew")), protocol.None)
		for offset := range records {
			if offset%keys != 0 {
				next(offset)
				wantCode(t, "accept", int16(m.acknowledge(fmt.Sprintf("%d-%[1]d:accept", offset))), protocol.None)
			}
		}
		wantCode(t, "accept", int16(m.acknowledge("0-0:accept")), protocol.None)
		next(keys)
	}, "share.coordinator.state.topic.num.partitions=1")
}

func TestFollowerWaitsForTheBucketWithOnePartitionOnly(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		r.place("t", 1, 2, 3)
		r.place("plain", 1, 2, 3)
		r.stop(3)
		r.configure("remote.storage.enable", "true", "internal.segment.bytes", "1100", "local.retention.bytes", "1500")
		r.send(25)
		r.await("uploads and evictions", func() bool { return r.head().End == 24 && r.logOn(1).LocalStartOffset() == 12 })
		r.to(1).mustProduce("plain", 0, "v")
		r.inject(objstore.OpGet, objstore.Fault{Delay: 20 * time.Second})
		r.start(3)
		advanceClock(2 * time.Second)
		r.to(1).mustProduce("plain", 0, "w")
		if end := r.nodes[3].storage.Log("plain", 0).EndOffset(); end != 2 || r.logOn(3).EndOffset() != 0 {
			t.Errorf("the follower has the ends %d and %d", end, r.logOn(3).EndOffset())
		}
		r.bucket.SetHook(nil)
		r.awaitISR(1, 2, 3)
		if log := r.logOn(3); log.StartOffset() != 0 || log.LocalStartOffset() != 24 { // KIP-1023
			t.Errorf("the follower starts at %d, locally at %d", log.StartOffset(), log.LocalStartOffset())
		}
		r.settle()
		wantCode(t, "an evicted offset on a follower", ask[*kmsg.FetchResponse](r.to(3), 12, coldFetch("t", 20)).Topics[0].Partitions[0].ErrorCode, protocol.NotLeaderOrFollower)

		r.own[3] = append(r.own[3], "broker.rack=far")
		r.stop(3)
		r.start(3)
		r.awaitISR(1, 2, 3)
		r.settle()
		if p := r.replicaOn(1); p.ReplicaInRack("far", 23) != -1 || p.ReplicaInRack("far", 24) != 3 {
			t.Errorf("consumers are sent to %d and %d", p.ReplicaInRack("far", 23), p.ReplicaInRack("far", 24))
		}
	}, "follower.fetch.last.tiered.offset.enable=true")
}

func TestClientsCannotHarmTieredTopicsOrTheCatalog(t *testing.T) {
	t.Parallel()
	withTiering(t, 3, func(t *testing.T, r *tierRig) {
		const catalog = metadata.TierTopic
		c := r.to(1)
		wantCode(t, "create", int16(c.create(catalog, 1)), protocol.InvalidRequest)
		r.evictTwelve()
		_, code := c.produce(catalog, 0, "v")
		wantCode(t, "produce", int16(code), protocol.InvalidTopicException)
		wantCode(t, "delete", ask[*kmsg.DeleteTopicsResponse](c, 5, &kmsg.DeleteTopicsRequest{TimeoutMillis: 5000, TopicNames: []string{catalog}}).Topics[0].ErrorCode, protocol.InvalidRequest)
		grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: catalog, Count: 2}}}
		wantCode(t, "grow", ask[*kmsg.CreatePartitionsResponse](c, 3, grow).Topics[0].ErrorCode, protocol.InvalidPartitions)
		for _, topic := range []string{catalog, "t"} {
			req := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}}
			wantCode(t, "remove the configs of "+topic, ask[*kmsg.AlterConfigsResponse](c, 2, req).Resources[0].ErrorCode, protocol.InvalidConfig)
		}
		c.mustCreate("keys", 1, "remote.storage.enable", "true", "cleanup.policy", "compact")
		c.mustCreate("_schemas", 1)
		for _, change := range [][3]string{
			{catalog, "cleanup.policy", "delete"}, {catalog, "unclean.leader.election.enable", "true"}, {"_schemas", "remote.storage.enable", "true"},
			{"keys", "remote.log.copy.disable", "true"}, {"keys", "remote.log.delete.on.disable", "true"}, {"keys", "remote.storage.enable", "false"},
			{"t", "remote.storage.enable", "false"}, {"t", "remote.log.copy.disable", "true"}, {"t", "retention.bytes", "0"}, {"t", "local.retention.ms", "-1"},
		} {
			wantCode(t, fmt.Sprint(change), int16(c.alter(kmsg.ConfigResourceTypeTopic, change[0], change[1], change[2])), protocol.InvalidConfig)
		}

		r.dropBucket() // for the controller and a new broker
		r.restart(9)
		c.mustCreate("second", 1, evictAll...)
		r.own[4] = r.own[1]
		r.start(4)
		wantCode(t, "with a broker that has no bucket", int16(c.create("third", 1, evictAll...)), protocol.InvalidConfig)
		if got := fmt.Sprint(r.nodes[1].findings()); !strings.Contains(got, "missing on broker 4") {
			t.Errorf("warnings: %s", got)
		}
	})
}

// dropBucket lets nodes start without a bucket.
func (r *tierRig) dropBucket() {
	r.set = slices.DeleteFunc(slices.Clone(r.set), func(s string) bool { return strings.HasPrefix(s, "ottla.bucket.") })
}

func TestEvictedLogsNeedTheirBucket(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.evictTwelve()
		r.stop(1)
		if c := r.world(1).checkStopped(); len(c.Problems)+len(c.Tolerated) > 0 {
			t.Errorf("problems %v, tolerated %v", c.Problems, c.Tolerated)
		}
		withBucket := r.set
		r.dropBucket()
		r.wantRefused(1, "0 to 11 of /data/t-0 are only in a bucket: set ottla.bucket.url")
		r.set = withBucket
		r.start(1)
		r.wantAll(0)
		r.to(1).delete("t")
		r.stop(1)
		r.dropBucket()
		r.start(1)
		r.to(1).delete(metadata.TierTopic)
		if meta := r.world(1).files()["/data/meta.properties"]; !strings.Contains(meta, "version=1\n") {
			t.Errorf("meta.properties: %s", meta)
		}
	})
}

// Freeing the disks needs a record in the catalog, which is on them.
func TestFullDisksDrainIntoTheBucket(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int32{1, 3} {
		withTiering(t, brokers, func(t *testing.T, r *tierRig) {
			r.to(1).mustCreate("t", 1, "min.insync.replicas", "2")
			r.settle()
			for id := range r.nodes {
				r.world(id).mem.SetCapacity(2 << 20)
			}
			r.world(r.leader()).mem.SetCapacity(2<<20 + 100_000) // its last batch is not committed
			produce := func() bool {
				advanceClock(100 * time.Millisecond)
				_, code := r.to(r.leader()).produce("t", 0, strings.Repeat("v", 16*vfs.BlockSize))
				return code == protocol.None
			}
			r.await("full disks", func() bool { return !produce() })
			r.configure("remote.storage.enable", "true")
			for range 40 {
				r.await("space", produce)
			}
			if got, end := len(r.consume(0)), r.logOn(r.leader()).EndOffset(); int64(got) != end {
				t.Errorf("%d of %d records", got, end)
			}
		}, "ottla.disk.reserve.bytes=200000", "ottla.bucket.extent.bytes=1000000")
	}
}

func TestToolsWithASlowOrFailingBucket(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		r.evictTwelve()
		ctx, n := t.Context(), r.nodes[1]
		cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers("n1:9092"), kgo.Dialer(r.outside.Dial)}, fetch.ReaderOptions()...)...)
		r.world(1).must(err)
		defer cl.Close()
		r.inject(objstore.OpGet, objstore.Fault{Delay: 3 * time.Second})
		reader := fetch.Reader{Client: cl, Each: func(*kgo.Record, int32) error { return nil }, Left: map[admin.Partition]*fetch.Range{
			{Topic: "t"}: {TopicID: r.image().TopicByName("t").ID, Until: 13},
		}}
		if err := reader.Run(ctx); err != nil || reader.Done != 13 {
			t.Errorf("read %d of 13 records, %v", reader.Done, err)
		}
		if firstRecordTime(n, "t", 3, 13) < 0 {
			t.Error("no time for a group's lag")
		}

		r.inject(objstore.OpPut, objstore.Fault{Err: errSlowDown})
		r.send(6)
		r.await("a problem", func() bool { return r.hasProblem(1, "503") })
		topics, err := admin.DescribeTopics(ctx, cl, []string{"t"})
		r.world(1).must(err)
		size := r.logOn(1).Size() / 7
		if p := topics[0].Partitions[0].Bucket; p.LocalStart != 12 || p.RemoteEnd != 12 || p.LocalBytes != 7*size || p.RemoteBytes != 12*size || p.LagBytes != 6*size {
			t.Errorf("described: %+v", p)
		}
		report, err := admin.CheckHealth(ctx, cl, health.AnyNode)
		if err != nil || report.Err() != nil || n.MayStop(ctx) != nil || !strings.Contains(fmt.Sprint(report.Warnings), "t-0") || strings.Contains(fmt.Sprint(report.WithoutTopics()), "t-0") {
			t.Errorf("health: %+v, %v", report, err)
		}
		for name, want := range map[string]int64{
			"kafka_server_brokertopicmetrics_remotecopylagbytes": 6 * size, "kafka_server_brokertopicmetrics_remotelogsizebytes": 12 * size, "ottla_bucket_warnings": 1,
		} {
			if got := r.world(1).gauge(n, name); got != float64(want) {
				t.Errorf("%s is %v, want %d", name, got, want)
			}
		}
	})
}

func TestHealthWarnsOfOverduePointsAndPausedRetention(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(t *testing.T, r *tierRig) {
		n := r.nodes[1]
		r.create()
		r.await("a point", func() bool { return n.describeBucket(nil).Backup.Known })
		r.bucket.SetHook(func(context.Context, objstore.Call) objstore.Fault { return objstore.Fault{Err: errSlowDown} })
		r.send(1)
		r.alter(kmsg.ConfigResourceTypeBroker, "", "ottla.retention.paused", "true")
		advanceClock(10 * time.Second)
		report, age := n.stopReport(t.Context()), r.world(1).gauge(n, "ottla_backup_last_point_age_seconds")
		if text := fmt.Sprint(report.Warnings); report.Err() != nil || age < 10 || !strings.Contains(text, "overdue") || !strings.Contains(text, "paused") {
			t.Errorf("the last point is %v s old: %+v", age, report)
		}
	}, "ottla.backup.enable=true", "ottla.backup.interval.ms=1000")
}
