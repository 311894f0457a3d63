package share

import (
	"context"
	"sync"
	"sync/atomic"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/replica"
	"ottla/internal/service"
	"ottla/internal/share/state"
)

// Manager has the share sessions of a broker, and the share partitions of the
// partitions that it leads. Any goroutine may call its methods.
//
// Locks are taken in this order: session.mu, partition.mu, Manager.mu.
type Manager struct {
	// Coordinator is the share coordinator of this node.
	Coordinator *Coordinator
	// Persister reaches the share coordinators of all nodes.
	Persister *Persister

	options        *Options
	ctx            context.Context
	cancel         context.CancelFunc
	running        sync.WaitGroup
	bytes          atomic.Int64 // memory of sessions and partitions
	counters       Counters
	memoryRefusals atomic.Int64
	// forwarders has a token for each batch of dead letters in memory.
	forwarders chan struct{}
	// decoders has a token for each compressed batch whose records are being read.
	decoders chan struct{}
	polls    pollCounts
	drops    drops
	// reports has a token for each report of polls that is under way.
	reports chan struct{}

	mu              sync.Mutex // memory only
	sessions        map[Member]*session
	partitions      map[state.Key]*partition
	sessionRefusals int64
}

// NewManager returns a manager without sessions.
func NewManager(o Options) *Manager {
	m := &Manager{options: &o, sessions: map[Member]*session{}, partitions: map[state.Key]*partition{}, forwarders: make(chan struct{}, maxForwarders)}
	m.decoders, m.reports = make(chan struct{}, maxDecoders), make(chan struct{}, maxReports)
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.Coordinator = newCoordinator(m.options)
	m.Persister = &Persister{options: m.options, local: m.Coordinator, ctx: m.ctx, queues: map[route][]*remoteOp{}}
	service.Serve(o.Router, kindResume, m.serveResume)
	service.Serve(o.Router, kindPolls, m.servePolls)
	return m
}

// Follow passes a change of the metadata to the coordinator.
func (m *Manager) Follow(img *metadata.Image, delta *metadata.Delta) {
	m.Coordinator.runtime.Follow(img, delta)
}

// Retry starts the shards again that found no space on their disk.
func (m *Manager) Retry() { m.Coordinator.runtime.Retry() }

// Close ends all share partitions and the coordinator, and waits for them.
func (m *Manager) Close() {
	// Goroutines start under these locks, and only before ctx ends.
	m.mu.Lock()
	m.Persister.mu.Lock()
	m.cancel()
	m.Persister.mu.Unlock()
	m.mu.Unlock()
	m.running.Wait()
	m.Persister.running.Wait()
	m.Coordinator.runtime.Close()
}

// GroupConfig returns the configuration of a group.
func (m *Manager) GroupConfig(group string) config.ShareGroup {
	return m.options.Config().ShareGroup(m.options.Image().Configs(metadata.ResourceGroup, group))
}

func (m *Manager) memory() int64 {
	return config.MemoryShareSessions.Of(m.options.Config().Ottla.MemoryMax)
}

// admits reports whether the memory allows a group n more bytes, and otherwise counts a refusal.
func (m *Manager) admits(group string, n int64) bool {
	if used, limit := m.bytes.Load(), m.memory(); used+n <= limit || m.options.MemoryReserve.Admit(group, n, used, limit, m.memoryHolders) {
		return true
	}
	m.memoryRefusals.Add(1)
	return false
}

// led returns the replica of a partition if this node leads it.
func (o *Options) led(img *metadata.Image, tp state.TopicPartition) (*replica.Partition, error) {
	t := img.TopicByID(tp.TopicID)
	switch {
	case t == nil:
		return nil, protocol.UnknownTopicID
	case t.Partition(tp.Partition) == nil:
		return nil, protocol.UnknownTopicOrPartition
	}
	p, err := o.Replicas.Partition(t.Name, tp.Partition)
	if err != nil {
		return nil, err
	}
	if p.TopicPartition().TopicID != tp.TopicID {
		return nil, protocol.InconsistentTopicID
	}
	return p, p.Leads(replica.NoEpoch)
}

// errNoMemory refuses a share partition. Clients try again after this code.
var errNoMemory = protocol.Errorf(protocol.ReplicaNotAvailable, "The memory for share groups is used up.")

// partition returns a share partition. It makes one only if create is set; the
// caller must then attach to it.
func (m *Manager) partition(key state.Key, create bool) (*partition, error) {
	led, err := m.options.led(m.options.Image(), key.TopicPartition)
	if err != nil {
		return nil, err
	}
	epoch := led.LeaderEpoch()
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.partitions[key]
	switch {
	case p != nil:
		return p, nil
	case m.ctx.Err() != nil:
		return nil, replica.ErrNotLeader
	case !create:
		return nil, protocol.Errorf(protocol.UnknownTopicOrPartition, "The group has not fetched the partition from this leader.")
	case !m.admits(key.Group, partitionBytes):
		return nil, errNoMemory
	}
	p = newPartition(m, key, led, epoch)
	m.partitions[key] = p
	m.running.Go(p.watch)
	return p, nil
}
