package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

func TestTrimOutlastsAPowerLossOnEachReplica(t *testing.T) {
	t.Parallel()
	for _, durability := range []string{"fsync", "page-cache"} {
		onReplicas(t, allThree, func(t *testing.T, r *replicaSet) {
			r.write("a", "b", "c")
			for _, id := range allThree {
				r.world(id).must(r.on(id).Log().Flush())
			}
			for offset := range int64(3) { // a follower delays its second save
				req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 5000}
				req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}}}
				wantCode(t, "trim", ask[*kmsg.DeleteRecordsResponse](r.connect(1), 2, req).Topics[0].Partitions[0].ErrorCode, protocol.None)
			}
			r.powerOff(1, 2, 3)
			for _, id := range allThree { // alone, so that no leader tells it the start
				r.start(id)
				if start := r.on(id).Log().StartOffset(); start != 2 {
					t.Errorf("%s: broker %d starts at %d", durability, id, start)
				}
				r.kill(id)
			}
		}, "ottla.durability="+durability)
	}
}

func TestTrimOfEvictedRecordsOutlastsAPowerLoss(t *testing.T) {
	t.Parallel()
	withTiering(t, 1, func(_ *testing.T, r *tierRig) {
		r.evictTwelve()
		r.deleteRecords(7)
		r.powerOff(1)
		r.start(1)
		r.wantAll(7)
	})
}

func TestTrimWaitsForAnEligibleReplica(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(t *testing.T, r *replicaSet) {
		r.configure(ofTopic, "t", "min.insync.replicas", "2")
		r.write("a", "b")
		r.kill(2)
		r.awaitISR(1)
		req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 5000}
		req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}
		trim := func() int16 {
			return ask[*kmsg.DeleteRecordsResponse](r.connect(1), 2, req).Topics[0].Partitions[0].ErrorCode
		}
		wantCode(t, "without it", trim(), protocol.RequestTimedOut)
		r.start(2)
		wantCode(t, "with it", trim(), protocol.None)
	})
}

func TestIdleFollowerJoinsAfterRetention(t *testing.T) {
	t.Parallel()
	onReplicas(t, []int32{1, 2}, func(_ *testing.T, r *replicaSet) {
		r.write("a", "b")
		r.net.Cut("n2", hostOf(r.active())) // it is fenced, and goes on fetching
		r.awaitISR(1)
		letExpire()
		r.world(1).must(r.on(1).Log().IncrementStartOffset(2)) // as retention does, without telling anybody
		r.world(1).must(r.on(1).Log().SaveStartOffset())
		r.net.HealAll()
		r.awaitISR(1, 2)
	})
}
