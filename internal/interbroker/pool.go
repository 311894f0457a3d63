package interbroker

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/protocol"
)

// PoolOptions are the dependencies of a Pool.
type PoolOptions struct {
	Dial     Dial
	ClientID string
	// Addr returns the current host:port of a node, false for an unknown node.
	Addr func(nodeID int32) (string, bool)
	// Timeout bounds one request, including the wait for a connection.
	Timeout time.Duration
}

// Pool sends requests to nodes by their id. Any goroutine may use it.
//
//  1. A request takes one of the node's maxConns slots, or waits for one.
//  2. It uses the connection that was idle for the shortest time, or opens one.
//  3. After an error all idle connections to that node are closed: the node has
//     probably restarted, and each of them would fail one more request.
//
// Rejected: one pipelined connection per node. A request that waits for a high
// watermark would delay all requests behind it.
type Pool struct {
	options PoolOptions
	closed  context.Context // done after Close
	cancel  context.CancelFunc

	mu    sync.Mutex
	peers map[int32]*peer
}

// peer holds the connections to one address.
type peer struct {
	addr  string
	slots chan struct{}
	idle  []idleConn // guarded by Pool.mu
}

// idleConn is closed by its timer unless a request takes it first.
type idleConn struct {
	conn  *Conn
	timer *time.Timer
}

const (
	// maxConns is the number of concurrent requests to one node.
	maxConns = 32
	// maxIdle is well below the default of connections.max.idle.ms, so that a
	// request does not meet a connection that the peer has closed.
	maxIdle = time.Minute
)

// NewPool returns a pool without connections.
func NewPool(o PoolOptions) *Pool {
	p := &Pool{options: o, peers: map[int32]*peer{}}
	p.closed, p.cancel = context.WithCancel(context.Background())
	return p
}

// Request sends req to a node as Conn.Request does. After an error the node may
// or may not have executed the request. The error for an unknown node wraps
// protocol.BrokerNotAvailable.
func (p *Pool) Request(ctx context.Context, nodeID int32, req kmsg.Request) (resp kmsg.Response, err error) {
	err = p.with(ctx, nodeID, func(ctx context.Context, conn *Conn) (err error) {
		resp, err = conn.Request(ctx, req)
		return err
	})
	return resp, err
}

// Private sends the request of a service. The caller owns the answer. An error
// of the node's service arrives as a *protocol.Error with its code and text.
func (p *Pool) Private(ctx context.Context, nodeID int32, key int16, body []byte) ([]byte, error) {
	var response []byte
	err := p.with(ctx, nodeID, func(ctx context.Context, conn *Conn) (err error) {
		response, err = conn.RoundTrip(ctx, API{Key: key}, func(b []byte) []byte { return append(b, body...) })
		conn.Release()
		return err
	})
	if err != nil {
		return nil, err
	}
	return protocol.ParseResult(response)
}

// with calls use with a connection to a node.
func (p *Pool) with(ctx context.Context, nodeID int32, use func(context.Context, *Conn) error) error {
	if p.closed.Err() != nil {
		return net.ErrClosed
	}
	addr, ok := p.options.Addr(nodeID)
	if !ok {
		return fmt.Errorf("node %d: %w", nodeID, protocol.BrokerNotAvailable)
	}
	ctx, cancel := context.WithTimeout(ctx, p.options.Timeout)
	defer cancel()
	defer context.AfterFunc(p.closed, cancel)()
	to := p.peer(nodeID, addr)
	select {
	case to.slots <- struct{}{}:
		defer func() { <-to.slots }()
	case <-ctx.Done():
		return fmt.Errorf("wait for a connection to node %d: %w", nodeID, context.Cause(ctx))
	}
	conn, err := p.take(ctx, to)
	if err != nil {
		return err
	}
	err = use(ctx, conn)
	p.put(to, conn, err == nil && ctx.Err() == nil)
	return err
}

// Close ends the requests in progress and closes all connections.
func (p *Pool) Close() {
	p.cancel()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, to := range p.peers {
		to.closeIdle()
	}
}

func (p *Pool) peer(nodeID int32, addr string) *peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	to := p.peers[nodeID]
	if to == nil || to.addr != addr { // connections to a former address end by their timers
		to = &peer{addr: addr, slots: make(chan struct{}, maxConns)}
		p.peers[nodeID] = to
	}
	return to
}

func (p *Pool) take(ctx context.Context, to *peer) (*Conn, error) {
	p.mu.Lock()
	for len(to.idle) > 0 {
		last := to.idle[len(to.idle)-1]
		to.idle = to.idle[:len(to.idle)-1]
		if last.timer.Stop() {
			p.mu.Unlock()
			return last.conn, nil
		}
	}
	p.mu.Unlock()
	return Open(ctx, p.options.Dial, to.addr, p.options.ClientID)
}

func (p *Pool) put(to *peer, conn *Conn, healthy bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	to.idle = append(to.idle, idleConn{conn, time.AfterFunc(maxIdle, conn.Close)})
	if !healthy || p.closed.Err() != nil {
		to.closeIdle()
	}
}

// closeIdle fires the timers now. It does not close the connections itself,
// because closing a TLS connection writes, and the caller holds the lock.
func (to *peer) closeIdle() {
	for _, idle := range to.idle {
		idle.timer.Reset(0)
	}
	to.idle = nil
}
