// Package replication connects the replicas of this node with other nodes. It
// fetches from leaders, sends proposals of new ISRs to the controller, and runs the
// periodic checks. On a leader it keeps the fetch sessions of followers. Package
// replica makes the decisions.
//
// Start reading at Service, then fetcher.go, then isr.go. copy.go moves and repairs
// logs, with borrow.go. FollowerSession is the leader's side.
package replication

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/interbroker"
	"ottla/internal/iosched"
	"ottla/internal/metrics"
	"ottla/internal/replica"
	"ottla/internal/storage"
)

// Options are the dependencies of a Service.
type Options struct {
	NodeID int32
	// BrokerEpoch returns the epoch of this process's registration, -1 for none.
	BrokerEpoch func() int64
	// Config returns the configuration in force.
	Config func() *config.Broker
	// Connect opens a new connection to a broker.
	Connect func(ctx context.Context, broker int32) (*interbroker.Conn, error)
	// AlterPartition asks the active controller. A failure is in the response.
	AlterPartition func(context.Context, *kmsg.AlterPartitionRequest) *kmsg.AlterPartitionResponse
	// KafkaLeads tells whether the active controller runs Apache Kafka. It may be nil.
	KafkaLeads func() bool
	// AssignDir tells the controller the log dir of a replica.
	AssignDir func(ctx context.Context, tp storage.TopicPartition, dir [16]byte) error
	Storage   *storage.Manager
	// Elapsed is a monotonic clock that stands still while the process does.
	Elapsed func() time.Duration
	// Polls lets goroutines wait in Go's poller (package bell).
	Polls   bool
	Metrics *metrics.Replication
	Log     *slog.Logger
	// Repaired is told of each damaged file whose records were copied from another replica. It may be nil.
	Repaired func(file, what string)
}

// Service is the replica.Replicator of a node. All methods may be called by several
// goroutines.
type Service struct {
	o        Options
	throttle *iosched.Throttle // follower.replication.throttled.rate
	ctx      context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup
	stalled  atomic.Pointer[replica.Partition]
	waits    atomic.Pointer[Waits]
	// repairWaits has the error of a repair that could not ask all replicas in the last search, or a nil error.
	repairWaits atomic.Pointer[error]

	loss          acceptedLoss
	proposals     proposals
	startSearches chan struct{} // has a token for each running evictedStart

	mu       sync.Mutex // memory only
	fetchers map[route]*fetcher
	assigned map[*replica.Partition]*cursor
}

// route names a fetcher.
type route struct {
	leader int32
	dir    [16]byte
	index  int32 // below num.replica.fetchers
}

// New returns a service without goroutines. Start it before the first partition
// exists.
func New(o Options) *Service {
	s := &Service{
		o: o, fetchers: map[route]*fetcher{}, assigned: map[*replica.Partition]*cursor{},
		throttle:      iosched.NewThrottle(o.Elapsed, func() int64 { return o.Config().Replication.FollowerRate }),
		startSearches: make(chan struct{}, maxStartSearches),
		loss:          acceptedLoss{offsets: map[string]int64{}},
		proposals:     proposals{wake: make(chan struct{}, 1)},
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

// Start begins the periodic work on the partitions of m.
func (s *Service) Start(m *replica.Manager) {
	s.running.Go(s.sendProposals)
	s.running.Go(func() { s.check(m) })
	s.running.Go(func() { s.moves(m) })
	s.running.Go(func() { s.repairs(m) })
}

// Close ends all goroutines and waits for them. Call it before the logs are closed.
func (s *Service) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.running.Wait()
}

// RoleChanged moves a partition to the fetcher of its leader. A fetcher begins with
// its first partition and ends with its last.
func (s *Service) RoleChanged(p *replica.Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	follower, old := p.Follower(), s.assigned[p]
	if s.ctx.Err() != nil || old != nil && old.Follower == follower {
		return
	}
	delete(s.assigned, p)
	if follower != nil {
		c := newCursor(follower)
		c.fetcher = s.fetcherOf(c)
		c.fetcher.partitions++
		follower.SignalFlushes(c.fetcher.ahead.flushed.Ring)
		c.fetcher.notify(change{cursor: c})
		s.assigned[p] = c
	}
	if old == nil {
		return
	}
	f := old.fetcher
	f.notify(change{cursor: old, ended: true})
	f.partitions--
	if f.partitions == 0 {
		f.stop()
		delete(s.fetchers, f.route)
	}
}

// fetcherOf finds or starts the fetcher of a partition. The caller holds mu.
func (s *Service) fetcherOf(c *cursor) *fetcher {
	index := (int32(c.key.topic[15]) + c.key.partition) % s.o.Config().Replication.Fetchers
	r := route{leader: c.Leader, dir: c.Log.DirID(), index: index}
	f := s.fetchers[r]
	if f == nil {
		ctx, stop := context.WithCancel(s.ctx)
		f = &fetcher{forgotten: map[key]bool{}, service: s, route: r, stop: stop, wake: make(chan struct{}, 1), cursors: map[key]*cursor{}}
		f.ahead.open(s.o.Polls, s.o.Elapsed)
		s.fetchers[r] = f
		s.running.Go(func() { f.run(ctx) })
	}
	return f
}
