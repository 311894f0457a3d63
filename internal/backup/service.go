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
	"ottla/internal/metadata"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/tier"
	"ottla/internal/tier/extent"
)

// Options are what a Service needs.
type Options struct {
	Config *config.Broker
	// Image returns the committed metadata. NewestImage returns metadata that has all that the
	// quorum had committed before the call.
	Image       func() *metadata.Image
	NewestImage func(context.Context) (*metadata.Image, error)
	// ReportRestore reaches that method of the active controller.
	ReportRestore func(ctx context.Context, topic metadata.UUID, done bool, problem string) error
	// Hold pauses this node's transaction coordinators until its context ends.
	Hold func(context.Context)
	// Send reaches Serve of another broker. It must allow for PackTimeout.
	Send func(ctx context.Context, broker int32, body []byte) ([]byte, error)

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
	o        Options
	tier     *tier.Service
	replicas *replica.Manager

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
	s.heads = map[headsKey][]extent.Head{}
	s.closed, s.close = context.WithCancel(context.Background())
	return s
}

// Attach sets the services that are made after s, because they refer to it.
func (s *Service) Attach(t *tier.Service, replicas *replica.Manager) {
	s.tier, s.replicas = t, replicas
}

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

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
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
	p, err := s.replicas.Partition(t.Name, k.Partition)
	if err != nil {
		return nil, err
	}
	if keyOf(p) != k {
		return nil, errNewLeaders
	}
	return p, p.Leads(epoch)
}
