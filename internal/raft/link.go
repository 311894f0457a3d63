package raft

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/protocol"
	"ottla/internal/xsync"
)

// link carries raft messages to one voter, in one direction. It has three
// connections:
//
//  1. One carries entries and snapshots.
//  2. One carries all other messages, so that large entries do not delay
//     heartbeats and votes.
//  3. On one a handshake always waits for its delayed answer. So the link notices
//     at once that the voter's process has ended, and within seconds that the
//     network is cut.
//
// If one of them fails, all are closed, waiting messages are dropped, and raft is
// told. Raft repeats what is lost.
type link struct {
	t     *Transport
	to    ReplicaKey
	ctx   context.Context
	close context.CancelFunc

	entries, others chan *Message
	overflow        chan struct{} // one token: a queue was full
	called          chan struct{} // one token: the voter has connected to this node
	// incarnation is the voter's process, nil while it is not connected.
	incarnation atomic.Pointer[metadata.UUID]
	ended       atomic.Bool // see Transport.Ended
}

const (
	// queuedMessages is the capacity of each queue of a link.
	queuedMessages = 4 * maxInflightMessages
	// keepAlive is the interval of empty messages. They keep the other server from
	// closing an idle connection.
	keepAlive = 5 * time.Second
	// refusedBackoff is the pause after a refused handshake. Its cause lasts until
	// the voters or their configuration change.
	refusedBackoff = 5 * time.Second
	// lingering is how long a link outlives the removal of a voter. Its queue may have the commit of that removal.
	lingering = time.Second
)

var errOverflow = errors.New("the voter does not read its messages")

func newLink(t *Transport, to ReplicaKey) *link {
	l := &link{
		t: t, to: to, entries: make(chan *Message, queuedMessages), others: make(chan *Message, queuedMessages),
		overflow: make(chan struct{}, 1), called: make(chan struct{}, 1),
	}
	l.ctx, l.close = context.WithCancel(t.ctx)
	return l
}

// send queues a message. It never blocks.
func (l *link) send(m *Message) {
	queue := l.others
	if m.GetType() == raftpb.MsgApp || m.GetType() == raftpb.MsgSnap {
		queue = l.entries
	}
	select {
	case queue <- m:
	default:
		xsync.Signal(l.overflow)
	}
}

// run connects again and again until the link is closed.
func (l *link) run() {
	node, log := l.t.node.Load(), l.t.o.Log
	backoff, reached := l.t.o.RetryBackoff, false
	for {
		err := l.connect(node)
		if l.ctx.Err() != nil {
			return
		}
		switch {
		case l.incarnation.Swap(nil) != nil:
			log.Info("the connection to a voter is lost", "voter", l.to.NodeID, "error", err)
			backoff, reached = l.t.o.RetryBackoff/2, true // the next dial tells whether the process has ended
		case errors.Is(err, errRefused):
			log.Warn("a voter cannot be reached", "voter", l.to.NodeID, "error", err)
			backoff = refusedBackoff
			l.ended.Store(false) // the node may run again as a broker, on a new disk
		case reached && errors.Is(err, syscall.ECONNREFUSED) && !l.ended.Swap(true):
			node.post(func(c *core) { c.leaderLost(l.to.NodeID) })
			l.t.o.Ended(l.to.NodeID)
		default:
			log.Debug("a voter cannot be reached", "voter", l.to.NodeID, "error", err)
		}
		select {
		case <-time.After(backoff):
		case <-l.called:
		case <-l.ctx.Done():
			return
		}
		backoff = l.t.longer(backoff, maxBackoff)
		l.drop(node)
	}
}

// drop empties the queues and tells raft that messages were lost.
func (l *link) drop(node *Node) {
	for {
		select {
		case <-l.entries:
		case <-l.others:
		case <-l.overflow:
		default:
			node.post(func(c *core) {
				c.raw.ReportUnreachable(l.to.RaftID())
				c.reportSnapshot(l.to, false)
			})
			return
		}
	}
}

// connect opens the connections and uses them until one fails.
func (l *link) connect(node *Node) error {
	ctx, cancel := context.WithCancelCause(l.ctx)
	defer cancel(nil)
	addr, _ := l.t.Addr(l.to.NodeID)
	var conns [3]*interbroker.Conn
	var w handshakeResponse
	for i := range conns {
		var err error
		if conns[i], err = l.t.dial(ctx, addr); err != nil {
			return err
		}
		defer conns[i].Close()
		if w, err = l.handshake(ctx, node, conns[i], false); err != nil {
			return err
		}
	}
	l.incarnation.Store(&w.Incarnation)
	l.ended.Store(false)
	node.post((*core).electEarly)
	var running sync.WaitGroup
	running.Go(func() { cancel(l.write(ctx, node, conns[0], l.entries)) })
	running.Go(func() { cancel(l.write(ctx, node, conns[1], l.others)) })
	running.Go(func() { cancel(l.watch(ctx, node, conns[2])) })
	select {
	case <-ctx.Done():
	case <-l.overflow:
		cancel(errOverflow)
	}
	running.Wait()
	return context.Cause(ctx)
}

// handshake exchanges the progress of both voters.
func (l *link) handshake(ctx context.Context, node *Node, conn *interbroker.Conn, hold bool) (handshakeResponse, error) {
	w, err := l.t.handshake(ctx, conn, handshakeRequest{To: &l.to, Hold: hold, Seen: l.t.seen.of(l.to), Generation: node.generation()})
	if err = cmp.Or(node.halt(node.checkAnswer(&w)), err); err != nil {
		return w, err
	}
	if w.Snapshot == nil {
		return w, errStarting
	}
	l.t.seen.note(l.to, w.Progress)
	node.post(func(c *core) { c.peerOf(l.to).snapshot = w.Snapshot.EndOffset })
	return w, nil
}

// watch keeps a handshake waiting, and compares the hash in each answer.
func (l *link) watch(ctx context.Context, node *Node, conn *interbroker.Conn) error {
	for {
		w, err := l.handshake(ctx, node, conn, true)
		if err != nil {
			return err
		}
		if node.hashes.differs(w.Hash) {
			l.t.o.Log.Error("the metadata of two voters differs at the same offset; see docs/cluster.md", "voter", l.to.NodeID, "offset", w.Hash.Offset)
		}
	}
}

// write sends the messages of a queue.
func (l *link) write(ctx context.Context, node *Node, conn *interbroker.Conn, queue <-chan *Message) error {
	ticker := time.NewTicker(keepAlive)
	defer ticker.Stop()
	api := interbroker.API{Key: protocol.QuorumMessage}
	for {
		var m *Message // nil is encoded as no bytes
		select {
		case m = <-queue:
		case <-ticker.C:
			conn.Release()
		case <-ctx.Done():
			return nil
		}
		body, err := proto.Marshal(m)
		if err != nil {
			return err
		}
		appendBody := func(b []byte) []byte { return append(b, body...) }
		if m.GetType() != raftpb.MsgSnap {
			err = conn.Send(ctx, api, appendBody)
		} else if _, err = conn.RoundTrip(ctx, api, appendBody); err == nil {
			err = node.ReportSnapshot(l.to, true)
		}
		if err != nil {
			return err
		}
	}
}
