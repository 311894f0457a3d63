package service

import (
	"context"
	"fmt"
	"sync"

	"ottla/internal/metadata"
	"ottla/internal/protocol"
)

// Route names a private request between nodes. A new request gets a Kind, which has its Route.
type Route struct {
	// Key is its API key. The body of a protocol.ServiceRequest begins with kind.
	Key  int16
	kind Kind
	// ToController sends it to the controller listener.
	ToController bool
}

// Handler answers a request. It owns the body.
type Handler func(ctx context.Context, body []byte) ([]byte, error)

// Router takes private requests to their handler, on this node or on another. Any goroutine may use it.
type Router struct {
	NodeID int32
	// Image returns the committed metadata.
	Image func() *metadata.Image
	// Controller returns the node to ask as the active controller.
	Controller func() (int32, error)
	// Send reaches Answer of another node.
	Send func(ctx context.Context, node int32, route Route, body []byte) ([]byte, error)

	handlers sync.Map // by Route
}

// Handle registers the only handler of a route, while the node starts.
func (r *Router) Handle(route Route, handler Handler) {
	if _, taken := r.handlers.LoadOrStore(route, handler); taken {
		panic(fmt.Sprintf("two services answer the request %+v", route))
	}
}

// Answer passes a request to its handler. The caller has checked the sender's rights.
func (r *Router) Answer(ctx context.Context, key int16, toController bool, body []byte) ([]byte, error) {
	route := Route{Key: key, ToController: toController}
	if key == protocol.ServiceRequest {
		route.kind, body = cutKind(body)
	}
	handler, known := r.handlers.Load(route)
	if !known {
		return nil, protocol.Errorf(protocol.InvalidRequest, "node %d does not serve the request %d: give all nodes the same release", r.NodeID, route.kind)
	}
	return handler.(Handler)(ctx, body)
}

// Ask sends a request to a node, which may be this one. After an error it may or may not have
// been executed. Another node's error arrives as a *protocol.Error.
func (r *Router) Ask(ctx context.Context, node int32, route Route, body []byte) ([]byte, error) {
	if node == r.NodeID {
		return r.Answer(ctx, route.Key, route.ToController, body)
	}
	return r.Send(ctx, node, route, body)
}

// AskLeader asks the leader of a partition.
func (r *Router) AskLeader(ctx context.Context, topic string, partition int32, route Route, body []byte) ([]byte, error) {
	leader, err := leaderOf(r.Image().TopicByName(topic), partition)
	if err != nil {
		return nil, err
	}
	return r.Ask(ctx, leader, route, body)
}

// AskController asks the active controller.
func (r *Router) AskController(ctx context.Context, route Route, body []byte) ([]byte, error) {
	node, err := r.Controller()
	if err != nil {
		return nil, err
	}
	return r.Ask(ctx, node, route, body)
}

var errNoLeader = protocol.Errorf(protocol.LeaderNotAvailable, "it has no leader")

// leaderOf also takes a topic that is nil.
func leaderOf(t *metadata.Topic, partition int32) (int32, error) {
	if t == nil || t.Partition(partition) == nil || t.Partition(partition).Leader == metadata.NoLeader {
		return metadata.NoLeader, errNoLeader
	}
	return t.Partition(partition).Leader, nil
}
