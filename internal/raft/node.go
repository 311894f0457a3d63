package raft

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/metadata"
	"ottla/internal/storage"
)

const (
	// defaultTick starts an election after one to two seconds without a leader,
	// like Kafka's controller.quorum.election.timeout.ms.
	defaultTick = 100 * time.Millisecond
	// inboxSize limits the calls that wait for the node's goroutine.
	inboxSize = 256
)

// Node is this node's part of the quorum: one goroutine that drives a core, and
// three workers for slow operations.
//
//	callers ── inbox ──▶ loop ── saves ───▶ saver        fsync of log and vote
//	                      ▲  ├── applies ─▶ applier      the owner's apply
//	                      │  └── jobs ────▶ snapshotter  snapshot files
//	                      └────── results ────┘
//
// The loop never waits for a worker. Each worker has at most one piece of work.
// Work that accumulates meanwhile becomes the next piece. A further goroutine
// checks the files (scrub.go).
type Node struct {
	core      *core
	store     *store
	applier   *applier
	retention retention
	// yieldsWhenSlow is as in Options.
	yieldsWhenSlow func() bool
	snapshot       *snapshot // loaded by Open, handed over by Start
	send           func([]*Message)
	tick           time.Duration
	scrubInterval  time.Duration
	logger         *slog.Logger
	directory      metadata.UUID

	inbox   chan func(*core)
	closing chan struct{}
	served  chan struct{} // closed when the loop takes no more calls
	done    chan struct{}
	view    atomic.Pointer[view]
	hashes  hashes
	running atomic.Bool // the loop takes calls
	// progressed has one token after the result of a worker, which may have changed ownProgress.
	progressed chan struct{}

	mu      sync.Mutex
	started bool
	closed  bool
	err     error // why the node stopped

	saves   chan []*saveTask
	applies chan *applyTask
	jobs    chan *snapshotJob
	results chan result
	workers sync.WaitGroup
}

// result is the result of a worker. Exactly one of the first three fields is
// set.
type result struct {
	saved       []*saveTask
	applied     *applyTask
	snapshotted bool
	job         *snapshotJob // what an applied task made due
	err         error
}

// Open opens the metadata log in Options.Dir, or creates it. No other process
// may use the folder: the caller holds the lock of the log dir. Files with
// invalid content are a *CorruptError, unless the other files hold the same;
// nothing is repaired then.
func Open(o Options) (*Node, error) {
	return open(o, func(l storage.LogOptions) (segmentLog, error) { return storage.OpenLog(l) })
}

func open(o Options, openLog func(storage.LogOptions) (segmentLog, error)) (*Node, error) {
	s, snap, err := openStore(&o, openLog)
	if err != nil {
		return nil, err
	}
	if o.Send == nil && !soleVoter(s.newest.voters, ReplicaKey{o.NodeID, o.DirectoryID}) {
		return nil, errors.Join(fmt.Errorf("raft: the quorum has %d voters, and this node cannot talk to the others: list them in controller.quorum.voters; %s", len(s.newest.voters.Voters), RecoveryHint), s.log.Close())
	}
	c, err := newCore(&o, s)
	if err != nil {
		return nil, errors.Join(err, s.log.Close())
	}
	if s.private.Load() && snap.anchored {
		c.supersede(snap.id.EndOffset)
	}
	n := &Node{
		core: c, store: s, snapshot: snap, retention: newRetention(&o), send: o.Send, tick: o.Tick, logger: o.Log,
		yieldsWhenSlow: o.YieldsWhenSlow, scrubInterval: o.ScrubInterval,
		applier: newApplier(&o, c), directory: o.DirectoryID,
		inbox:   make(chan func(*core), inboxSize),
		closing: make(chan struct{}), served: make(chan struct{}), done: make(chan struct{}),
		saves: make(chan []*saveTask, 1), applies: make(chan *applyTask, 1), jobs: make(chan *snapshotJob, 1),
		results: make(chan result, 3), // space for one result per worker
	}
	if n.tick == 0 {
		n.tick = defaultTick
	}
	n.hashes.due, n.progressed = make(chan hashJob, 1), make(chan struct{}, 1)
	n.publishView()
	return n, nil
}

// Start hands the newest snapshot to apply and then joins the quorum. From then
// on one goroutine of the node calls apply with each committed batch, in order
// and once. apply may call Propose, Leader and Status, but not Close. An error
// of apply stops the node.
func (n *Node) Start(apply func(Committed) error) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.started || n.closed {
		return errors.New("raft: Start follows Open, once")
	}
	n.applier.apply = func(c Committed) error {
		err := apply(c)
		if v := n.view.Load(); err == nil && n.applier.source != nil && len(v.voters.Voters) > 1 && v.votes(n.core.self) {
			n.hashes.applied(&c, n.applier.source)
		}
		return err
	}
	if err := n.applier.restore(n.snapshot); err != nil {
		return fmt.Errorf("raft: applying the snapshot %s: %w", n.snapshot.id, err)
	}
	n.snapshot = nil
	n.started = true
	n.running.Store(true)
	n.workers.Go(n.saver)
	n.workers.Go(n.applying)
	n.workers.Go(n.snapshotter)
	n.workers.Go(n.scrubber)
	go n.run()
	return nil
}

// Propose appends records as one batch, all or nothing, if this node leads
// term. It returns the offset of the last record as soon as the batch has its
// offset, and -1 if it was not appended. done receives exactly one value:
//
//   - nil once the batch is committed, durable and applied here,
//   - at once the reason why it was not appended: ErrNotLeader, ErrBusy,
//     ErrTooLarge, ErrClosed,
//   - later ErrNotLeader or ErrClosed: it may still be committed.
//
// Batches are appended in the order of the calls. A new leader accepts
// proposals as soon as apply gets the first batch of its term, the one with
// Committed.LeaderChange.
//
// level is the metadata.version that determines the record versions.
func (n *Node) Propose(term int32, level int16, records []metadata.Message) (lastOffset int64, done <-chan error) {
	waiting := make(chan error, 1)
	if len(records) == 0 {
		waiting <- errors.New("raft: nothing to propose")
		return -1, waiting
	}
	batch, err := newDataBatch(n.core.now().UnixMilli(), level, records)
	if err != nil {
		waiting <- err
		return -1, waiting
	}
	return n.proposal(waiting, func(c *core) (int64, error) { return c.propose(term, batch, waiting) })
}

// proposal runs f in the loop and returns its offset.
func (n *Node) proposal(waiting chan error, f func(*core) (int64, error)) (int64, <-chan error) {
	var offset int64
	err := n.do(func(c *core) error {
		var err error
		offset, err = f(c)
		return err
	})
	if err != nil {
		waiting <- err
		return -1, waiting
	}
	return offset, waiting
}

// do runs f in the loop and returns its error. It returns ErrClosed if the node
// is not started or stops first. It does not wait for the workers to end: one
// of them may be the caller.
func (n *Node) do(f func(*core) error) error {
	if !n.running.Load() {
		return ErrClosed
	}
	answer := make(chan error, 1)
	select {
	case n.inbox <- func(c *core) { answer <- f(c) }:
	case <-n.served:
		return ErrClosed
	}
	select {
	case err := <-answer:
		return err
	case <-n.served:
	}
	select {
	case err := <-answer:
		return err
	default:
		return ErrClosed
	}
}

// KRaftVersion is the kraft.version of the quorum: 1, or 0 when its voters are
// those of controller.quorum.voters.
func (n *Node) KRaftVersion() int16 { return int16(n.store.kraft.Load()) }

// Step processes a message of another voter. from is the sender as known from
// its connection. A message of type MsgSnap is dropped unless ReceiveSnapshot
// has stored its snapshot.
func (n *Node) Step(from ReplicaKey, m *Message) error {
	return n.do(func(c *core) error {
		c.step(from, m)
		return nil
	})
}

// ReportSnapshot reports whether the receiver of a message of type MsgSnap got
// its snapshot. Until then nothing else is sent to that voter.
func (n *Node) ReportSnapshot(to ReplicaKey, ok bool) error {
	return n.do(func(c *core) error {
		c.reportSnapshot(to, ok)
		return nil
	})
}

// ReceiveSnapshot stores a snapshot that another voter made. content is the
// whole file of size bytes. It becomes the state once raft accepts the message
// that names it. Only one call at a time is allowed.
func (n *Node) ReceiveSnapshot(id SnapshotID, content io.ReaderAt, size int64) error {
	return n.store.receive(id, content, size)
}

// halt stops the node with err, unless that is nil. It returns err.
func (n *Node) halt(err error) error {
	if err != nil {
		n.post(func(c *core) { c.err = err })
	}
	return err
}

// Done is closed when the node has stopped: after Close, or because its disk or
// its owner failed. Err then returns the reason.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns why the node stopped. It is nil while the node runs and after a
// normal Close.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// Close stops the node, waits for running work, and closes the log. Waiting
// proposals get ErrClosed. It returns Err and the error of closing the log.
func (n *Node) Close() error {
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		<-n.done
		return n.Err()
	}
	n.closed = true
	started := n.started
	n.mu.Unlock()
	close(n.closing)
	if started {
		<-n.done
	} else {
		close(n.done)
	}
	return errors.Join(n.Err(), n.store.log.Close())
}
