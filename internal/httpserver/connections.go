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

	"ottla/internal/admission"
	"ottla/internal/budgets"
	"ottla/internal/xsync"
)

// connections limits the connections of the listener. At the limit the next ones wait in
// the kernel's backlog. Three rules keep that wait short, also for probes:
//
//   - From 7/8 of the limit, a connection ends after its response, and says so in it.
//   - Requests other than probes never hold the last 1/16 of the connections.
//   - A connection without such a request is evicted once its grace period is over. The time that
//     its TLS handshake has waited for a processor does not count.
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
	grace    admission.Grace
}

type connection struct {
	since         time.Time // of its last change
	idle, working bool
	// isNew is true until its first request has arrived. The other two fields are set only for so long.
	isNew, exempt bool
	belowTLS      *admission.Socket // nil without TLS
}

// waitedForClient is the time since the last change, without the time that the node has needed.
func (own *connection) waitedForClient(now time.Time) time.Duration {
	return now.Sub(own.since).Abs() - own.belowTLS.Delay()
}

// begun is true once the client has sent a valid ClientHello or request.
func (own *connection) begun() bool { return !own.isNew || own.belowTLS.Answered() }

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
	for !cs.makeRoom() {
		if !xsync.SleepOrWake(cs.closing, admission.Recheck, cs.freed) {
			break
		}
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.all[c] = &connection{since: cs.now(), isNew: true, exempt: cs.grace.Exempt(cs.limit), belowTLS: belowTLS(c)}
	cs.countBorrowed()
	return context.WithValue(ctx, ownConnection{}, cs.all[c])
}

// makeRoom reports whether another connection fits.
func (cs *connections) makeRoom() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.all) < cs.limit {
		return true
	}
	now := cs.now()
	c := cs.mostOverdue(now)
	if c == nil {
		return false
	}
	if own := cs.all[c]; !own.idle {
		cs.grace.Closed(now, own.begun(), cs.limit-cs.working)
		cs.refusals++ // its client may only be slow
	}
	delete(cs.all, c)
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn() // closing TLS writes, which can block
	}
	_ = c.Close() // the server notices
	return true
}

// mostOverdue returns the connection that is furthest beyond its grace period, or nil if none may be evicted.
func (cs *connections) mostOverdue(now time.Time) (c net.Conn) {
	var most time.Duration
	for candidate, own := range cs.all {
		overdue := own.waitedForClient(now) - cs.grace.Length(now, own.begun())
		if !own.working && !own.exempt && overdue >= most {
			c, most = candidate, overdue
		}
	}
	return c
}

// changed follows http.Server's ConnState.
func (cs *connections) changed(c net.Conn, state http.ConnState) {
	if state == http.StateNew {
		return
	}
	if socket := belowTLS(c); socket != nil {
		socket.EndHandshake()
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	own := cs.all[c]
	if own == nil { // evicted
		return
	}
	if own.exempt {
		cs.grace.EndExemption()
	}
	if state == http.StateClosed {
		delete(cs.all, c)
		cs.countBorrowed()
		xsync.Signal(cs.freed)
		return
	}
	now := cs.now()
	if own.isNew {
		cs.grace.Passed(own.waitedForClient(now))
	}
	*own = connection{since: now, idle: state == http.StateIdle, working: own.working}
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
