// Package replica manages the replicas of this node: which partitions it has,
// whether it leads them, up to which offset they may be read, and which
// requests wait for that.
//
// Manager creates partitions from the committed metadata. A Partition appends
// to and reads from its log (package storage) and maintains the high watermark.
// Pending is a produce request that waits for the high watermark; Waiter is a
// waiting fetch. A leader tracks its followers and proposes changes of the ISR
// (isr.go). A Follower writes what a fetcher brings. A Hook tells a service what this
// node leads. Nothing here uses the network.
//
// Start reading at Partition, then pending.go and waiter.go, then Manager.
package replica

import (
	"fmt"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"

	"ottla/internal/config"
	"ottla/internal/facts"
	"ottla/internal/metadata"
	"ottla/internal/metrics"
	"ottla/internal/repairs"
	"ottla/internal/storage"
	"ottla/internal/xsync"
)

// Options are the dependencies of a Manager.
type Options struct {
	// FormerDirs are earlier ids of log dirs that are still there.
	FormerDirs []metadata.UUID
	// SetBack tells whether the node lacks data that its last run had flushed. It may be nil.
	SetBack    func() bool
	NodeID     int32
	Storage    *storage.Manager
	Durability config.Durability
	// TopicConfig computes a topic's config from its overrides. It is
	// config.Broker.Topic of the broker's current config.
	TopicConfig func(overrides map[string]string) (config.Topic, error)
	// Pause may pause deletions in that config, depending on where the topic's replicas are. It may be
	// nil.
	Pause func(t *metadata.Topic, overrides map[string]string, c *config.Topic)
	// Metrics counts written and read data; nil: no counting.
	Metrics *metrics.Metrics
	Log     *slog.Logger
	// ChooseDir returns the log dir for a new replica, or zero to let Storage choose. It may be nil.
	ChooseDir func(*metadata.Image, storage.TopicPartition) metadata.UUID
	// ComparesLogs tells whether the controller would elect the last leader of a partition only if it
	// has the longest log. It may be nil.
	ComparesLogs func(img *metadata.Image, p *metadata.Partition, uncleanElections bool) bool
	// CommitsByMajority tells whether all nodes know the rule of majority.go. It may be nil.
	CommitsByMajority func(*metadata.Image) bool
	// StoppedCleanly tells whether the last run has saved the end of each log. It may be nil.
	StoppedCleanly func() bool
	// Repairs is told of each damaged file that a replica has got over, and of the records that it has kept.
	Repairs *repairs.Log
	// DefaultMinISR tells whether nobody has chosen the min.insync.replicas of a topic, and NoController whether
	// the ISR cannot be changed now. They must not wait. Either both are nil, or neither is.
	DefaultMinISR func(topic string) bool
	NoController  func() bool
	// MayBeReplaced tells whether the process has been paused, and does not know yet what it still leads. It may be nil.
	MayBeReplaced func() bool
	// Truncated is told of removed records that may have been acknowledged with acks=1. It may be nil.
	Truncated func(facts.Offsets)
	// Replicator talks to the other nodes; nil: there are none.
	Replicator Replicator

	// tier is nil without a bucket.
	tier Tier
	// rewind is the function that UseRewind has set, or nil.
	rewind func(*Partition, int32)
	// NewManager sets the following fields.
	image  func() *metadata.Image
	active *activeList
	cuts   *cuts
	// stopping is set by Manager.Yield.
	stopping *atomic.Bool
	// byMajority is the last result of CommitsByMajority.
	byMajority *atomic.Bool
}

// Replicator does the network part of replication (package replication). Its
// methods must not wait.
type Replicator interface {
	// RoleChanged says that Partition.Follower may have a new result.
	RoleChanged(*Partition)
	// Proposed says that Partition.Proposal has a new result. It must not call the
	// partition.
	Proposed(*Partition)
}

func (o *Options) roleChanged(p *Partition) {
	if o.Replicator != nil {
		o.Replicator.RoleChanged(p)
	}
}

// Manager holds the partitions of a node. All methods may be called by several
// goroutines at once.
type Manager struct {
	options Options
	configs config.SharedTopics
	hooks   []*Hook

	// applying serializes the changes; it is held during I/O.
	applying xsync.Mutex
	// begun is true after the first Apply.
	begun bool
	// unflushed lists the partitions that have become durable and need a flush. It is guarded by
	// applying.
	unflushed []*Partition
	moved     chan struct{}

	image atomic.Pointer[metadata.Image]

	mu         sync.RWMutex // memory only
	partitions map[key]*Partition
	// failed holds the partitions of this node whose log could not be opened or
	// created, with the error.
	failed map[key]error
	// leaderless has the partitions that LogEnds reports.
	leaderless map[key]leaderless
	// doubts has the replicas that may lack their last records.
	doubts map[key]*doubt
	// held lists the topics whose retention and compaction Hold has paused, sorted.
	held []string
	// offline holds the failed log dirs, by id. A dir may fail between the
	// creation of a partition's log and the registration of the partition.
	offline map[[16]byte]storage.DirFailure
	// deleted has the ids of the topics on disk, until the first Apply. The value is true if Replayed
	// has seen the topic's deletion.
	deleted map[metadata.UUID]bool
	// strays are the logs that the first Apply did not place on this node.
	strays []*storage.Log
	// elected is the channel of Elected. announce closes and replaces it.
	elected chan struct{}
}

// key identifies a partition. It has the topic's name, because most requests
// name the topic. A caller that has a topic id checks it.
type key struct {
	topic     string
	partition int32
}

// NewManager returns a manager without partitions; Apply adds them.
func NewManager(o Options) *Manager {
	if o.Metrics == nil {
		o.Metrics = new(metrics.Metrics)
	}
	m := &Manager{options: o, partitions: map[key]*Partition{}, failed: map[key]error{}, offline: map[[16]byte]storage.DirFailure{}}
	m.leaderless, m.doubts = map[key]leaderless{}, map[key]*doubt{}
	m.image.Store(metadata.Empty())
	m.deleted = topicsOnDisk(o.Storage)
	m.options.image, m.options.active, m.options.stopping = m.image.Load, new(activeList), new(atomic.Bool)
	m.options.byMajority = new(atomic.Bool)
	m.options.cuts = &cuts{elections: map[partitionID]elections{}}
	m.elected, m.moved = make(chan struct{}), make(chan struct{}, 1)
	return m
}

// Partition returns a partition that this node serves. The error is
// ErrUnknownTopicOrPartition if the partition is not in the metadata,
// ErrNotLeader if it is on other nodes or not created here yet, and wraps
// storage.ErrStorage if its log dir is offline.
func (m *Manager) Partition(topic string, partition int32) (*Partition, error) {
	k := key{topic, partition}
	m.mu.RLock()
	p, err := m.partitions[k], m.failed[k]
	m.mu.RUnlock()
	switch {
	case p != nil:
		if err := p.err(); err != nil {
			return nil, err
		}
		return p, nil
	case err != nil:
		return nil, err
	}
	if t := m.image.Load().TopicByName(topic); t != nil && t.Partition(partition) != nil {
		return nil, fmt.Errorf("%w: %s-%d", ErrNotLeader, topic, partition)
	}
	return nil, fmt.Errorf("%w: %s-%d", ErrUnknownTopicOrPartition, topic, partition)
}

// WithDamage lists the served partitions whose log has known damage.
func (m *Manager) WithDamage() []*Partition { return m.owners(m.options.Storage.WithDamage()) }

// WithOpenTransactions lists the served partitions whose log has an open transaction.
func (m *Manager) WithOpenTransactions() []*Partition {
	return m.owners(m.options.Storage.WithOpenTransactions())
}

func (m *Manager) owners(logs []*storage.Log) (owners []*Partition) {
	for _, log := range logs {
		tp := log.TP()
		if p, err := m.Partition(tp.Topic, tp.Partition); err == nil && p.Log() == log {
			owners = append(owners, p)
		}
	}
	return owners
}

// Elected returns a channel that is closed when this node next gets followers
// to serve: it becomes a leader, or a partition that it leads gets new replicas.
func (m *Manager) Elected() <-chan struct{} {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.elected
}

// announce closes the channel of Elected.
func (m *Manager) announce() {
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.elected)
	m.elected = make(chan struct{})
}

// All iterates over the partitions of the node in no particular order,
// including those whose dir is offline. It yields the partitions that exist at
// the beginning of the loop.
func (m *Manager) All() iter.Seq[*Partition] {
	return func(yield func(*Partition) bool) {
		m.mu.RLock()
		all := make([]*Partition, 0, len(m.partitions))
		for _, p := range m.partitions {
			all = append(all, p)
		}
		m.mu.RUnlock()
		for _, p := range all {
			if !yield(p) {
				return
			}
		}
	}
}

// DirFailed ends the service of the partitions of a log dir that went offline.
// It is storage.Options.OnDirFailure. Waiting requests get storage.ErrStorage.
func (m *Manager) DirFailed(f storage.DirFailure) {
	m.mu.Lock()
	m.offline[f.ID] = f
	m.mu.Unlock()
	for p := range m.All() {
		if p.Log().DirID() == f.ID {
			p.failOffline(f)
		}
	}
}

func (p *Partition) failOffline(f storage.DirFailure) {
	p.fail(fmt.Errorf("%w: the log dir %s of %s-%d is offline: %w", storage.ErrStorage, f.Path, p.tp.Topic, p.tp.Partition, f.Err))
}

// Close ends the service of all partitions. Waiting requests get ErrNotLeader,
// and no append is in flight when it returns. The owner closes the logs
// afterwards.
func (m *Manager) Close() {
	m.applying.Lock()
	defer m.applying.Unlock()
	for p := range m.All() {
		p.close(ErrNotLeader)
	}
}
