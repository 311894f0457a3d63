package replication

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/xsync"
)

const (
	// maxProposals is the number of partitions in one AlterPartition request.
	maxProposals = 2000
	// proposalTimeout limits the wait for the controller.
	proposalTimeout = 5 * time.Second
)

// proposals is the queue of partitions whose proposal must be sent. A request takes the proposals topic
// by topic. Each node looks at all partitions of each topic in a change of the metadata, so a change
// should have few topics.
type proposals struct {
	mu      sync.Mutex
	topics  [][16]byte
	byTopic map[[16]byte][]*replica.Partition
	queued  map[*replica.Partition]bool
	wake    chan struct{}
}

// Proposed queues the proposal of a partition for the next request.
func (s *Service) Proposed(p *replica.Partition) {
	q := &s.proposals
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.queued[p] {
		return
	}
	if q.byTopic == nil {
		q.byTopic, q.queued = map[[16]byte][]*replica.Partition{}, map[*replica.Partition]bool{}
	}
	topic := keyOf(p).topic
	if q.byTopic[topic] == nil {
		q.topics = append(q.topics, topic)
	}
	q.queued[p], q.byTopic[topic] = true, append(q.byTopic[topic], p)
	xsync.Signal(q.wake)
}

func (q *proposals) take() (taken []*replica.Partition) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.topics) > 0 && len(taken) < maxProposals {
		topic := q.topics[0]
		waiting := q.byTopic[topic]
		n := min(len(waiting), maxProposals-len(taken))
		taken, q.topics = append(taken, waiting[:n]...), q.topics[1:]
		delete(q.byTopic, topic)
		if n < len(waiting) {
			q.topics, q.byTopic[topic] = append(q.topics, topic), waiting[n:]
		}
	}
	if len(q.topics) > 0 {
		xsync.Signal(q.wake)
	} else {
		q.byTopic, q.queued = nil, nil // a map never shrinks
	}
	for _, p := range taken {
		delete(q.queued, p)
	}
	return taken
}

// sendProposals sends one request at a time. What is proposed meanwhile shares the
// next one.
func (s *Service) sendProposals() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.proposals.wake:
			s.alterPartitions(s.proposals.take())
		}
	}
}

// alterPartitions sends the proposals of partitions.
func (s *Service) alterPartitions(partitions []*replica.Partition) {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = 3, s.o.NodeID, s.o.BrokerEpoch()
	answered := map[key]func(protocol.Code, int32){}
	for _, p := range partitions {
		switch proposal := p.Proposal(); {
		case proposal == nil:
		case s.leavesUnderKafka(proposal):
			p.Forget(proposal)
		default:
			addProposal(req, keyOf(p), proposal)
			answered[keyOf(p)] = func(code protocol.Code, epoch int32) { settle(p, proposal, code, epoch) }
		}
	}
	if len(answered) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, proposalTimeout)
	defer cancel()
	resp := s.o.AlterPartition(ctx, req)
	if code := protocol.Code(resp.ErrorCode); code != protocol.None {
		s.o.Log.Debug("the controller did not take changes of ISRs", "error", code)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			code := protocol.Code(p.ErrorCode)
			if code != protocol.None && code != protocol.NewLeaderElected {
				s.o.Metrics.FailedISRUpdates.Add(1)
			}
			if do := answered[key{t.TopidID, p.Partition}]; do != nil {
				do(code, p.PartitionEpoch)
			}
		}
	}
}

// leavesUnderKafka tells whether Kafka's controller would refuse a proposal because it
// lacks this replica.
func (s *Service) leavesUnderKafka(proposal *replica.Proposal) bool {
	return s.o.KafkaLeads != nil && s.o.KafkaLeads() && !slices.ContainsFunc(proposal.ISR, func(m replica.Member) bool { return m.ID == s.o.NodeID })
}

// settle handles those answers of the controller after which the metadata will not change, so that the
// proposal would stay open for ever.
func settle(p *replica.Partition, proposal *replica.Proposal, code protocol.Code, partitionEpoch int32) {
	switch {
	case code == protocol.IneligibleReplica:
		p.Withdraw(proposal)
	case code == protocol.None && partitionEpoch == proposal.PartitionEpoch:
		p.Forget(proposal)
	}
}

func addProposal(req *kmsg.AlterPartitionRequest, k key, proposal *replica.Proposal) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != k.topic {
		req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{TopicID: k.topic})
	}
	p := kmsg.AlterPartitionRequestTopicPartition{Partition: k.partition, LeaderEpoch: proposal.LeaderEpoch, PartitionEpoch: proposal.PartitionEpoch}
	for _, m := range proposal.ISR {
		p.NewEpochISR = append(p.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: m.ID, BrokerEpoch: m.Epoch})
	}
	topic := &req.Topics[len(req.Topics)-1]
	topic.Partitions = append(topic.Partitions, p)
}
