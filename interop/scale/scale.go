// Package scale fills a cluster with empty partitions and observes them, for a test and
// a benchmark. It asks for one topic at a time, so that it adds little load.
package scale

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/interop/target"
)

const perTopic = 1000

// Cluster is a cluster with many partitions. Nodes are named by their index.
type Cluster struct {
	Nodes  target.Cluster
	client *kgo.Client
	topics []string
}

type partition = kmsg.MetadataResponseTopicPartition

// Fill creates partitions with a replica on each node, and waits until they are served.
func Fill(ctx context.Context, t target.Scope, nodes target.Cluster, partitions int) (*Cluster, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes.Addrs()...))
	if err != nil {
		return nil, err
	}
	t.Cleanup(client.Close)
	c := &Cluster{Nodes: nodes, client: client}
	for ; partitions > 0; partitions -= perTopic {
		name, req := fmt.Sprintf("scale-%04d", len(c.topics)), kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: int32(min(partitions, perTopic)), ReplicationFactor: int16(len(nodes))}}
		resp, err := req.RequestWith(ctx, client)
		if err == nil {
			err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		}
		if err != nil {
			return nil, fmt.Errorf("creating %s: %w", name, err)
		}
		c.topics = append(c.topics, name)
	}
	return c, c.AwaitInSync(ctx, 0)
}

// AwaitInSync waits until a node knows that all replicas are in sync.
func (c *Cluster) AwaitInSync(ctx context.Context, node int) error {
	return c.await(ctx, node, func(p partition) bool { return len(p.ISR) == len(p.Replicas) })
}

// AwaitLeaders waits until other nodes than gone lead all partitions.
func (c *Cluster) AwaitLeaders(ctx context.Context, gone int) error {
	return c.await(ctx, (gone+1)%len(c.Nodes), func(p partition) bool { return int(p.Leader) != gone+1 })
}

// AwaitShrunk waits until the node gone is in no ISR. Only then are writes acknowledged everywhere.
func (c *Cluster) AwaitShrunk(ctx context.Context, gone int) error {
	return c.await(ctx, (gone+1)%len(c.Nodes), func(p partition) bool { return !slices.Contains(p.ISR, int32(gone+1)) })
}

// await waits for each topic in turn, until all its partitions have a leader and meet a
// condition, and the leaders serve the last of them.
func (c *Cluster) await(ctx context.Context, node int, holds func(partition) bool) error {
	for _, topic := range c.topics {
		for !c.reached(ctx, node, topic, holds) {
			select {
			case <-ctx.Done():
				return fmt.Errorf("waiting for %s: %w", topic, ctx.Err())
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
	return nil
}

func (c *Cluster) reached(ctx context.Context, node int, topic string, holds func(partition) bool) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := req.RequestWith(ctx, c.client.SeedBrokers()[node])
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		return false
	}
	last := make([]*partition, len(c.Nodes)) // by preferred leader
	for i, p := range resp.Topics[0].Partitions {
		if p.Leader < 0 || !holds(p) {
			return false
		}
		last[p.Replicas[0]-1] = &resp.Topics[0].Partitions[i]
	}
	return !slices.ContainsFunc(last, func(p *partition) bool { return p != nil && !c.served(ctx, topic, p) })
}

func (c *Cluster) served(ctx context.Context, topic string, p *partition) bool {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: p.Partition, CurrentLeaderEpoch: p.LeaderEpoch, Timestamp: -1},
	}}}
	resp, err := req.RequestWith(ctx, c.client.SeedBrokers()[p.Leader-1])
	return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
}

// Controller returns the node of the active controller.
func (c *Cluster) Controller(ctx context.Context) (int, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].LeaderID < 0 {
		return 0, errors.New("the quorum has no leader")
	}
	return int(resp.Topics[0].Partitions[0].LeaderID) - 1, nil
}

// Fencings counts the sessions that controllers have ended so far.
func (c *Cluster) Fencings() int { return len(fencedSessions(c.log())) }

var fencingLine = regexp.MustCompile(`fencing a broker.* (broker=\d+ epoch=\d+)`)

// fencedSessions names each session once. A controller logs a fencing before its commit, so
// after an election the next one may log it again.
func fencedSessions(log string) (sessions []string) {
	for _, match := range fencingLine.FindAllStringSubmatch(log, -1) {
		sessions = append(sessions, match[1])
	}
	slices.Sort(sessions)
	return slices.Compact(sessions)
}

// Logged counts a text in the logs of all nodes.
func (c *Cluster) Logged(text string) int { return strings.Count(c.log(), text) }

func (c *Cluster) log() string {
	var all strings.Builder
	for _, b := range c.Nodes {
		all.WriteString(b.Log())
	}
	return all.String()
}
