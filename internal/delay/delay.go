// Package delay delivers the records of a delay topic to its target when they are due.
//
// A delay topic is an ordinary log. The leader of a partition folds it to a backlog, and moves due
// records to the target in transactions. Each also appends a checkpoint to the delay partition, so
// the log alone says what is pending.
//
// Start reading at leader, then backlog. queue.go and ids.go let the backlog outgrow the memory.
// check.go is what a producer's records must pass.
package delay

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/service"
)

//go:generate go run ../recordschema/gen

// Options are what the Service needs besides its host.
type Options struct {
	// Reached is wallclock.Clock.Reached.
	Reached func() (ms int64)
	// Transact has this node's coordinator take a step. StepInit sets the producer.
	Transact func(context.Context, *Transaction) error
}

// Service runs a goroutine for each partition of a delay topic that this node leads.
type Service struct {
	host      service.Host
	options   Options
	stop      context.CancelFunc
	tasks     sync.WaitGroup
	delivered atomic.Int64

	mu      sync.Mutex
	leaders []*leader
}

// Open registers the requests and the hook.
func Open(host service.Host, o Options) *Service {
	ctx, stop := context.WithCancel(context.Background())
	s := &Service{host: host, options: o, stop: stop}
	service.Serve(host.Router, transact, s.serveTransaction)
	service.Serve(host.Router, deliver, s.serveDelivery)
	host.Replicas.AddHook(replica.Hook{Context: ctx, Selects: selects, Begin: s.begin})
	return s
}

func selects(img *metadata.Image, topic string) bool {
	_, delays := img.Config(metadata.ResourceTopic, topic, config.DelayTarget)
	return delays && !controller.Restoring(img, topic) && controller.MirrorOf(img, topic) == ""
}

func (s *Service) begin(leadership *replica.Leadership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if leadership.Context.Err() != nil {
		return
	}
	l := &leader{Service: s, partition: leadership.Partition, producer: s.newProducer(leadership), batchBytes: maxDeliveryBytes}
	l.status = status{loading: true, nextDue: never, failingSince: s.host.Elapsed(), room: withdrawalRoom{bytes: spareRoom}}
	s.leaders = append(s.leaders, l)
	s.tasks.Go(func() {
		l.run(leadership.Context)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.leaders = slices.DeleteFunc(s.leaders, func(other *leader) bool { return other == l })
	})
}

// A partition's share of the memory is half for its backlog. The rest is for the buffers of one read
// and one transaction, each 1/bufferShare, and their copies.
const (
	minMemoryShare = 256 << 10
	// maxMemoryShare keeps a spill short, during which nothing is delivered.
	maxMemoryShare = 16 << 20
	bufferShare    = 16
)

func (s *Service) memoryShare() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int(max(minMemoryShare, min(s.host.Config().Ottla.DelayMemory/int64(len(s.leaders)), maxMemoryShare)))
}

// Follow implements service.Service. The hook has the changes that matter.
func (*Service) Follow(*metadata.Image, *metadata.Delta) {}

// Retry implements service.Service. Each leader retries by itself.
func (*Service) Retry() {}

// Close implements service.Service.
func (s *Service) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.tasks.Wait()
}
