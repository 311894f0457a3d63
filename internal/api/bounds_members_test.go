package api

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/share/inflight"
)

// TestMembersAreBounded holds the requests of members to the bounds of
// TestEveryAPIIsBounded. They need a member id, a session or a topology to get past
// their first checks. So each is built by hand, and must have the expected outcome.
func TestMembersAreBounded(t *testing.T) {
	n := 12_000 // the largest window of a share partition
	if os.Getenv("OTTLA_TEST") == "" {
		n /= 4
	}
	withNode(t, map[string]string{
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1", "group.streams.initial.rebalance.delay.ms": "0",
	}, func(_ *testing.T, x *fixture) {
		topic := x.topic("t", 4)
		x.coordinated("q")
		x.largeHeartbeats(n)
		x.largeWindow(topic, n)
		x.largeSession(topic, n)
	})
}

// askBounded sends a request within the bounds, and expects an error code.
func askBounded[R kmsg.Response](x *fixture, what string, want protocol.Code, req kmsg.Request) R {
	x.Helper()
	e := find(req.Key())
	req.SetVersion(e.Max)
	resp := x.decode(req, x.bounded(e, req, what))
	if got := protocol.Code(reflect.ValueOf(resp).Elem().FieldByName("ErrorCode").Int()); got != want {
		x.Fatalf("%s, %s: %v, want %v", e.Name, what, got, want)
	}
	return resp.(R)
}

func listOf[T any](n int, element func(i int) T) []T {
	list := make([]T, n)
	for i := range list {
		list[i] = element(i)
	}
	return list
}

func (x *fixture) largeHeartbeats(n int) {
	name := func(i int) string { return fmt.Sprint("x", i) }
	for what, names := range map[string][]string{"same": slices.Repeat([]string{"t"}, 8*n), "different": append(listOf(8*n, name), "t")} {
		askBounded[kmsg.Response](x, what, protocol.None, &kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: what, SubscribedTopicNames: names})
		askBounded[kmsg.Response](x, what, protocol.None, &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "c", MemberID: what, SubscribedTopicNames: names, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
	}
	type subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	flat := listOf(n, func(i int) subtopology { return subtopology{SubtopologyID: name(i), SourceTopics: []string{"t"}} })
	chain := listOf(n, func(i int) subtopology { // each reads what the next one writes; no topic can be created
		return subtopology{SubtopologyID: name(i), RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: name(i + 1), ReplicationFactor: 9}}, RepartitionSinkTopics: []string{name(i)}}
	})
	chain[n-1].RepartitionSourceTopics, chain[n-1].SourceTopics = nil, []string{"t"}
	for what, topology := range map[string][]subtopology{"flat": flat, "chain": chain} {
		none := []kmsg.TaskIDs{}
		askBounded[kmsg.Response](x, what, protocol.None, &kmsg.StreamsGroupHeartbeatRequest{
			Group: what, MemberID: "m", ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: topology},
		})
	}
}

func shareFetchOf(topic [16]byte, epoch int32, partitions ...kmsg.ShareFetchRequestTopicPartition) *kmsg.ShareFetchRequest {
	return &kmsg.ShareFetchRequest{
		GroupID: new("q"), MemberID: new("m"), ShareSessionEpoch: epoch, MaxWaitMillis: 500, MaxBytes: 1 << 30, MaxRecords: 1 << 30,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: topic, Partitions: partitions}},
	}
}

// largeWindow cuts a window of n records into n runs, and then joins them again.
func (x *fixture) largeWindow(topic [16]byte, n int) {
	acquire := func(epoch int32, want int, acks ...ackBatch) {
		req := shareFetchOf(topic, epoch, kmsg.ShareFetchRequestTopicPartition{AcknowledgementBatches: acks})
		if p := askBounded[*kmsg.ShareFetchResponse](x, "window", protocol.None, req).Topics[0].Partitions[0]; len(p.AcquiredRecords) != want {
			x.Fatalf("%d ranges, want %d; codes %d and %d", len(p.AcquiredRecords), want, p.ErrorCode, p.AcknowledgeErrorCode)
		}
	}
	acquire(0, 0)
	x.produce("t", 0, batch(make([]string, n)...))
	acquire(1, 1)
	acquire(2, n/2, ackBatch{LastOffset: int64(n - 1), AcknowledgeTypes: slices.Repeat([]int8{inflight.Release, inflight.Accept}, n/2)})
	type partition = kmsg.ShareAcknowledgeRequestTopicPartition
	singly := listOf(n/2, func(i int) partition {
		return partition{AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: int64(2 * i), LastOffset: int64(2 * i), AcknowledgeTypes: []int8{inflight.Accept}},
		}}
	})
	unknown := listOf(n, func(i int) partition {
		return partition{Partition: int32(1 + i), AcknowledgementBatches: singly[0].AcknowledgementBatches}
	})
	got := askBounded[*kmsg.ShareAcknowledgeResponse](x, "each offset", protocol.None, &kmsg.ShareAcknowledgeRequest{
		GroupID: new("q"), MemberID: new("m"), ShareSessionEpoch: 3, Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: topic, Partitions: append(singly, unknown...)}},
	}).Topics[0].Partitions
	if len(got) != 1+n || got[0].ErrorCode != 0 {
		x.Errorf("%d partitions, the first is %+v", len(got), got[0])
	}
}

// largeSession names n partitions, then more than a session may have, and then as
// many as a request may have.
func (x *fixture) largeSession(topic [16]byte, n int) {
	partitions := listOf(protocol.MaxEntries-100, func(i int) kmsg.ShareFetchRequestTopicPartition {
		return kmsg.ShareFetchRequestTopicPartition{Partition: int32(i)}
	})
	askBounded[kmsg.Response](x, "many partitions", protocol.None, shareFetchOf(topic, 0, partitions[:n]...))
	askBounded[kmsg.Response](x, "a short request of a long session", protocol.None, shareFetchOf(topic, 1))
	askBounded[kmsg.Response](x, "too many partitions", protocol.ShareSessionLimitReached, shareFetchOf(topic, 2, partitions[:30_000]...))
	limit := shareFetchOf(topic, 0, partitions...)
	limit.Version = 2
	x.bounded(find(limit.Key()), limit, "all entries")

	describe := &kmsg.DescribeShareGroupOffsetsRequest{Groups: listOf(n, func(i int) kmsg.DescribeShareGroupOffsetsRequestGroup {
		return kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: fmt.Sprint(i), Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}}
	})}
	protocol.SetInFlight(&describe.UnknownTags, nil)
	x.decode(describe, x.bounded(find(describe.Key()), describe, "records in flight"))
}
