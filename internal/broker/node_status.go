package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"ottla/internal/controller"
	"ottla/internal/health"
	"ottla/internal/protocol"
	"ottla/internal/service"
)

// describeHealth returns the status of this node, with the partitions that wanted selects, if it
// is not nil. It makes no request.
func (n *Node) describeHealth(wanted func(topic string, partition int32) bool) *health.NodeStatus {
	s := &health.NodeStatus{Bucket: *n.describeBucket(wanted), Warnings: n.findings(), Balance: n.balancing.status.Load()}
	s.FencesProducers = true
	n.describeDelays(s, wanted)
	return s
}

func (n *Node) describeBucket(wanted func(topic string, partition int32) bool) *health.Bucket {
	if n.tier == nil {
		return health.NewBucket()
	}
	b := n.tier.Describe(wanted)
	b.Backup, b.Points = n.backup.Describe()
	return b
}

// controllerStatus asks a controller for its health.NodeStatus as JSON.
const controllerStatus service.Kind = 7

// controllerStatusTimeout is well below the time that a client waits for the broker.
const controllerStatusTimeout = 1500 * time.Millisecond

func (n *Node) tellStatus(context.Context, []byte) ([]byte, error) {
	if n.monitored.Load() == nil {
		return nil, protocol.Errorf(protocol.BrokerNotAvailable, "it is still starting. Wait until it is ready")
	}
	return json.Marshal(health.NodeStatus{Warnings: n.findings(), FencesProducers: true})
}

// askControllers asks the voters that Metadata does not list, because a client cannot.
func (n *Node) askControllers(ctx context.Context) health.Answers {
	ctx, cancel := context.WithTimeout(ctx, controllerStatusTimeout)
	defer cancel()
	img, answers := n.controller.Image(), health.Answers{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, id := range n.voterIDs() {
		if b := img.Broker(id); b != nil && !b.Fenced || !controller.TakesReports(img, id) {
			continue
		}
		requests.Go(func() {
			answer := n.askStatus(ctx, id)
			mu.Lock()
			defer mu.Unlock()
			answers[id] = answer
		})
	}
	requests.Wait()
	return answers
}

// askStatus uses the connections for clients' requests, so that it delays none of the node's own.
func (n *Node) askStatus(ctx context.Context, id int32) health.Answer {
	text, err := n.link.forwarded.Private(ctx, id, protocol.ServiceRequest, controllerStatus.Prefix())
	var status health.NodeStatus
	if err == nil {
		err = json.Unmarshal(text, &status)
	}
	if err != nil {
		return health.Answer{Failure: fmt.Sprintf("it may be starting; broker %d could not ask it (%v)", n.static.NodeID, err)}
	}
	return health.Answer{Status: &status}
}
