package broker

import (
	"context"
	"iter"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/protocol"
	"ottla/internal/quota"
	"ottla/internal/record"
)

// SchemaRegistry checks the records of topics with schema validation.
type SchemaRegistry interface {
	// Validate returns the error that the producer of a batch gets, or nil.
	Validate(ctx context.Context, topic string, rules config.SchemaValidation, records iter.Seq2[record.Record, error], describes func(topic string) bool) error
	Close()
}

// schemas holds the node's registry. The registry is a client of the node, so it
// comes after the start and goes before the listeners.
type schemas struct {
	mu       sync.RWMutex
	registry SchemaRegistry
	closed   bool
}

// UseSchemaRegistry gives the node its registry, once. The node closes it. Until
// then, records that need validation get a retriable error.
func (n *Node) UseSchemaRegistry(r SchemaRegistry) {
	n.schemas.mu.Lock()
	closed := n.schemas.closed
	n.schemas.registry = r
	n.schemas.mu.Unlock()
	if closed {
		r.Close()
	}
}

func (s *schemas) close() {
	s.mu.Lock()
	r := s.registry
	s.closed = true
	s.mu.Unlock()
	if r != nil {
		r.Close()
	}
}

func (n *Node) validateSchemas(ctx context.Context, topic string, rules config.SchemaValidation, records iter.Seq2[record.Record, error], describes func(topic string) bool) error {
	n.schemas.mu.RLock()
	r := n.schemas.registry
	n.schemas.mu.RUnlock()
	if r == nil {
		return protocol.Errorf(protocol.RequestTimedOut, "The schema registry has not started yet")
	}
	return r.Validate(ctx, topic, rules, records, describes)
}

// CreateSchemasTopic creates the registry's topic, replicated as __consumer_offsets is.
func (n *Node) CreateSchemasTopic(ctx context.Context, t kmsg.CreateTopicsRequestTopic) error {
	return n.handler.CreateReplicated(ctx, t, n.Config().Offsets)
}

// LedSchemas returns the high watermark of the registry's topic, if this node leads it.
func (n *Node) LedSchemas() (end int64, leads bool) {
	p, err := n.replicas.Partition(config.SchemasTopic, 0)
	if err != nil || p.Leader() != n.static.NodeID {
		return 0, false
	}
	return p.HighWatermark(), true
}

// Quotas returns the quotas of clients, which the registry applies to its users.
func (n *Node) Quotas() *quota.Manager { return n.quotas }
