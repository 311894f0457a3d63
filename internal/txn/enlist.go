package txn

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/coordinator"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// Enlist is called by the leader of partitions before a producer opens a transaction in them
// (T5). It asks the coordinator of the id, on whichever node that runs. With v2 the partitions are
// added; otherwise the client must have added them.
//
// Every failure that a retry can mend is COORDINATOR_NOT_AVAILABLE or CONCURRENT_TRANSACTIONS. A
// fenced producer gets INVALID_PRODUCER_EPOCH.
func (c *Coordinator) Enlist(ctx context.Context, id string, p Producer, partitions Partitions, v2 bool) Codes {
	codes := c.route(ctx, Add{ID: id, Producer: p, Partitions: partitions, V2: v2, VerifyOnly: !v2})
	for topic, partition := range partitions.all {
		if codes(topic, partition) != protocol.None {
			c.unverified.Add(1)
		}
	}
	return func(topic string, partition int32) protocol.Code {
		switch code := codes(topic, partition); code {
		case protocol.ProducerFenced:
			return protocol.InvalidProducerEpoch
		case protocol.ClusterAuthorizationFailed:
			return protocol.InvalidTxnState // the right is the broker's, not the client's
		case protocol.NotCoordinator, protocol.CoordinatorLoadInProgress, protocol.NetworkException,
			protocol.UnknownTopicOrPartition, protocol.OperationNotAttempted: // its metadata is behind
			return protocol.CoordinatorNotAvailable
		default:
			return code
		}
	}
}

// route is Add on the node of the coordinator.
func (c *Coordinator) route(ctx context.Context, r Add) Codes {
	home := coordinator.Locate(c.options.Image(), Topic, r.ID)
	switch {
	case !validID(r.ID):
		return everywhere(protocol.InvalidRequest)
	case home == nil || home.Leader == metadata.NoLeader:
		return everywhere(protocol.CoordinatorNotAvailable)
	case home.Leader == c.options.NodeID:
		return c.Add(ctx, r)
	}
	one := kmsg.AddPartitionsToTxnRequestTransaction{
		TransactionalID: r.ID, ProducerID: r.Producer.ID, ProducerEpoch: r.Producer.Epoch, VerifyOnly: r.VerifyOnly,
	}
	for _, t := range r.Partitions.union(nil) {
		one.Topics = append(one.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(t))
	}
	req := &kmsg.AddPartitionsToTxnRequest{Version: 5, Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{one}}
	resp, err := req.RequestWith(ctx, peer{c.options.Ask, c.options.Image, home.Leader, Partitions{}.Append(Topic, home.ID)})
	if err != nil {
		return everywhere(protocol.NetworkException)
	}
	if resp.ErrorCode != 0 {
		return everywhere(protocol.Code(resp.ErrorCode))
	}
	codes := make(answers)
	for _, answer := range resp.Transactions {
		for _, t := range answer.Topics {
			for _, p := range t.Partitions {
				codes[topicPartition{t.Topic, p.Partition}] = protocol.Code(p.ErrorCode)
			}
		}
	}
	return codes.of
}

type topicPartition struct {
	topic     string
	partition int32
}

// answers are the codes in a response.
type answers map[topicPartition]protocol.Code

// of is a Codes. A partition that the response omits has not succeeded.
func (a answers) of(topic string, partition int32) protocol.Code {
	if code, ok := a[topicPartition{topic, partition}]; ok {
		return code
	}
	return protocol.NetworkException
}

// peer is another broker as a kmsg.Requestor. It is asked as the leader of some partitions.
type peer struct {
	send  Send
	image func() *metadata.Image
	id    int32
	leads Partitions
}

// leaderCheck is how often a request without an answer looks for new leaders.
const leaderCheck = 250 * time.Millisecond

// Request gives up after commitTimeout, or when the peer has lost one of the partitions. So a
// frozen broker delays a transaction only until its partitions have moved.
func (p peer) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	slow := time.AfterFunc(leaderCheck, func() {
		defer cancel()
		for p.stillLeads() {
			if !xsync.Sleep(ctx, leaderCheck) {
				return
			}
		}
	})
	defer slow.Stop()
	return p.send(ctx, p.id, req)
}

func (p peer) stillLeads() bool {
	img := p.image()
	for topic, partition := range p.leads.all {
		if now := find(img, topic, partition); now == nil || now.Leader != p.id {
			return false
		}
	}
	return true
}
