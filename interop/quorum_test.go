package interop

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/target"
	"ottla/interop/wire"
)

// untilTrue waits for a condition of real processes.
func untilTrue(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain: %s", what)
		}
	}
}

func nodeClient(t *testing.T, b *target.Broker) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// quorumLeader returns the index of the active controller.
func quorumLeader(t *testing.T, c target.Cluster) (index int) {
	t.Helper()
	node := nodeClient(t, c[0]).SeedBrokers()[0]
	req := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}
	untilTrue(t, "a leader", func() bool {
		resp, err := req.RequestWith(t.Context(), node)
		if err != nil || resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return false
		}
		index = int(resp.Topics[0].Partitions[0].LeaderID) - 1
		return true
	})
	return index
}

// createAt creates topics through one node, and returns those that are acknowledged.
func createAt(ctx context.Context, node *kgo.Broker, prefix string, count int) (created []string) {
	req := kmsg.NewPtrCreateTopicsRequest()
	for i := range count {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint(prefix, "-", i), NumPartitions: 1, ReplicationFactor: 1})
	}
	if resp, err := req.RequestWith(ctx, node); err == nil {
		for _, topic := range resp.Topics {
			if topic.ErrorCode == 0 {
				created = append(created, topic.Topic)
			}
		}
	}
	return created
}

// TestControllerKilled kills the active controller, and then all nodes, while topics are
// created. No acknowledged topic is lost. The full form begins with 10,000 topics.
func TestControllerKilled(t *testing.T) {
	c := target.StartCluster(t, 3, target.Options{})
	var created []string
	for i := 0; target.Full() && i < 20; i++ {
		created = append(created, createAt(t.Context(), nodeClient(t, c[i%3]).SeedBrokers()[0], fmt.Sprint("many", i), 500)...)
	}
	if target.Full() && len(created) != 10_000 {
		t.Fatalf("%d topics were created", len(created))
	}
	leader := quorumLeader(t, c)
	node := nodeClient(t, c[(leader+1)%3]).SeedBrokers()[0]
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var acknowledged atomic.Int32
	var load sync.WaitGroup
	load.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			topics := createAt(ctx, node, fmt.Sprint("load", i), 1)
			created = append(created, topics...)
			acknowledged.Add(int32(len(topics)))
		}
	})
	more := func(n int32) {
		n += acknowledged.Load()
		untilTrue(t, "more topics", func() bool { return acknowledged.Load() >= n })
	}
	more(10)
	killed := time.Now()
	c[leader].Kill()
	more(2) // the first may be the old controller's
	t.Logf("two topics were created within %v after the kill", time.Since(killed))
	more(10)
	for _, b := range c {
		b.Kill()
	}
	stop()
	load.Wait()
	if err := c.Up(); err != nil {
		t.Fatal(err)
	}
	topics, err := kadm.NewClient(nodeClient(t, c[leader])).ListTopics(t.Context())
	for _, name := range created {
		if _, ok := topics[name]; !ok {
			t.Fatalf("%s is lost, of %d topics: %v", name, len(created), err)
		}
	}
}

// TestClusterFromKafkasFiles starts three nodes with the server.properties of Kafka's, in
// folders that kafka-storage has formatted.
func TestClusterFromKafkasFiles(t *testing.T) {
	if !target.Long() {
		t.Skip("make test-long runs it")
	}
	c := target.StartCluster(t, 3, target.Options{KafkasFiles: true})
	leader := quorumLeader(t, c)
	c[leader].Kill()
	node := nodeClient(t, c[(leader+1)%3]).SeedBrokers()[0]
	tries := 0
	untilTrue(t, "a topic without the first controller", func() bool {
		tries++
		return len(createAt(t.Context(), node, fmt.Sprint("try", tries), 1)) == 1
	})
	if resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), node); err != nil || *resp.ClusterID != target.KafkaClusterID {
		t.Errorf("the cluster is not the formatted one: %+v, %v", resp, err)
	}
}

// TestQuorumTool describes and changes the quorum with kafka-metadata-quorum.
func TestQuorumTool(t *testing.T) {
	target.Jars(t)
	// An election in the middle of a change would make the tool report an error.
	c := target.StartCluster(t, 3, target.Options{Set: []string{"controller.quorum.election.timeout.ms=10000", "broker.session.timeout.ms=20000", "controller.quorum.fetch.timeout.ms=10000"}})
	tool := func(pattern string, args ...string) (match []string) {
		t.Helper()
		untilTrue(t, fmt.Sprint(args, " prints ", pattern), func() bool {
			out, err := runTool(t, "", quorumCommand, args...)
			t.Logf("%v: %v\n%s", args, err, out)
			match = regexp.MustCompile(pattern).FindStringSubmatch(out)
			return match != nil
		})
		return match
	}
	follower := (quorumLeader(t, c) + 1) % 3
	b, id := c[follower], fmt.Sprint(follower+1)
	directory := tool(`(?m)^`+id+`\s+(\S+)\s+\d+\s+0\s.*Follower`, "--bootstrap-controller", b.Controller, "describe", "--replication")[1]
	if !target.Long() {
		return
	}
	tool("Removed", "--bootstrap-server", b.Addr, "remove-controller", "--controller-id", id, "--controller-directory-id", directory)
	tool(`CurrentObservers:\s+\[\{"id": `+id, "--bootstrap-server", b.Addr, "describe", "--status")
	file := filepath.Join(t.TempDir(), "controller.properties")
	lines := []string{"node.id=" + id, "process.roles=controller", "log.dirs=" + b.Dir, "controller.listener.names=CONTROLLER", "listeners=CONTROLLER://" + b.Controller}
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	tool("Added", "--bootstrap-server", b.Addr, "--command-config", file, "add-controller")
}

// Both kinds of listeners advertise Kafka's APIs at Kafka's versions.
func TestAPIVersionsBesideKafka(t *testing.T) {
	if !target.Long() {
		t.Skip("only with OTTLA_TEST=long: it starts Apache Kafka")
	}
	advertised := func(addr string) (list []string) {
		conn, err := wire.Dial(addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		answer, err := conn.Request(kmsg.NewPtrApiVersionsRequest())
		if err != nil {
			t.Fatal(err)
		}
		for _, k := range answer.Response.(*kmsg.ApiVersionsResponse).ApiKeys {
			if k.ApiKey == int16(kmsg.ListGroups) {
				k.MaxVersion = 5 // Ottla also has the version that Kafka has added after 4.4.0
			}
			list = append(list, fmt.Sprint(k.ApiKey, ":", k.MinVersion, "-", k.MaxVersion))
		}
		return slices.Sorted(slices.Values(list))
	}
	kafka, ottla := target.StartCluster(t, 1, target.Options{Kind: target.Kafka})[0], target.StartCluster(t, 3, target.Options{})[0]
	for listener, addrs := range map[string][2]string{"broker": {kafka.Addr, ottla.Addr}, "controller": {kafka.Controller, ottla.Controller}} {
		if want, got := advertised(addrs[0]), advertised(addrs[1]); !slices.Equal(got, want) {
			t.Errorf("the %s advertises\n%v\nKafka's\n%v", listener, got, want)
		}
	}
}
