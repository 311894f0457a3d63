package httpserver

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
)

// connections limits the listener to maxConnections. A new connection is always
// accepted and evicts the one that has been idle longest. Connections that send
// nothing, or a partial request, therefore cannot lock others out.
//
// A connection counts as idle unless it runs a work request. There are fewer of those
// (maxRequests) than slots. A health check also counts as idle: its response is sent
// immediately, unless the caller does not read it.
type connections struct {
	extra atomic.Int64 // slots beyond maxConnections; see MountLimited

	mu   sync.Mutex
	all  map[net.Conn]*connection
	last uint64 // the newest turn
}

// connection is one connection slot.
type connection struct {
	of      *connections
	turn    uint64 // order of becoming idle; lower is earlier
	working bool
}

// ownConnection is the context key of a request's *connection.
type ownConnection struct{}

// opened is http.Server's ConnContext.
func (cs *connections) opened(ctx context.Context, c net.Conn) context.Context {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.last++
	own := &connection{of: cs, turn: cs.last}
	cs.all[c] = own
	if len(cs.all) > maxConnections+int(cs.extra.Load()) {
		cs.closeOldest()
	}
	return context.WithValue(ctx, ownConnection{}, own)
}

// closeOldest closes the connection that has been idle longest. The caller holds mu.
func (cs *connections) closeOldest() {
	var oldest net.Conn
	for c, own := range cs.all {
		if !own.working && (oldest == nil || own.turn < cs.all[oldest].turn) {
			oldest = c
		}
	}
	if oldest != nil {
		delete(cs.all, oldest)
		_ = oldest.Close() // the server notices
	}
}

// changed is http.Server's ConnState.
func (cs *connections) changed(c net.Conn, state http.ConnState) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	own := cs.all[c]
	switch {
	case own == nil: // already evicted
	case state == http.StateIdle:
		cs.last++
		own.turn = cs.last
	case state == http.StateClosed:
		delete(cs.all, c)
	}
}

// working protects a request's connection from eviction while next runs.
func working(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		own, ok := r.Context().Value(ownConnection{}).(*connection)
		if ok { // false if the handler runs without a server
			own.set(true)
			defer own.set(false)
		}
		next.ServeHTTP(w, r)
	})
}

func (c *connection) set(working bool) {
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	if c.working = working; !working { // the response still has to be sent
		c.of.last++
		c.turn = c.of.last
	}
}

// hosts accepts requests whose Host header is one of names, localhost or an IP
// address. This blocks DNS rebinding. If evil.example resolves to the node's address,
// its page can send requests from a browser on the node's machine, but only with Host:
// evil.example. Browsers never omit the header.
func hosts(names []string, next http.Handler) http.Handler {
	known := map[string]bool{"": true, "localhost": true}
	for _, name := range names {
		known[hostKey(name)] = true
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		host = hostKey(host)
		if _, err := netip.ParseAddr(host); err != nil && !known[host] && !known["*"] && !isScraper(r) {
			http.Error(w, "this is not a name of the node: ask by its address, or add the name to ottla.http.hosts", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isScraper tells whether a program other than a browser asks for metrics. It may know
// the node by any name. Some browsers let a page replace User-Agent, so Accept-Language
// counts too.
func isScraper(r *http.Request) bool {
	return r.URL.Path == "/metrics" && !strings.HasPrefix(r.UserAgent(), "Mozilla/") && r.Header["Accept-Language"] == nil
}

// hostKey normalizes a host for comparison.
func hostKey(host string) string {
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}
