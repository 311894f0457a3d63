package server

import (
	"cmp"
	"container/list"
	"errors"
	"net"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"ottla/internal/admission"
	"ottla/internal/api"
	"ottla/internal/config"
	"ottla/internal/security"
	"ottla/internal/socket"
	"ottla/internal/xsync"
)

// listener is one of a node's listeners.
type listener struct {
	net.Listener
	server *Server
	config config.Listener
	limits *limits
	// budget and leaving are the server's, unless the listener is for other nodes.
	budget, leaving *budget
	kind            api.Listeners
	// security may be nil for PLAINTEXT.
	security        *security.Listener
	unauthenticated unauthenticatedConns
	handshakes      *admission.Handshakes
	balancers       balancers
	// admitting is held by admit, whose pauses are meant for the whole listener.
	admitting chan struct{}
	// protected listeners do not wait because of max.connections: the brokers of
	// the cluster connect to them (KIP-402).
	protected bool
	serving   bool
	// quietUntil is the round of watch before which dropSurplus logs nothing.
	quietUntil int64
	failure    atomic.Pointer[acceptFailure]
}

// plaintext is the security protocol without authentication or encryption.
const plaintext = "PLAINTEXT"

// listen opens one listener.
func (s *Server) listen(c config.Listener) (*listener, error) {
	opened, err := s.options.Listen("tcp", net.JoinHostPort(c.Host, strconv.Itoa(int(c.Port))))
	if err != nil {
		return nil, err
	}
	l := &listener{
		Listener: opened, server: s, config: c, limits: s.limits[0], kind: api.OnBroker,
		security: s.options.Security.Listener(c.Name), handshakes: admission.NewHandshakes(s.processors, s.options.Now),
		unauthenticated: unauthenticatedConns{freed: make(chan struct{}, 1), byOrigin: map[netip.Addr]*list.List{}},
		balancers:       newBalancers(s.options.Config, c.Name), admitting: make(chan struct{}, 1),
	}
	if c.Controller {
		l.limits, l.kind = s.limits[1], api.OnController
	}
	clients := 0
	for _, other := range s.options.Config.Listeners {
		if !other.Controller {
			clients++
		}
	}
	l.protected = clients > 1 && c.Name == s.options.Config.InterBrokerListener
	l.budget, l.leaving = s.budget, s.leaving
	if l.protected || c.Controller { // clients must not delay replication and the quorum
		all, leaving := config.MemoryNodeListeners.Beside(s.budget.capacity)/2, s.leaving.capacity/2
		l.budget, l.leaving = newBudget(all-leaving), newBudget(leaving)
	}
	return l, nil
}

// acceptPauses follow a failed accept, if the process is out of descriptors.
var acceptPauses = xsync.Backoff{First: 10 * time.Millisecond, Max: time.Second}

// accept serves the listener until the server closes.
func (l *listener) accept() {
	pause := acceptPauses.First
	for {
		accepted, err := l.Accept()
		switch {
		case err == nil:
			pause = acceptPauses.First
			accepted = socket.Wrap(accepted)
			l.resetOnClose(accepted)
			if peer := addrPort(accepted.RemoteAddr()); l.balancers.contain(peer) {
				l.admitProxied(accepted, peer)
			} else {
				l.admit(accepted, peer)
			}
		case l.server.closing.Load() || errors.Is(err, net.ErrClosed):
			return
		default:
			l.failure.Store(&acceptFailure{err, l.server.tick.Load()})
			l.server.log.Error("cannot accept connections", "listener", l.config.Name, "error", err, "pause", pause)
			if !xsync.Sleep(l.server.ctx, pause) {
				return
			}
			pause = acceptPauses.After(pause)
		}
	}
}

// admit serves an accepted connection, or closes it if its address has too many.
func (l *listener) admit(accepted net.Conn, peer netip.AddrPort) {
	l.admitting <- struct{}{}
	defer func() { <-l.admitting }()
	if l.lacksTLSMemory() {
		l.server.tlsRefusals.Add(1)
		l.server.log.Warn("connection refused", "listener", l.config.Name, "peer", peer.String(),
			"reason", "TLS connections use all of their memory; raise ottla.memory.max", "connections", l.server.tlsConns.Load())
		_ = accepted.Close() // the error has no receiver
		return
	}
	p, allowed := l.limits.take(l, peer.Addr(), accepted)
	if p == nil {
		l.server.log.Warn("connection refused", "listener", l.config.Name, "peer", peer.String(),
			"reason", "too many connections of this address", "max", allowed, "remedy", "share clients, or raise max.connections.per.ip")
		_ = accepted.Close() // the error has no receiver
		return
	}
	defer l.dropSurplus()
	if l.throttle(accepted, p) {
		return
	}
	c := newConn(l, accepted, peer)
	c.permit, c.permitted = p, p.settled == nil
	c.secure()
	if !l.server.start(c) {
		c.close(errShutdown)
	}
}

// dropSurplus closes an extra connection if there are too many.
func (l *listener) dropSurplus() {
	p := l.limits.surplus()
	if p == nil {
		return
	}
	_ = p.socket.Close() // the error has no receiver
	if l.server.tick.Load() >= l.quietUntil {
		l.quietUntil = l.server.tick.Load() + l.server.timing.rounds(time.Minute)
		u := l.limits.usage(l)
		l.server.log.Warn("out of connections: new clients wait or are closed", "listener", l.config.Name,
			"max", u.Max, "limit", cmp.Or(u.Key, "file descriptors"), "busiest", u.Busiest.String(), "connections", u.OfBusiest)
	}
	xsync.Sleep(l.server.ctx, dropPause)
}

// addrPort converts an address to a comparable form. An address that is not TCP
// (a pipe in a test) becomes the zero address.
func addrPort(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok {
		p := tcp.AddrPort()
		return netip.AddrPortFrom(p.Addr().Unmap(), p.Port())
	}
	p, _ := netip.ParseAddrPort(a.String()) // the zero address on error
	return p
}
