// Package copier is the smallest complete service, as a model and for tests. The leaders of the
// topic Source copy its committed records to the topic Target, at least once. They keep their
// positions in Topic.
//
// Start reading at Open, then machine.go.
package copier

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"ottla/internal/coordinator"
	"ottla/internal/health"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/recordschema"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/xsync"
)

//go:generate go run ../../recordschema/gen

// The topics.
const (
	Topic  = "__ottla_copier"
	Source = "source"
	Target = "target"
)

// advance is the request that raises a Position, and returns it. No real service has a negative kind.
const advance service.Kind = -1

const (
	interval = 100 * time.Millisecond
	timeout  = 5 * time.Second
)

// Failing is the code of the service's finding. A real service has this row in health/codes.go.
var Failing = health.Define(health.OfNode, "copier_failing", "Records are not copied.", "Create the target topic.")

// Service has Follow and Retry from its runtime.
type Service struct {
	*coordinator.Runtime[*machine]
	host  service.Host
	stop  context.CancelFunc
	tasks sync.WaitGroup
	// failures has the error of each *replica.Leadership whose last attempt failed.
	failures sync.Map
}

// Open registers the request and the leader task.
func Open(host service.Host) *Service {
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{host: host, stop: stop}
	s.Runtime = coordinator.New(coordinator.Options[*machine]{
		Topic: Topic, NodeID: host.NodeID, Open: coordinator.Replicas(host.Replicas, Topic), New: newMachine,
		Now: host.Now, Elapsed: host.Elapsed, Codecs: host.Codecs, Log: host.Log,
		Timeout:     func() time.Duration { return timeout },
		Compression: func() record.Compression { return record.None },
	})
	service.Serve(host.Router, advance, func(ctx context.Context, p *Position) (recordschema.Value, error) {
		return coordinator.Await[*Position](s.Begin(ctx, 0, func(m *machine, _ coordinator.Moment, to coordinator.Ticket) coordinator.Output {
			return m.advance(to, *p)
		}))
	})
	host.Replicas.AddHook(replica.Hook{
		Context: ctx,
		Selects: func(_ *metadata.Image, topic string) bool { return topic == Source },
		Begin:   func(l *replica.Leadership) { s.tasks.Go(func() { s.lead(l) }) },
	})
	return s
}

// Close implements service.Service.
func (s *Service) Close() {
	s.stop()
	s.tasks.Wait()
	s.Runtime.Close()
}

// Warnings implements service.Service. It names one failure.
func (s *Service) Warnings() []health.Finding {
	for _, err := range s.failures.Range {
		return []health.Finding{{
			Code:    Failing,
			Node:    new(s.host.NodeID),
			Message: fmt.Sprintf("broker %d does not copy records", s.host.NodeID),
			Detail:  fmt.Sprint(err),
		}}
	}
	return nil
}

// lead polls. A service for many partitions would share a goroutine and a replica.Waiter.
func (s *Service) lead(l *replica.Leadership) {
	defer s.failures.Delete(l)
	tp := l.Partition.TopicPartition()
	at := &Position{TopicID: tp.TopicID, Partition: tp.Partition}
	for xsync.Sleep(l.Context, interval) {
		s.host.CreateInternalTopic(l.Context, Topic)
		call := service.Call{Topic: Topic, Kind: advance, Request: at, Response: at}
		err := s.host.Call(l.Context, call)
		if err == nil {
			err = s.copyFrom(l.Context, at)
		}
		if err != nil {
			s.failures.Store(l, err)
		} else {
			s.failures.Delete(l)
		}
	}
}

// copyFrom advances at with each batch.
func (s *Service) copyFrom(ctx context.Context, at *Position) error {
	r := service.Range{TopicID: at.TopicID, Partition: at.Partition, From: at.Offset, Until: service.ToEnd, Isolation: replica.ReadCommitted, MaxBytes: 1 << 20}
	for batch, err := range s.host.Read(ctx, r) {
		if removed, is := errors.AsType[*service.RemovedError](err); is {
			at.Offset = removed.Until
			continue
		}
		if err == nil {
			err = s.write(ctx, batch, at.Offset)
		}
		if err != nil {
			return err
		}
		at.Offset = batch.NextOffset()
	}
	return nil
}

func (s *Service) write(ctx context.Context, batch record.Batch, from int64) error {
	copies := record.NewBuilder(record.BuilderOptions{})
	for r, err := range batch.Records(s.host.Codecs) {
		if err != nil {
			return err
		}
		if r.Offset >= from {
			copies.Append(r.Timestamp, r.Key, r.Value, r.Headers...)
		}
	}
	if copies.Count() == 0 {
		return nil
	}
	built, err := copies.Build()
	if err != nil {
		return err
	}
	return s.host.Write(ctx, service.Writer{Kind: service.Producer}, s.host.Image().TopicByName(Target), 0, built, timeout)
}
