package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/record"
)

func TestFollowerDescribesItsProducers(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(t *testing.T, r *replicaSet) {
		written := ask[*kmsg.ProduceResponse](r.connect(1), 9, produceOf("t", 0, -1, batch(&record.ProducerInfo{ID: 7}, "v")))
		wantCode(t, "produce", written.Topics[0].Partitions[0].ErrorCode, protocol.None)
		req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
		p := ask[*kmsg.DescribeProducersResponse](r.connect(2), 0, req).Topics[0].Partitions[0]
		if p.ErrorCode != 0 || len(p.ActiveProducers) != 1 || p.ActiveProducers[0].ProducerID != 7 {
			t.Errorf("the follower answers %+v", p)
		}
		p = ask[*kmsg.DescribeProducersResponse](r.connect(3), 0, req).Topics[0].Partitions[0]
		wantCode(t, "no replica", p.ErrorCode, protocol.NotLeaderOrFollower)
	})
}

func TestFollowerListsOffsetsOnlyForTools(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(t *testing.T, r *replicaSet) {
		r.connect(1).mustProduce("t", 0, "a", "b")
		latest := func(replicaID, epoch int32) kmsg.ListOffsetsResponseTopicPartition {
			req := &kmsg.ListOffsetsRequest{ReplicaID: replicaID, Topics: []kmsg.ListOffsetsRequestTopic{{
				Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: epoch}},
			}}}
			return ask[*kmsg.ListOffsetsResponse](r.connect(2), 7, req).Topics[0].Partitions[0]
		}
		if p := latest(-2, -1); p.ErrorCode != 0 || p.Offset != 2 {
			t.Errorf("a tool gets %+v", p)
		}
		wantCode(t, "a tool in a later epoch", latest(-2, 99).ErrorCode, protocol.UnknownLeaderEpoch)
		wantCode(t, "a consumer", latest(-1, -1).ErrorCode, protocol.NotLeaderOrFollower)
		wantCode(t, "a replica", latest(3, -1).ErrorCode, protocol.NotLeaderOrFollower)
	})
}
