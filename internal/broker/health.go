package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/api"
	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/httpserver"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/raft"
)

// stopChecks lets concurrent callers share one check. Each gets the result of a check
// that began after its call, so no answer is cached.
type stopChecks struct {
	founding atomic.Bool // the node is empty and has found no cluster
	begun    atomic.Int64
	turn     chan struct{} // one token, which guards the rest
	finished int64         // the number of the check that made report
	report   health.Report
}

// quorumPoll is the pause before each DescribeQuorum. It bounds the work that callers cause.
const quorumPoll = 100 * time.Millisecond

// Ready is the answer of /readyz: nil, or why the node is not ready.
func (n *Node) Ready() error { return httpserver.Failed(n.ready()) }

// synced tells whether a ready node is in the ISR wherever it can be. Unlike MayStop it does
// not depend on nodes that are down, so it can decide where clients are routed.
func (n *Node) synced() error {
	if behind := n.controller.Image().ReplicasOn(n.static.NodeID).Behind; behind > 0 {
		return fmt.Errorf("replicas that are catching up: %d", behind)
	}
	return n.checkOwnRights()
}

// MayStop is the answer of /readyz?safe: nil if the node is ready and the cluster can do
// without it, otherwise why not.
func (n *Node) MayStop(ctx context.Context) error { return n.stopReport(ctx).Err() }

func (n *Node) stopReport(ctx context.Context) health.Report {
	s := &n.stopChecks
	if s.founding.Load() {
		return health.Report{Warnings: []health.Finding{n.firstStart()}}
	}
	if err := n.Ready(); err != nil {
		return health.Unknown(err)
	}
	before := s.begun.Load()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return health.Unknown(ctx.Err())
	}
	if s.finished <= before {
		number, report := s.begun.Add(1), n.checkStop(ctx)
		if ctx.Err() != nil {
			return report // other callers have more time
		}
		s.finished, s.report = number, report
	}
	return s.report
}

func (n *Node) checkStop(ctx context.Context) health.Report {
	m := n.static.Metadata
	ctx, cancel := context.WithTimeout(ctx, m.FetchTimeout+m.RequestTimeout)
	defer cancel()
	quorum, err := n.observeQuorum(ctx)
	if err != nil {
		return health.Unknown(fmt.Errorf("the leader of the quorum cannot be asked: %w", err))
	}
	for n.quorum.AppliedOffset() < quorum.HighWatermark() {
		if pollPause(ctx) != nil {
			return health.Unknown(errors.New("this node lacks the newest metadata"))
		}
	}
	if err := n.Ready(); err != nil {
		return health.Unknown(err)
	}
	img := n.controller.Image()
	c := health.Cluster{Quorum: quorum, Controllers: len(n.static.Controllers), Brokers: activeBrokers(img)}
	c.Answers = health.Answers{n.static.NodeID: {Status: n.describeHealth(nil)}}
	c.KafkaBrokers = controller.KafkaBrokers(img, n.static.NodeID)
	c.Topics = n.healthTopics(img)
	return c.Check(n.static.NodeID)
}

// observeQuorum asks the leader until it has heard from all nodes, or should have.
func (n *Node) observeQuorum(ctx context.Context) (*health.Quorum, error) {
	var q health.Quorum
	for end := n.env.Elapsed() + quorumPoll + n.static.Metadata.FetchTimeout; ; {
		if err := pollPause(ctx); err != nil {
			return nil, err
		}
		answer, err := n.describeQuorum(ctx)
		if err != nil {
			return nil, err
		}
		q.Observe(answer)
		if q.Complete(activeBrokers(n.controller.Image())) || n.env.Elapsed() > end {
			return &q, nil
		}
	}
}

func (n *Node) describeQuorum(ctx context.Context) (*kmsg.DescribeQuorumResponseTopicPartition, error) {
	to := remote{n.link.current.Load(), n.link.forwarded}
	if to.leader < 0 || to.leader == n.static.NodeID {
		status := n.quorum.Status()
		if _, active := n.controller.Active(); !active || status.LeaderID != n.static.NodeID {
			return nil, errors.New("there is none")
		}
		return new(api.QuorumPartition(status)), nil
	}
	req := &kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: raft.Topic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}
	switch resp, err := req.RequestWith(ctx, to); {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0:
		return nil, protocol.Code(resp.ErrorCode)
	case len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0:
		return nil, protocol.UnknownTopicOrPartition
	case resp.Topics[0].Partitions[0].ErrorCode != 0:
		return nil, protocol.Code(resp.Topics[0].Partitions[0].ErrorCode)
	default:
		return &resp.Topics[0].Partitions[0], nil
	}
}

func pollPause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(quorumPoll):
		return nil
	}
}

func activeBrokers(img *metadata.Image) (ids []int32) {
	for b := range img.Brokers() {
		if b.Active() {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// healthTopics returns the partitions that have a replica on this node.
func (n *Node) healthTopics(img *metadata.Image) (topics []health.Topic) {
	id := n.static.NodeID
	// n.Config() may be older than img. reconfigure logs the problems.
	cfg, _ := n.static.With(img.Configs(metadata.ResourceBroker, strconv.Itoa(int(id))), img.Configs(metadata.ResourceBroker, ""))
	for t := range img.Topics() {
		configs, _ := cfg.Topic(img.Configs(metadata.ResourceTopic, t.Name)) // an invalid config is a warning
		topic := health.Topic{Name: t.Name, MinISR: int(configs.MinInsyncReplicas), Internal: config.IsInternal(t.Name) || t.Name == cfg.Security.AuditTopic}
		for p := range t.Partitions() {
			if slices.Contains(p.Replicas, id) {
				topic.Partitions = append(topic.Partitions, health.Partition{Index: p.ID, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR, Adding: p.Adding})
			}
		}
		topics = append(topics, topic)
	}
	return topics
}
