package httpserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/budgets"
)

// connections limits the connections of the listener. At the limit the next ones wait in
// the kernel's backlog. Three rules keep that wait short, also for probes:
//
//   - From 7/8 of the limit, a connection ends after its response, and says so in it.
//   - Requests other than probes never hold the last 1/16 of the connections.
//   - A connection without such a request is evicted once its grace period is over.
type connections struct {
	now     func() time.Time
	freed   chan struct{} // wakes opened
	closing context.Context
	// borrowed counts the open connections beyond owned, for which the listener has descriptors.
	borrowed *atomic.Int64

	mu       sync.Mutex
	limit    int
	owned    int
	all      map[net.Conn]*connection
	working  int
	refusals int64
	// stalled counts the evicted connections that were not idle, since the last pause of maxGrace.
	stalled     int
	lastStalled time.Time
}

type connection struct {
	since         time.Time // of its last change
	idle, working bool
}

// maxGrace is the time in which a client of a full listener must send its request or read its response.
const maxGrace = 3 * time.Second

// ownConnection is the context key of a request's *connection.
type ownConnection struct{}

func newConnections(closing context.Context, o Options) *connections {
	limit := o.Config.MaxConnections(o.MemoryMax)
	return &connections{
		now: o.Now, freed: make(chan struct{}, 1), closing: closing, borrowed: cmp.Or(o.Borrowed, new(atomic.Int64)),
		limit: limit, owned: cmp.Or(int(o.Config.PossibleConnections-o.Config.BorrowedConnections), limit), all: map[net.Conn]*connection{},
	}
}

func (cs *connections) raiseLimit(by int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.limit, cs.owned = cs.limit+by, cs.owned+by
}

func (cs *connections) countBorrowed() { cs.borrowed.Store(int64(max(len(cs.all)-cs.owned, 0))) }

// opened is http.Server's ConnContext. While it waits for room, the server accepts nothing.
func (cs *connections) opened(ctx context.Context, c net.Conn) context.Context {
	for wait := cs.makeRoom(); wait > 0 && cs.closing.Err() == nil; wait = cs.makeRoom() {
		select {
		case <-cs.freed:
		case <-time.After(wait):
		case <-cs.closing.Done():
		}
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.all[c] = &connection{since: cs.now()}
	cs.countBorrowed()
	return context.WithValue(ctx, ownConnection{}, cs.all[c])
}

// makeRoom returns 0 if another connection fits, and else when to try again.
func (cs *connections) makeRoom() time.Duration {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.all) < cs.limit {
		return 0
	}
	now := cs.now()
	c, own := cs.oldest()
	if wait := cs.grace(now) - now.Sub(own.since).Abs(); wait > 0 {
		return wait
	}
	if !own.idle {
		cs.stalled, cs.lastStalled = cs.stalled+1, now
		cs.refusals++ // its client may only be slow
	}
	delete(cs.all, c)
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn() // closing TLS writes, which can block
	}
	_ = c.Close() // the server notices
	return 0
}

// oldest returns the connection that has waited longest for its client. A full listener always has one.
func (cs *connections) oldest() (c net.Conn, own *connection) {
	for candidate, state := range cs.all {
		if !state.working && (own == nil || state.since.Before(own.since)) {
			c, own = candidate, state
		}
	}
	return c, own
}

// grace shrinks to 1/64 while stalled connections keep coming. Otherwise a backlog full of
// them would delay a probe for minutes.
func (cs *connections) grace(now time.Time) time.Duration {
	if now.Sub(cs.lastStalled) >= maxGrace {
		cs.stalled = 0
	}
	return maxGrace >> min(2*cs.stalled/(cs.limit-cs.working), 6)
}

// changed follows http.Server's ConnState.
func (cs *connections) changed(c net.Conn, state http.ConnState) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch own := cs.all[c]; {
	case own == nil: // evicted
	case state == http.StateClosed:
		delete(cs.all, c)
		cs.countBorrowed()
		select {
		case cs.freed <- struct{}{}:
		default:
		}
	default:
		own.since, own.idle = cs.now(), state == http.StateIdle
	}
}

// limitKeepAlive ends connections in order while few are left. An eviction could meet the client's next request.
func (cs *connections) limitKeepAlive(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cs.mu.Lock()
		if len(cs.all) > cs.limit-cs.limit/8 {
			w.Header().Set("Connection", "close")
		}
		cs.mu.Unlock()
		next.ServeHTTP(w, r)
	})
}

// admit protects the connection of a request from eviction while next runs, or refuses the request.
func (cs *connections) admit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if own, ok := r.Context().Value(ownConnection{}).(*connection); ok { // false without a server
			if !cs.begin(own) {
				cs.refuse(w)
				return
			}
			defer cs.end(own)
		}
		next.ServeHTTP(w, r)
	})
}

func (cs *connections) begin(own *connection) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if own.working = cs.working < cs.limit-cs.limit/16; own.working {
		cs.working++
	}
	return own.working
}

func (cs *connections) end(own *connection) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.working--
	own.working, own.since = false, cs.now() // the response still has to be sent
}

func (cs *connections) refuse(w http.ResponseWriter) {
	cs.mu.Lock()
	cs.refusals++
	cs.mu.Unlock()
	overloaded(w, budgets.HTTPConnections)
}

// use leaves out idle connections, because they give way to new ones.
func (cs *connections) use() budgets.Use {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	use := budgets.Use{Limit: int64(cs.limit), Refusals: cs.refusals}
	for _, own := range cs.all {
		if !own.idle {
			use.Used++
		}
	}
	return use
}

func overloaded(w http.ResponseWriter, full budgets.Budget) {
	w.Header().Set("Connection", "close")
	w.Header().Set("Retry-After", "1")
	http.Error(w, "too many requests at once: try again, use another node, or raise "+full.Row().Key, http.StatusServiceUnavailable)
}
