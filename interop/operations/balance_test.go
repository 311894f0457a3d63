package operations

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/target"
)

const balancedPartitions = 40

// Under load three brokers grow to five, and the active controller dies for good. No command is given.
func TestClusterBalancesItself(t *testing.T) {
	if !target.Long() {
		t.Skip("needs OTTLA_TEST=long")
	}
	c := newCluster(t, map[string]string{
		"default.replication.factor": "3", "min.insync.replicas": "2", "ottla.balance.mode": "full",
		"ottla.balance.interval.ms": "500", "ottla.balance.heal.after.ms": "5000", "ottla.balance.disk.max.percent": "99",
	})
	c.start(c.add(), c.add(), c.add())
	c.nodes[0].run(fmt.Sprint("ottla topic create load -p ", balancedPartitions))
	client := must(kgo.NewClient(c.clientOptions()...))
	defer client.Close()
	stop := c.startNumbering(client)
	defer stop()

	c.startBrokers(c.add(), c.add())
	c.awaitEven(client, 5)
	quorum := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}
	var active int32
	c.eventually("an active controller", func() bool {
		if resp, err := quorum.RequestWith(c.Context(), client); err == nil && len(resp.Topics) > 0 {
			active = resp.Topics[0].Partitions[0].LeaderID
		}
		return active > 0
	})
	c.nodes[active-1].process.Kill()
	c.awaitEven(client, 4)

	// Leaders may still change. Then three times the wait of a plan must pass without a move.
	moves, since := c.balancerMoves(), time.Now()
	c.eventually("the end of all moves", func() bool {
		if now := c.balancerMoves(); !maps.Equal(now, moves) {
			moves, since = now, time.Now()
		}
		return time.Since(since) > 15*time.Second
	})
	c.awaitEven(client, 4)
	written := stop()
	c.wantNumbers(written)
	t.Logf("records of each partition: %v; moves: %v", written, moves)
}

// startBrokers starts nodes that do not vote, beside the three first ones.
func (c *cluster) startBrokers(nodes ...*node) {
	voters := fmt.Sprintf("1@%s,2@%s,3@%s", c.nodes[0].controller, c.nodes[1].controller, c.nodes[2].controller)
	for _, n := range nodes {
		text := fmt.Sprintf("node.id=%d\nprocess.roles=broker\nlisteners=PLAINTEXT://%s\ncontroller.listener.names=CONTROLLER\n", n.id, n.addr)
		text += fmt.Sprintf("controller.quorum.voters=%s\nlog.dirs=%s\nottla.http.listener=%s\n", voters, n.data(), n.http)
		for key, value := range c.settings {
			text += key + "=" + value + "\n"
		}
		c.check(os.WriteFile(n.properties(), []byte(text), 0o600))
		n.process = must(target.Spawn(n.installed, "serve", "-c", n.properties()))
	}
}

// startNumbering writes 0, 1, 2 … to each partition. stop returns how many were acknowledged in each.
func (c *cluster) startNumbering(client *kgo.Client) (stop func() int) {
	running, cancel := context.WithCancel(c.Context())
	var producer sync.WaitGroup
	written := 0
	producer.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); running.Err() == nil; <-tick {
			var records []*kgo.Record
			for p := range int32(balancedPartitions) {
				records = append(records, &kgo.Record{Topic: "load", Partition: p, Key: []byte(strconv.Itoa(written)), Value: make([]byte, 1000)})
			}
			ctx, cancel := context.WithTimeout(c.Context(), limit)
			err := client.ProduceSync(ctx, records...).FirstErr()
			cancel()
			if err != nil {
				c.Error(err)
				return
			}
			written++
		}
	})
	return func() int {
		cancel()
		producer.Wait()
		return written
	}
}

func (c *cluster) wantNumbers(written int) {
	ctx, cancel := context.WithTimeout(c.Context(), limit)
	defer cancel()
	client := must(kgo.NewClient(c.clientOptions(kgo.ConsumeTopics("load"))...))
	defer client.Close()
	var next [balancedPartitions]int
	for slices.Min(next[:]) < max(written, 1) {
		fetches := client.PollFetches(ctx)
		c.check(fetches.Err())
		for r := range fetches.RecordsAll() {
			if string(r.Key) != strconv.Itoa(next[r.Partition]) {
				c.Fatalf("partition %d has %s in place of %d", r.Partition, r.Key, next[r.Partition])
			}
			next[r.Partition]++
		}
	}
}

// awaitEven waits until all partitions are whole, and so many brokers are within a tenth of their share.
func (c *cluster) awaitEven(client *kgo.Client, brokers int) {
	c.Helper()
	var replicas map[int32]int
	c.eventually(fmt.Sprint("even replicas on ", brokers, " brokers"), func() bool {
		ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
		defer cancel()
		topics, err := kadm.NewClient(client).ListTopics(ctx, "load")
		replicas = map[int32]int{}
		for _, p := range topics["load"].Partitions {
			if len(p.Replicas) != 3 || len(p.ISR) != 3 {
				return false
			}
			for _, id := range p.Replicas {
				replicas[id]++
			}
		}
		counts, share := slices.Collect(maps.Values(replicas)), 3*balancedPartitions/brokers
		return err == nil && len(counts) == brokers && slices.Max(counts) <= share+share/10 && slices.Min(counts) >= share-share/10
	})
	c.Logf("replicas by broker: %v", replicas)
}

// balancerMoves counts the logged moves by their reason.
func (c *cluster) balancerMoves() map[string]int {
	moves := map[string]int{}
	for _, n := range c.nodes {
		for line := range strings.Lines(n.process.Log()) {
			if _, reason, found := strings.Cut(line, "reason="); found && strings.Contains(line, "the balancer moves") {
				moves[strings.TrimSpace(reason)]++
			}
		}
	}
	return moves
}
