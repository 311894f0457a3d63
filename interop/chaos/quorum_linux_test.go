package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/interop/target"
)

// TestQuorum shows with real processes that neither strangers nor a controller that is
// cut off change the metadata. internal/broker has the same cases in memory.
func TestQuorum(t *testing.T) {
	if !target.Full() || target.Default() != target.Ottla {
		t.Skip("make test-full runs it")
	}
	if os.Getenv(insideEnv) == "" {
		runClusters(t, 1)
		return
	}
	nodes := startCluster(t, 3)
	for _, n := range nodes {
		eventually(t, func() error { return n.create(n.name) })
	}
	refuseForeignNodes(t, nodes)
	cutOffController(t, nodes)
	for _, n := range nodes {
		n.check()
	}
}

func refuseForeignNodes(t *testing.T, nodes []*node) {
	binary, err := target.Binary()
	must(t, err)
	logged := func(text string) {
		t.Helper()
		eventually(t, func() error {
			if !slices.ContainsFunc(nodes, func(n *node) bool { return strings.Contains(n.Log(), text) }) {
				return fmt.Errorf("no node logged %q", text)
			}
			return nil
		})
	}
	for _, c := range []struct{ settings, own, cluster string }{
		{"node.id=9 process.roles=broker listeners=PLAINTEXT://10.0.0.254:9092 ottla.cluster.id=5L6g3nShT-eMCtK--X86sw", "node 9 belongs to cluster", "node 9 belongs to cluster"},
		{"node.id=2 listeners=PLAINTEXT://10.0.0.254:9092,CONTROLLER://10.0.0.254:9093", "another process runs with this node.id", "Another broker is registered with that broker id"},
	} {
		argv := []string{binary, "serve", "--data", t.TempDir()}
		for setting := range strings.FieldsSeq(c.settings + " controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093" +
			" controller.listener.names=CONTROLLER ottla.http.listener=none initial.broker.registration.timeout.ms=5000") {
			argv = append(argv, "--set", setting)
		}
		stranger, err := target.Spawn(argv...)
		must(t, err)
		limit := time.AfterFunc(patience, stranger.Kill)
		<-stranger.Done()
		if !limit.Stop() || !strings.Contains(stranger.Log(), c.own) {
			t.Errorf("a node with %s did not end with %q:\n%s", c.settings, c.own, stranger.Log())
		}
		logged(c.cluster)
	}
	conn, err := net.Dial("tcp", nodes[0].ip+":9092")
	must(t, err)
	defer conn.Close()
	_, err = conn.Write([]byte{0, 0, 0, 12, 0, byte(protocol.QuorumMessage), 0, 0, 0, 0, 0, 1, 0, 0, 8, 14}) // MsgTimeoutNow
	must(t, errors.Join(err, conn.SetDeadline(time.Now().Add(patience))))
	if answer, err := io.ReadAll(conn); len(answer) > 0 || err != nil {
		t.Errorf("a raft message on a client listener got %x, %v", answer, err)
	}
	logged("api key 127 version 0 is not served here")
}

func cutOffController(t *testing.T, nodes []*node) {
	req := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}
	resp, err := req.RequestWith(t.Context(), nodes[0].client())
	must(t, err)
	leader := resp.Topics[0].Partitions[0].LeaderID - 1
	nodes[0], nodes[leader] = nodes[leader], nodes[0]
	heal := isolate(nodes)
	if err := nodes[0].create("minority"); !errors.Is(err, kerr.RequestTimedOut) {
		t.Errorf("a change in the minority: %v", err)
	}
	eventually(t, func() error { return nodes[1].create("majority") })
	heal()
	eventually(t, func() error { return nodes[0].create("healed") })
	eventually(t, func() error {
		m, err := kadm.NewClient(nodes[0].client()).Metadata(t.Context())
		if got := fmt.Sprint(m.Brokers.NodeIDs(), m.Topics.Names()); got != "[1 2 3] [healed majority n1 n2 n3]" {
			return errors.Join(errors.New(got), err)
		}
		return nil
	})
}

func (n *node) client() *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.ip + ":9092"))
	must(n.t, err)
	n.t.Cleanup(client.Close)
	return client
}

// create asks this node for a topic. It may exist from an earlier try.
func (n *node) create(topic string) error {
	req := kmsg.CreateTopicsRequest{TimeoutMillis: 3000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}}
	resp, err := req.RequestWith(n.t.Context(), n.client().SeedBrokers()[0])
	if err != nil || resp.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

func eventually(t *testing.T, try func() error) {
	t.Helper()
	await(t, func(ctx context.Context) (err error) {
		for err = try(); err != nil && ctx.Err() == nil; err = try() {
			<-time.After(200 * time.Millisecond)
		}
		return err
	})
}
