// Package backup keeps restore points of a running cluster in its bucket.
//
// The leader of the catalog of package tier writes the points. All brokers answer its questions,
// and upload their newest records as packs. Package point has the format, and package restore
// builds a new cluster from a point.
//
// Start reading at writer (writer.go), then ends.go, pack.go, check.go and expiry.go. topic.go restores a
// topic into the running cluster.
package backup

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
)

// Options are what a Service needs.
type Options struct {
	*service.Router
	Replicas *replica.Manager
	Writes   *service.WriteCheck
	Config   *config.Broker
	// Published waits until the services have the metadata up to an offset, or ctx ends.
	Published func(ctx context.Context, offset int64)
	// Hold pauses this node's transaction coordinators until its context ends.
	Hold func(context.Context)

	Now     func() time.Time
	Elapsed func() time.Duration
	// Expiry returns the time by which points may expire, in ms; 0 lets none expire.
	Expiry func() int64
	Random *rand.Rand
	Codecs *record.Codecs
	Log    *slog.Logger
}

// Service is a broker's part in the backup. Any goroutine may use it.
type Service struct {
	o    Options
	tier *tier.Service

	closed     context.Context
	close      context.CancelFunc
	background sync.WaitGroup

	mu       sync.Mutex // never held during I/O; also guards o.Random
	release  context.CancelFunc
	limits   map[extent.Key]cleaningLimit
	news     news
	heads    map[headsKey][]extent.Head
	fillings map[metadata.UUID]*filling
	// leadership is the newest, even if it has ended.
	leadership *leadership
}

// New returns a service that needs Attach.
func New(o Options) *Service {
	s := &Service{o: o, release: func() {}, limits: map[extent.Key]cleaningLimit{}, news: news{current: o.Elapsed()}}
	s.heads, s.fillings = map[headsKey][]extent.Head{}, map[metadata.UUID]*filling{}
	s.closed, s.close = context.WithCancel(context.Background())
	o.Replicas.AddHook(replica.Hook{Context: s.closed, Selects: controller.Restoring, Begin: s.beginFill})
	o.Handle(Route, s.serve)
	return s
}

// Attach sets the tier service, which is made after s because it refers to it.
func (s *Service) Attach(t *tier.Service) { s.tier = t }

// Retry has nothing to do: each loop repeats its own work.
func (*Service) Retry() {}

// Close ends what outlives a request.
func (s *Service) Close() {
	s.mu.Lock()
	s.close()
	s.mu.Unlock()
	s.background.Wait()
}

func (s *Service) random() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.o.Random.Uint64()
}

func keyOf(p *replica.Partition) extent.Key {
	tp := p.TopicPartition()
	return extent.Key{TopicID: tp.TopicID, Partition: tp.Partition}
}

// led returns a partition that this node leads in that epoch.
func (s *Service) led(k extent.Key, epoch int32) (*replica.Partition, error) {
	t := s.o.Image().TopicByID(k.TopicID)
	if t == nil {
		return nil, errNewLeaders
	}
	p, err := s.o.Replicas.Partition(t.Name, k.Partition)
	if err != nil {
		return nil, err
	}
	if keyOf(p) != k {
		return nil, errNewLeaders
	}
	return p, p.Leads(epoch)
}
