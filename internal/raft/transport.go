package raft

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/interbroker"
	"ottla/internal/metadata"
	"ottla/internal/xsync"
)

// TransportOptions configure a Transport.
type TransportOptions struct {
	NodeID int32
	// Incarnation identifies this start of the process.
	Incarnation metadata.UUID
	// Endpoints are this node's controller listeners; a broker has none.
	Endpoints []metadata.VoterEndpoint
	// Listener is the name of the listener at which controllers are dialed.
	Listener string
	Dial     interbroker.Dial
	// Voters is controller.quorum.voters. Its addresses override recorded ones.
	Voters []config.Voter
	// Bootstrap are the configured addresses of controllers, as host:port.
	Bootstrap []string
	// RequestTimeout and FetchTimeout are controller.quorum.request.timeout.ms
	// and controller.quorum.fetch.timeout.ms.
	RequestTimeout, FetchTimeout time.Duration
	// RetryBackoff is controller.quorum.retry.backoff.ms: the first pause after a failed
	// request. It doubles up to maxBackoff.
	RetryBackoff time.Duration
	// FetchMaxBytes and SnapshotMaxBytes are what this node asks for in one request:
	// controller.quorum.fetch.max.bytes and controller.quorum.fetch.snapshot.max.bytes.
	FetchMaxBytes, SnapshotMaxBytes int32
	Log                             *slog.Logger
	// Ended is called when the process of a voter has ended, see Transport.Ended.
	// It must not block.
	Ended func(nodeID int32)
	// Founding is told whether the node is empty, waits in Bootstrap, and has met no
	// controller with a log. It may be nil.
	Founding func(bool)
}

// Transport connects a Node to other nodes through their controller listeners.
// Any goroutine may use it.
//
//  1. A node without a metadata log finds or founds its cluster (bootstrap.go).
//     Voters on the folders of Apache Kafka first agree on a snapshot (adopt.go).
//  2. A voter has a link to each other voter, which carries its raft messages
//     (link.go). Messages of others arrive at Receive (handshake.go).
//  3. Any other node is an observer. It copies the committed log with Kafka's
//     Fetch and FetchSnapshot (follow.go, fetch.go). A broker's leader may run Kafka
//     (kafka_leader.go, private.go).
//  4. A node stops if its folder is an older copy (progress.go), or if its quorum was
//     replaced (recovery.go). One whose folder is damaged waits for the others (await_leader.go).
//
// Rejected: Kafka's Vote and BeginQuorumEpoch between voters. They cannot carry
// the entries that a raft leader pushes.
type Transport struct {
	o       TransportOptions
	self    atomic.Pointer[handshakeResponse]
	node    atomic.Pointer[Node] // nil before Start
	ctx     context.Context      // done after Close
	cancel  context.CancelFunc
	running sync.WaitGroup
	copying xsync.Mutex // one snapshot at a time
	seen    progressTable
	listed  atomic.Bool                          // see Listed
	kafka   atomic.Pointer[interbroker.Versions] // see KafkaVersions

	mu      sync.Mutex
	links   map[uint64]*link      // by raft id
	callers map[uint64]ReplicaKey // voters that have connected, by raft id
	told    map[int32]string      // addresses that other nodes have sent
}

// maxBackoff is the longest pause before a node is dialed again, unless RetryBackoff is longer.
const maxBackoff = 500 * time.Millisecond

// longer returns the pause that follows one, with a limit.
func (t *Transport) longer(pause, limit time.Duration) time.Duration {
	return xsync.Backoff{First: t.o.RetryBackoff, Max: max(t.o.RetryBackoff, limit)}.After(pause)
}

// NewTransport returns a transport that only answers handshakes until Start.
func NewTransport(o TransportOptions) *Transport {
	o.RetryBackoff = max(o.RetryBackoff, time.Millisecond)
	t := &Transport{o: o, links: map[uint64]*link{}, callers: map[uint64]ReplicaKey{}, told: map[int32]string{}}
	t.seen.voters, t.seen.changed = map[int32]notedVoter{}, make(chan struct{}, 1)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.identify("", metadata.UUID{}, false)
	return t
}

func (t *Transport) identify(clusterID string, dir metadata.UUID, empty bool) {
	t.self.Store(&handshakeResponse{identity: identity{clusterID, ReplicaKey{t.o.NodeID, dir}, t.o.Incarnation, t.o.Endpoints, supportedVersions}, Empty: empty})
}

// Start connects a node that has started, and whose Options.Send is t.Send.
func (t *Transport) Start(n *Node, clusterID string) {
	t.identify(clusterID, n.directory, false)
	t.node.Store(n)
	t.running.Go(func() { t.keepLinks(n) })
	t.running.Go(func() { (&follower{Transport: t, node: n}).run(t.ctx) })
	t.running.Go(func() { t.saveProgress(t.ctx, n) })
	t.running.Go(func() { n.hashes.run(t.ctx) })
}

// Close closes the connections and waits for all goroutines.
func (t *Transport) Close() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.running.Wait()
}

// keepLinks keeps a link to each other voter while this node is a voter.
func (t *Transport) keepLinks(n *Node) {
	for v := n.view.Load(); t.ctx.Err() == nil; v = n.await(t.ctx, func(next *view) bool { return next.voters != v.voters }) {
		votes := v.votes(n.core.self)
		t.mu.Lock()
		for id, l := range t.links {
			if !votes || !v.votes(l.to) {
				time.AfterFunc(lingering, l.close)
				delete(t.links, id)
			}
		}
		for i := range v.voters.Voters {
			if key := keyOf(&v.voters.Voters[i]); votes && key != n.core.self {
				t.link(key)
			}
		}
		t.mu.Unlock()
	}
}

// link returns the link to a voter, and starts it if necessary. The caller holds
// mu.
func (t *Transport) link(to ReplicaKey) *link {
	l := t.links[to.RaftID()]
	if l == nil {
		l = newLink(t, to)
		t.links[to.RaftID()] = l
		if t.ctx.Err() == nil {
			t.running.Go(l.run)
		}
	}
	return l
}

// Send is Options.Send. It also answers voters that were added in a part of the
// log that this node does not have yet.
func (t *Transport) Send(messages []*Message) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range messages {
		if l := t.links[m.GetTo()]; l != nil {
			l.send(m)
		} else if key, ok := t.callers[m.GetTo()]; ok && len(t.links) < maxPeers {
			t.link(key).send(m)
		}
	}
}

// called records a voter that has connected. Its link need not wait any longer
// before it dials.
func (t *Transport) called(g *handshakeRequest) {
	if addr, ok := t.addrOf(g.Endpoints); ok {
		t.tell(g.Key.NodeID, addr)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.callers) >= maxPeers {
		clear(t.callers) // voters repeat their handshake within holdTime
	}
	t.callers[g.Key.RaftID()] = g.Key
	if l := t.links[g.Key.RaftID()]; l != nil && !g.Hold {
		l.ended.Store(false)
		xsync.Signal(l.called)
	}
}

// tell records the address of a controller.
func (t *Transport) tell(nodeID int32, addr string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.told) >= maxPeers {
		clear(t.told)
	}
	t.told[nodeID] = addr
}

// isTwin tells whether another process with the sender's key answers at the
// voter's address. One of them runs on a copy of the other's folder.
func (t *Transport) isTwin(g *handshakeRequest) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.links[g.Key.RaftID()]
	if l == nil {
		return false
	}
	connected := l.incarnation.Load()
	return connected != nil && *connected != g.Incarnation
}

// Ended tells whether the process of a voter is known to have ended: it was
// connected, and now its machine refuses connections.
func (t *Transport) Ended(nodeID int32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.links {
		if l.to.NodeID == nodeID && l.ended.Load() {
			return true
		}
	}
	return false
}

// MajorityEnded tells whether too many voters have Ended for a majority. It may be
// called after Start.
func (t *Transport) MajorityEnded() bool {
	voters, left := t.node.Load().view.Load().voters.Voters, 0
	for i := range voters {
		if !t.Ended(voters[i].VoterID) {
			left++
		}
	}
	return len(voters) > 0 && left <= len(voters)/2
}

// Addr returns the host:port of a controller: the configured one, else the one
// that a node has sent, else the one in the log.
func (t *Transport) Addr(nodeID int32) (string, bool) {
	for _, v := range t.o.Voters {
		if v.ID == nodeID {
			return hostPort(v.Host, int(v.Port)), true
		}
	}
	t.mu.Lock()
	addr, ok := t.told[nodeID]
	t.mu.Unlock()
	if n := t.node.Load(); !ok && n != nil {
		if v := n.Voter(nodeID); v != nil {
			return t.addrOf(v.Endpoints)
		}
	}
	return addr, ok
}

// endpointOf selects the endpoint with the name of the listener, else the first.
func (t *Transport) endpointOf(endpoints []metadata.VoterEndpoint) (metadata.VoterEndpoint, bool) {
	if len(endpoints) == 0 {
		return metadata.VoterEndpoint{}, false
	}
	return endpoints[max(0, slices.IndexFunc(endpoints, func(e metadata.VoterEndpoint) bool { return e.Name == t.o.Listener }))], true
}

func (t *Transport) addrOf(endpoints []metadata.VoterEndpoint) (string, bool) {
	e, ok := t.endpointOf(endpoints)
	return hostPort(e.Host, int(e.Port)), ok
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// dial connects to a controller listener.
func (t *Transport) dial(ctx context.Context, addr string) (*interbroker.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, t.o.RequestTimeout)
	defer cancel()
	nc, err := t.o.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return interbroker.New(nc, "raft-client-"+strconv.Itoa(int(t.o.NodeID))), nil
}
