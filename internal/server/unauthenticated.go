package server

import (
	"container/list"
	"crypto/tls"
	"errors"
	"io"
	"net/netip"
	"slices"
	"sync"
	"time"

	"ottla/internal/admission"
	"ottla/internal/config"
	"ottla/internal/security"
	"ottla/internal/xsync"
)

// How long a TLS handshake may take, a SASL login, and the wait until a refused
// client has read why.
const (
	tlsTimeout    = 10 * time.Second
	saslTimeout   = 30 * time.Second
	lingerTimeout = time.Second
)

// unauthenticatedConns are the connections of a listener that have not logged in yet. If there are
// too many, the listener accepts no more until one logs in, or has kept the node waiting for longer
// than the grace period. If an address has a quarter of the places, only its connections are
// closed. So a flood from one host does not cut the logins of others.
//
// Rejected: closing the oldest at once. After a restart that is the one whose handshake the node has
// just computed, so next to nobody logs in. Also rejected: refusing the new one. Then silent
// connections would lock everybody out.
type unauthenticatedConns struct {
	freed chan struct{} // wakes add

	mu    sync.Mutex
	grace admission.Grace
	count int
	// conns has those that are not exempt from being closed, oldest first. byOrigin has the same by address.
	conns    list.List
	byOrigin map[netip.Addr]*list.List
	flooding netip.Addr // the last address that has connected with a quarter of the places
	closed   int64      // to make room
}

// place is what unauthenticatedConns knows of a connection; zero if it does not count the connection.
type place struct {
	since       time.Time
	exempt      bool
	all, origin *list.Element // nil if exempt
}

// maxUnauthenticated is a quarter of the connections, and one listener's part of the memory.
// key is the config that sets it.
func (l *listener) maxUnauthenticated() (most int, key string) {
	const eachBytes, least = 64 << 10, 16
	c, secured := l.server.options.Config, int64(0)
	for _, other := range c.Listeners {
		if other.Protocol != plaintext {
			secured++
		}
	}
	n, key := config.MemoryLogins.Of(c.Ottla.MemoryMax)/eachBytes/max(secured, 1), "ottla.memory.max"
	if quarter := int64(c.Network.MaxConnections) / 4; quarter < n {
		n, key = quarter, "max.connections"
		if c.Network.MaxConnections == c.Network.PossibleConnections {
			key = descriptorLimit
		}
	}
	if n = max(n, least); slices.Contains(l.security.Mechanisms(), security.GSSAPI) {
		n /= 2 // each may hold a large ticket
	}
	return int(n), key
}

// add waits for a place. Meanwhile further connections wait in the kernel's backlog.
func (s *unauthenticatedConns) add(c *conn, limit int) {
	for !s.tryAdd(c, limit) {
		if !xsync.SleepOrWake(c.ctx, admission.Recheck, s.freed) {
			return // the server is closing, and will not serve the connection
		}
	}
}

func (s *unauthenticatedConns) tryAdd(c *conn, limit int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	origin, now := security.Origin(c.peer.Addr()), c.server.options.Now()
	if s.hasQuarter(origin, limit) {
		s.flooding = origin
	}
	if s.count >= limit && !s.makeRoom(now, limit) {
		return false
	}
	s.count++
	c.listed = place{since: now, exempt: s.grace.Exempt(limit)}
	if c.listed.exempt {
		return true
	}
	if s.byOrigin[origin] == nil {
		s.byOrigin[origin] = list.New()
	}
	c.listed.all, c.listed.origin = s.conns.PushBack(c), s.byOrigin[origin].PushBack(c)
	return true
}

func (s *unauthenticatedConns) hasQuarter(origin netip.Addr, limit int) bool {
	return s.byOrigin[origin] != nil && s.byOrigin[origin].Len() >= limit/4
}

// makeRoom closes the oldest connection whose grace period is over, and reports whether there was one.
func (s *unauthenticatedConns) makeRoom(now time.Time, limit int) bool {
	candidates, shortest := &s.conns, min(s.grace.Length(now, false), s.grace.Length(now, true))
	if s.hasQuarter(s.flooding, limit) {
		candidates = s.byOrigin[s.flooding]
	}
	for e := candidates.Front(); e != nil; e = e.Next() {
		c := e.Value.(*conn)
		if now.Sub(c.listed.since).Abs() < shortest {
			break // the others are younger
		}
		if begun := c.begun.Load() || c.belowTLS.Answered(); c.waitedForClient(now) >= s.grace.Length(now, begun) {
			s.unlink(c)
			s.closed++
			s.grace.Closed(now, begun, limit)
			c.kill(crowding("too many connections have not logged in"))
			return true
		}
	}
	return false
}

// waitedForClient is the age of a counted connection, without the time that the node has needed for it.
func (c *conn) waitedForClient(now time.Time) time.Duration {
	return now.Sub(c.listed.since).Abs() - c.belowTLS.Delay()
}

// remove may be called for any connection.
func (s *unauthenticatedConns) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.listed == (place{}) {
		return
	}
	if c.principal != "" {
		s.grace.Passed(c.waitedForClient(c.server.options.Now()))
	}
	s.unlink(c)
	xsync.Signal(s.freed)
}

func (s *unauthenticatedConns) unlink(c *conn) {
	at := c.listed
	c.listed = place{}
	s.count--
	if at.exempt {
		s.grace.EndExemption()
		return
	}
	origin := security.Origin(c.peer.Addr())
	s.conns.Remove(at.all)
	s.byOrigin[origin].Remove(at.origin)
	if s.byOrigin[origin].Len() == 0 {
		delete(s.byOrigin, origin)
	}
}

// secure makes an accepted connection require what its listener requires. The
// connection then has no principal until loggedIn.
func (c *conn) secure() {
	l := c.listener
	if l.config.Protocol == plaintext {
		return
	}
	c.principal = ""
	timeout := saslTimeout
	if l.security.SASL() {
		c.login = new(login)
	}
	if settings := l.security.TLS(); settings != nil {
		c.belowTLS = l.handshakes.Wrap(c.nc)
		below := &tlsSocket{Socket: c.belowTLS, conn: c, shaking: true}
		c.nc, c.raw = tlsConn{tls.Server(below, settings), below}, nil
		c.server.tlsConns.Add(1)
		timeout = tlsTimeout
	}
	limit, _ := l.maxUnauthenticated()
	l.unauthenticated.add(c, limit)
	c.allowForLogin(timeout)
}

// allowForLogin sets the deadline of a login.
func (c *conn) allowForLogin(d time.Duration) {
	c.loginBy.Store(c.loginRound(c.server.tick.Load()) + c.server.timing.rounds(d))
}

// loginRound converts a round of watch to the time of loginBy, which stands still while the handshake waits for a processor.
func (c *conn) loginRound(round int64) int64 {
	return round - int64(c.belowTLS.Delay()/c.server.timing.round)
}

func (c *conn) loggedIn(who security.Identity) {
	if c.principal == "" {
		c.listener.security.Logins.Add(1)
	} else {
		c.listener.security.Relogins.Add(1)
	}
	c.principal, c.byToken = who.Principal, who.ByToken
	if c.session.ActingAs == "" {
		c.session.Groups = who.Groups
	}
	c.loginBy.Store(0)
	c.listener.unauthenticated.remove(c)
}

const failedLogin = "authentication failed"

// loginFailed counts a failed login and returns the reason for closing.
func (c *conn) loginFailed(method string, err error) error {
	if c.principal == "" {
		c.listener.security.FailedLogins.Add(1)
	} else {
		c.listener.security.FailedRelogins.Add(1)
	}
	return &fault{kind: failedLogin, reason: method + " " + failedLogin + ": " + err.Error()}
}

// hangUp ends the sending side in order. After a failed login it also reads what
// the client has sent meanwhile: closing a socket with unread bytes resets the
// connection, and the client would lose the answer.
func (c *conn) hangUp(reason error) {
	nc := c.nc
	if t, ok := nc.(tlsConn); ok {
		nc = c.belowTLS.Conn
		_ = t.CloseWrite() // the connection ends in any case
	}
	var f *fault
	if half, ok := nc.(interface{ CloseWrite() error }); ok && errors.As(reason, &f) && f.kind == failedLogin && half.CloseWrite() == nil {
		defer time.AfterFunc(lingerTimeout, func() { c.kill(reason) }).Stop()
		_, _ = io.CopyN(io.Discard, nc, firstBuffer) // until it fails
	}
}
