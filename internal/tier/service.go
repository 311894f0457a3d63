// Package tier keeps the older records of partitions in a bucket, and reads them from there.
//
//  1. The catalog, a state machine on an internal topic, has the head of each partition.
//  2. A new leader claims the head, which fences earlier leaders (O3). It uploads extents and
//     commits them. A deposed leader leaves only garbage.
//  3. A replica evicts what a committed head covers, if that head matches its log (O1).
//  4. The leader reads evicted offsets through a cache in memory. No read waits in a goroutine.
//  5. The leader of the catalog deletes the objects that no head can name any more (O2, O4).
//
// Catalog, log and bucket may each be lost. adopt.go rebuilds the first, recover.go continues the
// second, and marker.go and repair.go refill the third.
//
// Objects are immutable. Safety needs no conditional write, fresh listing or clock.
//
// Rejected: heads in the metadata log, which every node would hold and Kafka could not read;
// a record for each extent, as in Kafka, which makes a start slower with the history; and
// compare-and-swap in the bucket, which some stores silently ignore.
//
// Start reading at Service, then leader.go, upload.go and read.go.
package tier

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/controller"
	"ottla/internal/coordinator"
	"ottla/internal/iosched"
	"ottla/internal/metadata"
	"ottla/internal/objstore"
	"ottla/internal/record"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/tier/extent"
)

// Options are the dependencies of a Service.
type Options struct {
	service.Host
	// Bucket is the whole store. The service works below Root.
	Bucket objstore.Store
	// Backup may be nil.
	Backup Backup
	Random *rand.Rand
}

// Service is the tiering of one broker. It is a replica.Tier. All methods may be called by
// several goroutines.
type Service struct {
	options Options
	catalog *coordinator.Runtime[*machine]

	blocks  *cache[[]byte]
	indexes *cache[index]
	streams streams
	// lookups limits the reads outside the caches. rewriting is held while an extent is in memory.
	lookups, rewriting  chan struct{}
	copyRate, fetchRate *iosched.Throttle
	counters            counters
	problems            problems
	marker              marker
	leading             atomic.Pointer[Catalog]

	ctx   context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup
	// A token in one of these starts its loop early.
	scheduleSoon, claimSoon, evictSoon, markerSoon chan struct{}

	mu sync.Mutex // never held during I/O; guards options.Random too
	// members are the replicas that use the bucket, as of the image surveyed.
	members    []*replica.Partition
	surveyed   *metadata.Image
	nextSurvey time.Duration
	leaders    map[extent.Key]*leader
	begun      []*leader
	// due waits for one of the copiers. It has a leader at most once.
	due     []*leader
	copiers int
}

// Start begins the work, and lets the replicas read from the bucket. It makes no request.
func Start(o Options) *Service {
	s := &Service{
		options: o, leaders: map[extent.Key]*leader{},
		lookups: make(chan struct{}, o.Config().Remote.Readers), rewriting: make(chan struct{}, 1),
		scheduleSoon: make(chan struct{}, 1), claimSoon: make(chan struct{}, 1), evictSoon: make(chan struct{}, 1),
		markerSoon: make(chan struct{}, 1),
		copyRate:   iosched.NewThrottle(o.Elapsed, func() int64 { return o.Config().Remote.CopyRate }),
		fetchRate:  iosched.NewThrottle(o.Elapsed, func() int64 { return o.Config().Remote.FetchRate }),
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.counters.topics, s.problems.all, s.streams.ends = map[string]*traffic{}, map[string]problem{}, map[position]time.Duration{}
	s.marker.verdict.Store(&verdict{err: ErrNoMarker})
	s.openCaches()
	s.catalog = coordinator.New(coordinator.Options[*machine]{
		Topic: metadata.TierTopic, NodeID: o.NodeID, Open: coordinator.Replicas(o.Replicas, metadata.TierTopic),
		New: newMachine, Act: s.leadCatalog, Now: o.Now, Elapsed: o.Elapsed, Codecs: o.Codecs, Log: o.Log,
		Timeout:     func() time.Duration { return catalogTimeout },
		Compression: func() record.Compression { return record.None },
	})
	o.Replicas.UseTier(s)
	o.Replicas.AddHook(replica.Hook{Context: s.ctx, Selects: usesBucket, Begin: s.beginLeader})
	o.Handle(Route, s.answer)
	s.repeat(s.scheduleSoon, s.schedule)
	s.repeat(s.claimSoon, s.claim)
	s.repeat(s.markerSoon, s.checkMarker)
	s.repeat(s.evictSoon, (&evictor{Service: s, shares: map[int32]bool{}}).run)
	return s
}

// Follow takes a change of the committed metadata, after the replicas took it. It does not wait.
func (s *Service) Follow(img *metadata.Image, delta *metadata.Delta) {
	s.catalog.Follow(img, delta)
	s.admitLeaders()
}

// Retry takes up the catalog and the partitions whose logs could not be opened at first.
func (s *Service) Retry() {
	s.catalog.Retry()
	s.admitLeaders()
}

// Leading returns the catalog while this node leads it, else nil.
func (s *Service) Leading() *Catalog { return s.leading.Load() }

// Close ends all requests to the bucket and waits for them.
func (s *Service) Close() {
	s.stop()
	s.catalog.Close()
	s.blocks.close()
	s.indexes.close()
	s.tasks.Wait()
}

// Root returns the beginning of the keys of a cluster. Clusters often share an id that was
// copied from an example, but never the id of a topic.
func Root(clusterID string, catalog metadata.UUID) string {
	return clusterID + "/" + metadata.FormatUUID(catalog) + "/"
}

// root is empty until the catalog exists.
func (s *Service) root() string {
	if t := s.image().TopicByName(metadata.TierTopic); t != nil {
		return Root(s.options.ClusterID, t.ID)
	}
	return ""
}

// Store returns the cluster's part of the bucket, nil until the catalog exists.
func (s *Service) Store() objstore.Store {
	if root := s.root(); root != "" {
		return objstore.Prefixed(s.options.Bucket, root)
	}
	return nil
}

// objects returns the objects of a head, whose requests count for its topic.
func (s *Service) objects(h *extent.Head) extent.Objects {
	return extent.Objects{Key: h.Key, Store: countingStore{s.Store(), s.counters.of(h.Topic)}}
}

func (s *Service) image() *metadata.Image { return s.catalog.Image() }

func (s *Service) interval() time.Duration { return s.options.Config().Remote.TaskInterval }

func (s *Service) random() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.options.Random.Uint64()
}

// repeat calls step at least every second, and after each token.
func (s *Service) repeat(soon <-chan struct{}, step func()) {
	s.tasks.Go(func() {
		ticker := time.NewTicker(min(time.Second, s.interval()))
		defer ticker.Stop()
		for {
			select {
			case <-s.ctx.Done():
				return
			case <-soon:
			case <-ticker.C:
			}
			step()
		}
	})
}

// usesBucket tells whether the partitions of a topic have heads.
func usesBucket(img *metadata.Image, topic string) bool {
	return !config.Internal(topic).NoBackup && (controller.Tiered(img, topic) || controller.BackupEnabled(img))
}

func keyOf(p *replica.Partition) extent.Key {
	tp := p.TopicPartition()
	return extent.Key{TopicID: tp.TopicID, Partition: tp.Partition}
}

// acquire takes a place of a semaphore. Receiving from it gives the place back.
func acquire(ctx context.Context, semaphore chan<- struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
