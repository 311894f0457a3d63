package console

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestPagesWithADeadBroker(t *testing.T) {
	t.Parallel()
	quorum, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	set := map[string]string{
		"node.id": "1", "controller.quorum.voters": "1@" + quorum.Addr().String(), "broker.session.timeout.ms": "120000",
		"listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://" + quorum.Addr().String(),
	}
	first, err := start(t, set, quorum)
	if err != nil {
		t.Fatal(err)
	}
	b := browse(t, first)
	set["node.id"], set["process.roles"], set["listeners"] = "2", "broker", "PLAINTEXT://127.0.0.1:0"
	second, err := start(t, set)
	b.check(err)
	address := browse(t, second).kafka
	for topic, replicas := range map[string][]int32{"__consumer_offsets": {1}, "whole": {1}, "halved": {1, 2}, "lost": {2}} {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{
			Topic: topic, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
		}}
		resp, err := req.RequestWith(t.Context(), b.client())
		b.check(err)
		b.check(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	}
	b.await("POST do/produce value=1&name=halved", 200)
	b.await("POST do/produce value=1&name=lost", 200)
	b.await("POST do/reset-offsets name=billing&topic=lost&goal=to-earliest&confirm=billing", 200)
	b.expect("GET topic/partitions?name=halved", 200, "!STATE", "!OFFLINE", "!ERROR")

	b.check(second.Close())
	b.await("GET ?", 200, "Without a leader 1")
	b.expect("GET ?", 200, "Brokers 1 of 2", "On disk at least")
	b.expect("GET cluster", 200, "2 offline "+address, "!RACK")
	b.expect("GET topics?state=offline", 200, "lost offline: 1 of 1 1 1 unknown", "!halved", "!whole")
	b.expect("GET topics?state=under-replicated", 200, "halved under-replicated: 1 of 1 1 2 at least", "!whole")
	b.expect("GET topics?state=gone", 200, "is not a state")
	b.expect("GET group?name=billing", 200, "LAG unknown AGE unknown")
	b.expect("GET topic/clients?name=lost", 200, "its producers are unknown", "!None.")
	b.expect("GET transactions", 200, "were not searched", "!LEADER_NOT_AVAILABLE")
}
