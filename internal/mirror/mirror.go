// Package mirror copies the topics of another Kafka cluster, with their offsets.
//
// The leader of each mirrored partition fetches from the source as an ordinary consumer, and appends
// the batches at their own offsets. The log end is where it resumes. Only the leader epoch of a batch
// changes. So whenever the copying begins, the last batches are first compared with the source's.
//
// One broker coordinates: it follows topics, configs, group offsets and ACLs, and carries out
// promotions. All that must last is in the metadata, and each change names the version on which it
// was decided. So any broker can take over at any step.
//
// Start reading at router.go, fetcher.go and route.go for records; at sync.go and promotion.go for the
// coordinator; at offer.go and cuts.go for consistent cuts; at watch.go for the state of both sites; and at commands.go.
package mirror

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/coordinator"
	"ottla/internal/group"
	"ottla/internal/metadata"
	"ottla/internal/replica"
	"ottla/internal/security"
	"ottla/internal/service"
	"ottla/internal/share"
	sharestate "ottla/internal/share/state"
	"ottla/internal/vfs"
	"ottla/internal/xsync"
)

// The requests between nodes.
const (
	kindChange   service.Kind = 4
	kindStatus   service.Kind = 5
	kindOffsets  service.Kind = 6
	kindCut      service.Kind = 20
	kindStoreCut service.Kind = 21
	kindReadCut  service.Kind = 22

	kindShareGroup  service.Kind = 12
	kindShareStates service.Kind = 13
	kindGroupsHere  service.Kind = 14
	kindStart       service.Kind = 23
	kindUnusable    service.Kind = 15
	kindUse         service.Kind = 24
)

// Options are what the Service needs besides its host.
type Options struct {
	// Network reaches the source. It has no files.
	Network security.Env
	// AWS says whether a login may use the broker's identity. FS has only that purpose.
	AWS    config.MirrorAWS
	FS     vfs.FS
	Logins Logins
	// Published waits until this node has acted on the metadata up to an offset, or until ctx ends.
	Published func(ctx context.Context, offset int64)
	// These are MirrorOffsets and MirrorShareGroup of group.Coordinator, and share.Coordinator.Mirror.
	CommitOffsets, OpenShareGroup func(context.Context, *group.MirroredOffsets) (own []string, _ error)
	SetShareStates                func(context.Context, *share.MirroredStates) (own []sharestate.Key, _ error)
	// ListGroups lists those that this broker coordinates.
	ListGroups func(context.Context, *kmsg.ListGroupsRequest) *kmsg.ListGroupsResponse
	// Rewind is rewind.Service.Planned.
	Rewind func(context.Context, map[string]map[int32]coordinator.RewindTarget) error
	// These are txn.Coordinator.HoldCommits, group.Coordinator.AllOffsets and backup.NewestImage.
	HoldCommits func(ctx context.Context, shards []int32) (check func() error, _ error)
	AllOffsets  func(ctx context.Context, shards []int32) ([]group.StoredOffset, error)
	NewestImage func(context.Context) (*metadata.Image, error)
}

// Service runs the mirrors of a broker. Without one it has no goroutine.
type Service struct {
	host    service.Host
	options Options
	closed  context.Context
	stop    context.CancelFunc
	tasks   sync.WaitGroup
	offers  offers

	mu       sync.Mutex
	followed bool
	mirrors  map[string]*mirror
	// led may have partitions whose leadership has ended.
	led []*partition
}

// mirror is this broker's part in one mirror.
type mirror struct {
	*Service
	name string
	end  context.CancelFunc
	// Each wakes one of its loops.
	reroute, resync, readvance, recut, rewatch chan struct{}
	// copied counts the appended bytes, and converted the batches made of old formats.
	copied, converted atomic.Int64

	// loading guards state. A change wakes all loops and fetchers, and only the first of them parses it.
	loading sync.Mutex
	state   *state

	mu       sync.Mutex
	source   *source
	fetchers map[int32]*fetcher
	// freeAt is when the rate allows the next fetch.
	freeAt  time.Duration
	synced  synced
	cut     keptCut
	usable  usable
	watched watched
}

// Open registers the requests and the hook.
func Open(host service.Host, o Options) *Service {
	s := &Service{host: host, options: o, mirrors: map[string]*mirror{}}
	s.closed, s.stop = context.WithCancel(context.Background())
	s.offers.making = make(chan struct{}, 1)
	service.Serve(host.Router, kindCut, s.serveCut)
	service.Serve(host.Router, kindStoreCut, s.serveStoreCut)
	service.Serve(host.Router, kindReadCut, s.serveReadCut)
	service.Serve(host.Router, kindStatus, s.serveStatus)
	service.Serve(host.Router, kindOffsets, s.serveOffsets)
	service.Serve(host.Router, kindShareGroup, s.serveShareGroup)
	service.Serve(host.Router, kindShareStates, s.serveShareStates)
	service.Serve(host.Router, kindGroupsHere, s.serveGroupsHere)
	service.Serve(host.Router, kindUnusable, s.serveUnusable)
	service.Serve(host.Router, kindUse, s.serveUse)
	service.Serve(host.Router, kindStart, s.serveStart)
	selects := func(img *metadata.Image, topic string) bool { return controller.MirrorOf(img, topic) != "" }
	host.Replicas.AddHook(replica.Hook{Context: s.closed, Selects: selects, Begin: s.begin})
	return s
}

func (s *Service) begin(l *replica.Leadership) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.newPartition(l)
	p.gaps = gaps{{at: s.host.Elapsed()}} // those of earlier leaders are not known
	s.led = append(s.led, p)
	for _, m := range s.mirrors {
		xsync.Signal(m.reroute)
	}
}

// Follow implements service.Service.
func (s *Service) Follow(img *metadata.Image, delta *metadata.Delta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := delta.Configs
	if !s.followed {
		s.followed, changed = true, slices.Collect(maps.Keys(maps.Collect(img.AllConfigs())))
	}
	for _, at := range changed {
		if at.Type == metadata.ResourceMirror {
			s.followMirror(at.Name, controller.MirrorVersion(img, at.Name) != 0)
		}
	}
	if len(delta.Brokers) > 0 {
		for _, m := range s.mirrors {
			m.wake() // the coordinator may have changed
		}
	}
}

// followMirror is called with mu held.
func (s *Service) followMirror(name string, exists bool) {
	switch m := s.mirrors[name]; {
	case m != nil && exists:
		m.wake()
	case m != nil:
		m.end()
		delete(s.mirrors, name)
		s.led = slices.DeleteFunc(s.led, (*partition).ended)
	case exists && s.closed.Err() == nil:
		signal := func() chan struct{} { return make(chan struct{}, 1) }
		m = &mirror{Service: s, name: name, reroute: signal(), resync: signal(), readvance: signal(), recut: signal(), rewatch: signal(), fetchers: map[int32]*fetcher{}}
		ctx, end := context.WithCancel(s.closed)
		m.end, s.mirrors[name] = end, m
		s.tasks.Go(func() { m.run(ctx) })
	}
}

func (m *mirror) wake() {
	xsync.Signal(m.reroute)
	xsync.Signal(m.readvance)
	xsync.Signal(m.recut)
	xsync.Signal(m.rewatch)
}

// run has five loops, so that a source that hangs delays no failover.
func (m *mirror) run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { m.runSync(ctx) })
	loops.Go(func() { m.runPromotions(ctx) })
	loops.Go(func() { m.runCuts(ctx) })
	loops.Go(func() { m.runWatch(ctx) })
	m.runRouter(ctx, &loops)
	loops.Wait()
	m.mu.Lock()
	last := m.source
	m.source = closedSource
	m.mu.Unlock()
	last.close()
}

// mirror returns one that this broker runs, or nil.
func (s *Service) mirror(name string) *mirror {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mirrors[name]
}

func (s *Service) all() (all []*mirror) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.mirrors)) {
		all = append(all, s.mirrors[name])
	}
	return all
}

// partitions returns those of the mirror that this broker leads.
func (m *mirror) partitions(v view) (own []*partition) {
	m.Service.mu.Lock()
	defer m.Service.mu.Unlock()
	m.led = slices.DeleteFunc(m.led, (*partition).ended)
	for _, p := range m.led {
		if t := v.topic(p.tp.Topic); t != nil && t.ID == p.tp.TopicID {
			own = append(own, p)
		}
	}
	return own
}

// Retry implements service.Service. Each partition retries by itself.
func (*Service) Retry() {}

// Close implements service.Service.
func (s *Service) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.tasks.Wait()
}
