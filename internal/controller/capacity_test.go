package controller

import (
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// fitting is the number of partitions in 1 MiB, if the node has a replica of each.
const fitting = 1 << 20 / (partitionBytes + replicaBytes)

// createOn creates topics of equal size on one broker, and compares the result of the last.
func createOn(t *testing.T, c *Controller, broker, partitions int32, want protocol.Code, names ...string) string {
	t.Helper()
	req := createRequest(names...)
	for i := range req.Topics {
		topic := &req.Topics[i]
		topic.NumPartitions, topic.ReplicationFactor = -1, -1
		for p := range partitions {
			topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{broker}})
		}
	}
	var last kmsg.CreateTopicsResponseTopic
	for _, req.ValidateOnly = range []bool{true, false} {
		if last = c.CreateTopics(context.Background(), req).Topics[len(names)-1]; protocol.Code(last.ErrorCode) != want {
			t.Fatalf("%v, validate only %v: %v %s", names, req.ValidateOnly, protocol.Code(last.ErrorCode), deref(last.ErrorMessage))
		}
	}
	return deref(last.ErrorMessage)
}

func TestMemoryLimitsPartitions(t *testing.T) {
	c, _ := oneNode(t, "ottla.memory.max=1048576")
	got := createOn(t, c, 1, fitting+1, protocol.PolicyViolation, "a")
	if want := fmt.Sprintf("Node 1 would need 2 MiB for %d replicas and the metadata of %[1]d partitions, but its ottla.memory.max is 1 MiB. "+
		"Ask for fewer partitions, raise that limit, delete topics, or move replicas to other brokers.", fitting+1); got != want {
		t.Error(got)
	}
	createOn(t, c, 1, fitting/2+1, protocol.PolicyViolation, "a", "b")
	for more, want := range []protocol.Code{protocol.None, protocol.PolicyViolation} {
		req := &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: fitting + int32(more)}}}
		if got := protocol.Code(c.CreatePartitions(context.Background(), req).Topics[0].ErrorCode); got != want {
			t.Errorf("%d partitions: %v", fitting+more, got)
		}
	}
	createOn(t, c, 1, 50, protocol.None, "__consumer_offsets")
	c.DeleteTopics(context.Background(), &kmsg.DeleteTopicsRequest{TimeoutMillis: 60_000, TopicNames: []string{"a"}})
	createOn(t, c, 1, fitting-50, protocol.None, "b")
}

func TestEachBrokerHasItsMemoryLimit(t *testing.T) {
	c, _ := oneNode(t)
	start(t, c, 2) // tells no limit
	createOn(t, c, 2, fitting+1, protocol.None, "a")
	small := registration(2, 1)
	small.Features = append(small.Features, MemoryFeature(1<<20)...)
	if resp := c.RegisterBroker(context.Background(), small); resp.ErrorCode != 0 {
		t.Fatalf("a broker above its limit: %+v", resp)
	}
	createOn(t, c, 2, 1, protocol.PolicyViolation, "b")
	createOn(t, c, 1, 1, protocol.None, "b")
	for topic, want := range map[string]protocol.Code{"a": protocol.None, "b": protocol.PolicyViolation} {
		req := fromJSON(t, kmsg.NewPtrAlterPartitionAssignmentsRequest(), `{"Topics":[{"Topic":"`+topic+`","Partitions":[{"Replicas":[1,2]}]}]}`)
		if got := protocol.Code(c.AlterPartitionReassignments(context.Background(), req).Topics[0].Partitions[0].ErrorCode); got != want {
			t.Errorf("another replica of %s: %v", topic, got)
		}
	}
	createOn(t, c, 1, 1<<20/partitionBytes, protocol.PolicyViolation, "metadata")
	fenceSilent(c, 2)
	createOn(t, c, 1, 1<<20/partitionBytes, protocol.None, "metadata")
	for _, limit := range []int64{0, 32 << 30, math.MaxInt64} {
		if f := MemoryFeature(limit); f != nil {
			t.Errorf("%d bytes are registered as %+v", limit, f)
		}
	}
}

func TestValidationLeavesTheMutationQuota(t *testing.T) {
	for validateOnly, want := range map[bool]int{true: 0, false: 5} {
		r, charged := newRuled(t), 0
		r.v.quota = func(partitions int) bool {
			charged += partitions
			return true
		}
		createTopics(r.fork().v, &kmsg.CreateTopicsRequest{
			ValidateOnly: validateOnly, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "u", NumPartitions: 3, ReplicationFactor: 1}},
		})
		createPartitions(r.fork().v, &kmsg.CreatePartitionsRequest{ValidateOnly: validateOnly, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 3}}})
		if charged != want {
			t.Errorf("validate only %t: %d partitions are charged", validateOnly, charged)
		}
	}
}
