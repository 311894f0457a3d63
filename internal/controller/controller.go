// Package controller decides every change to the cluster's metadata, like Kafka's
// active controller (QuorumController and its *ControlManagers).
//
// A decision is a pure function of the metadata and a request. It returns records and
// a reply, and has no side effects. The files are grouped by subject:
//
//	topics      create_topics.go delete_topics.go partitions.go placement.go capacity.go growth.go topic_name.go
//	leaders     elections.go balance.go notice.go alter_partition.go partition_change.go longest_log.go reassignments.go
//	brokers     brokers.go heartbeat.go directories.go producer_ids.go controllers.go
//	sickness    demotion.go symptoms.go symptoms_links.go
//	balancing   balancer.go balancer_load.go balancer_plan.go balancer_moves.go
//	configs     configs.go config_ops.go client_metrics.go topic_durability.go
//	security    acls.go users.go tokens.go
//	features    features.go bootstrap.go
//
// A thin layer (submit.go) runs each decision on the newest metadata, proposes the
// records to the quorum, and releases the reply once they are committed. Apply
// receives the committed records, from this controller or any other, and publishes the
// next Image. sessions.go holds the broker state that the active controller keeps only
// in memory.
//
// Start reading at Controller, then submit.go, then create_topics.go.
package controller

import (
	"context"
	"iter"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/metadata"
	"ottla/internal/raft"
)

// Quorum commits records. *raft.Node implements it.
type Quorum interface {
	// Propose appends records as one atomic batch if this node is the leader in epoch.
	// level is the metadata.version that selects the record versions. Propose returns the
	// offset of the last record. done receives one value: nil if the records are
	// committed, or an error if they may not be. If the proposal is rejected immediately,
	// the error is already in done when Propose returns.
	Propose(epoch int32, level int16, records []metadata.Message) (lastOffset int64, done <-chan error)
}

// Options holds the node's identity and the controller's dependencies.
type Options struct {
	NodeID    int32
	ClusterID string
	// Config is the node's static configuration. Dynamic configs are read from the
	// metadata.
	Config *config.Broker
	// Rand is used for topic ids and replica placement. It must not be shared.
	Rand *rand.Rand
	// Elapsed returns how long this process has run. It is the clock for sessions, and is
	// monotonic. It stops while the process is paused, so it may lag behind the timers of
	// package time.
	Elapsed func() time.Duration
	Log     *slog.Logger
	// Bootstrap holds the first records of a new cluster. If it is nil, the cluster starts
	// at the newest level of every feature.
	Bootstrap []metadata.Message
	// FirstUsers are SCRAM credentials that a new cluster gets with those records.
	FirstUsers []metadata.Message
	// KRaftVersion returns the quorum's kraft.version. If it is nil, the version is 1.
	KRaftVersion func() int16
	// RaiseKRaftVersion makes it 1, unless it is. It may be nil if KRaftVersion is.
	RaiseKRaftVersion func(context.Context) error
	// Ended tells whether a node's process is known to have ended. It must not block.
	// Refuses dials a broker and tells whether its machine refuses. Both may be nil.
	Ended   func(nodeID int32) bool
	Refuses func(*metadata.Broker) bool
	// Voters returns the ids of the quorum's voters. If it is nil, all registered controllers vote.
	Voters func() []int32
	// Demotes returns ottla.demotion.enable. Resign hands the quorum to another voter, if it can.
	// Both may be nil.
	Demotes func() bool
	Resign  func(context.Context)
	// NarrowACLs may be nil.
	NarrowACLs NarrowACLs
}

// Controller is this node's controller. It is active while the node leads the quorum.
// Otherwise it rejects requests with NOT_CONTROLLER and only maintains the Image. It
// is safe for concurrent use.
//
// It has two locks. The lock order is deciding, then mu:
//
//	deciding  serializes decisions. It is held while a proposal is passed to
//	          the quorum.
//	mu        guards role, waiters and sessions, and is held only briefly.
//	          Apply and LeaderChanged take it. They run in the quorum's
//	          goroutines and must never wait for a decision.
type Controller struct {
	o           Options
	quorum      Quorum
	image       atomic.Pointer[metadata.Image]
	subscribers []func(*metadata.Image, *metadata.Delta)
	pending     chan struct{} // one token per request in progress
	changed     chan struct{} // one token, which wakes RunGrowth
	suspected   chan struct{} // one token, which wakes RunDemotions
	background  sync.WaitGroup

	mu      sync.Mutex
	role    role
	waiters []*waiter // by offset
	// appliedOffset is the Image's offset. It advances after subscribers are notified.
	appliedOffset  int64
	proposedOffset int64 // of the tip
	pendingOffset  int64 // no change to fsync is later
	sessions       map[int32]*session
	symptoms       cluster       // of sessions
	probeUntil     time.Duration // idle brokers are asked for a flush
	closed         bool
	former         int32 // the last leader before the current one, -1 for none

	deciding chan struct{}   // a lock whose waiters are served in order, and can give up
	tip      *metadata.Image // includes uncommitted proposals
	tipEpoch int32           // the epoch that tip belongs to, -1 for none
	altered  *config.Broker  // the last result of configured
}

// role is this node's state in the quorum.
type role struct {
	leader int32 // -1: not known
	epoch  int32
	// active is set once the first batch of the node's own epoch is applied. The Image
	// then contains everything that earlier leaders committed.
	active bool
}

// maxPending limits the requests that are being decided or are waiting for their
// commit. Each occupies a connection's goroutine. Further requests get a retriable
// error.
const maxPending = 4096

// New returns a controller with an empty Image. Call Attach before the first request.
func New(o Options) *Controller {
	c := &Controller{
		o: o, pending: make(chan struct{}, maxPending), role: role{leader: -1, epoch: -1},
		sessions: map[int32]*session{}, appliedOffset: -1, tipEpoch: -1, former: -1, changed: make(chan struct{}, 1),
		deciding: make(chan struct{}, 1), suspected: make(chan struct{}, 1), symptoms: cluster{},
	}
	c.image.Store(metadata.Empty())
	return c
}

// Attach sets the controller's quorum. It must be called once, before the quorum calls
// Apply. It is separate from New because the quorum's options refer to the
// controller's methods.
func (c *Controller) Attach(q Quorum) { c.quorum = q }

// Identify sets Options.ClusterID and Options.Bootstrap, for a node that learns them
// after New. It is called before Attach.
func (c *Controller) Identify(clusterID string, bootstrap []metadata.Message) {
	c.o.ClusterID, c.o.Bootstrap = clusterID, bootstrap
}

// Subscribe registers f to be called on every change of the Image. Subscribers run in
// registration order, in the goroutine that calls Apply, before any reply to the
// change is released. Subscribe must be called before the quorum starts.
func (c *Controller) Subscribe(f func(*metadata.Image, *metadata.Delta)) {
	c.subscribers = append(c.subscribers, f)
}

// KRaftVersion returns the finalized level of kraft.version, which is not stored in
// the metadata.
func (c *Controller) KRaftVersion() int16 {
	if c.o.KRaftVersion == nil {
		return newestKRaftVersion
	}
	return c.o.KRaftVersion()
}

// Image returns the committed metadata.
func (c *Controller) Image() *metadata.Image { return c.image.Load() }

// Records returns the records for a snapshot of the Image
// (raft.Options.SnapshotSource).
func (c *Controller) Records() iter.Seq[metadata.Message] { return c.Image().Records() }

// Leader returns the node id and epoch of the active controller. The id is -1 if
// unknown.
func (c *Controller) Leader() (id, epoch int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.role.leader, c.role.epoch
}

// Apply applies the next committed batch (raft.Node.Start). One goroutine calls it, in
// log order. An error means that the log contains records that no controller decided.
// The node must then stop.
func (c *Controller) Apply(b raft.Committed) error {
	fold := c.image.Load().Apply
	if b.Snapshot {
		fold = c.image.Load().Replace
	}
	next, delta, err := fold(b.Records, b.LastOffset, b.Epoch)
	if err != nil {
		return err
	}
	c.image.Store(next)
	if !delta.Empty() {
		for _, f := range c.subscribers {
			f(next, delta)
		}
	}
	c.applied(next, b.LeaderChange != nil)
	select {
	case c.deciding <- struct{}{}:
		c.shareTip()
		<-c.deciding
	default: // the next decision or batch does it
	}
	c.wakeGrowth()
	return nil
}

// applied releases the replies that were waiting for the Image's offset. It activates
// the controller on the first batch of its own epoch.
func (c *Controller) applied(img *metadata.Image, leaderChange bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.appliedOffset = img.Offset
	n := 0
	for n < len(c.waiters) && c.waiters[n].offset <= img.Offset {
		c.waiters[n].done <- nil
		n++
	}
	c.waiters = c.waiters[n:]
	if leaderChange && !c.role.active && !c.closed && c.role.leader == c.o.NodeID && c.role.epoch == img.Epoch {
		c.role.active, c.proposedOffset, c.pendingOffset = true, img.Offset, img.Offset
		c.openSessions(img)
		c.background.Go(c.bootstrap)
	}
}

// LeaderChanged is called for each new leader and epoch, before any batch of that
// epoch is applied (raft.Options.LeaderChanged). leader is -1 if there is none.
// Pending requests of an earlier epoch fail with NOT_CONTROLLER, although their
// records may still be committed.
func (c *Controller) LeaderChanged(leader, epoch int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.role.leader == leader && c.role.epoch == epoch {
		return
	}
	if c.role.leader >= 0 {
		c.former = c.role.leader
	}
	c.role = role{leader: leader, epoch: epoch}
	c.failWaiters(c.notController())
	c.closeSessions()
}

// Close refuses further requests, fails those that wait and stops the timers.
// The quorum should be closed first.
func (c *Controller) Close() {
	c.mu.Lock()
	c.closed = true
	c.role = role{leader: -1, epoch: c.role.epoch}
	c.failWaiters(c.notController())
	c.closeSessions()
	c.mu.Unlock()
	c.background.Wait()
}
