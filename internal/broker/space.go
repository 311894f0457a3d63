package broker

import (
	"context"
	"time"

	"ottla/internal/recordschema"
	"ottla/internal/service"
)

const kindSpace service.Kind = 26

// spaceTimeout is how long a silent leader delays a transaction, which may not need that leader for long.
const spaceTimeout = time.Second

// spaceQuestion asks a leader which topics a storage quota closes to a writer. It names one partition of each.
type spaceQuestion struct {
	Writer     []byte
	Partitions map[string]int32
}

// fullTopics is api.Handler.FullTopics. A leader that cannot tell has space.
func (n *Node) fullTopics(ctx context.Context, w service.Writer, leader int32, partitions map[string]int32) []string {
	if leader != n.static.NodeID && n.runsKafka(leader) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	var full service.JSON[[]string]
	question := &service.JSON[spaceQuestion]{Value: spaceQuestion{w.Encode(), partitions}}
	_ = n.router.CallBroker(ctx, leader, service.Call{Kind: kindSpace, Request: question, Response: &full}) // full then stays empty
	return full.Value
}

func (n *Node) tellFullTopics(ctx context.Context, question *service.JSON[spaceQuestion]) (recordschema.Value, error) {
	w, err := service.ParseWriter(question.Value.Writer)
	if err != nil {
		return nil, err
	}
	w.Authorized = true // by the coordinator
	var full service.JSON[[]string]
	for topic, partition := range question.Value.Partitions {
		if p, err := n.replicas.Partition(topic, partition); err == nil && !n.host.Writes.AdmitMarker(ctx, &w, p) {
			full.Value = append(full.Value, topic)
		}
	}
	return &full, nil
}
