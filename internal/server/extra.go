package server

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"time"
)

// Extra connections are those above max.connections. They let nodes and health checks in while
// clients have taken all regular ones.
//
//  1. The first request of an extra connection names its sender. A node is served. A client waits.
//  2. When a regular connection closes, an extra one takes its place.
//  3. If there are too many extra ones, one is dropped. So the kernel's queue never fills.
//  4. If the limit is not configured but that of the file descriptors, connections that have
//     long been idle are closed for waiting clients. Clients expect that of connections.max.idle.ms.
//
// Anybody can send a node's client id. That gains one of the extra connections and no right.
const (
	// dropPause gives the other extra connections time for their first request.
	dropPause = time.Millisecond
	// A connection counts as leaked if it has sent no request for leakedIdle, or none at all for leakedUnused.
	leakedIdle, leakedUnused = 30 * time.Second, 2 * time.Second
)

// sender is who has opened an extra connection. The lowest is dropped first.
type sender int8

const (
	clientSender sender = iota - 1
	unknownSender
	nodeSender
)

// nodeClientID matches the client ids of the nodes of Ottla and Kafka. "ottla" is that of
// the command, and of a node's SASL login.
var nodeClientID = regexp.MustCompile(`^(ottla|(broker-|raft-client-)?\d+(-fetcher(-\d+)?|-txn-marker-sender)?)$`)

var errNoRoom = errors.New("max.connections is reached")

// awaitPermit is step 1.
func (c *conn) awaitPermit() error {
	c.permitted = true
	l := c.listener
	served, displaces := l.limits.identify(c.permit, nodeClientID.MatchString(c.header.ClientID))
	if displaces {
		c.server.closeLeastActive()
	}
	if served {
		return nil
	}
	if c.frame.charged > 0 { // it would hold the memory of other requests
		return errNoRoom
	}
	select {
	case <-c.permit.settled:
	case <-c.ctx.Done():
		return errShutdown // or it was killed, and has its reason
	}
	if !l.limits.isRegular(c.permit) {
		return errNoRoom
	}
	c.clock = time.Time{}
	return nil
}

// identify tells whether a connection is served now, and whether a client must close for it (KIP-402).
func (l *limits) identify(p *permit, isNode bool) (served, displaces bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	protected := p.from.protected && !l.listenerFull(p.from)
	p.sender = clientSender
	if isNode || protected {
		p.sender = nodeSender
	}
	return p.regular || p.sender == nodeSender, !p.regular && protected
}

func (l *limits) isRegular(p *permit) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return p.regular
}

// promote is step 2. Nodes go first, which leaves room for further nodes. The caller holds mu.
func (l *limits) promote() {
	for _, next := range []sender{nodeSender, clientSender, unknownSender} {
		l.extra = slices.DeleteFunc(l.extra, func(p *permit) bool {
			if p.sender != next || !l.hasRoom(p.from) {
				return false
			}
			l.count(p)
			close(p.settled)
			return true
		})
	}
}

// surplus is step 3. It returns the connection to close, or nil.
func (l *limits) surplus() *permit {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.extra) <= l.maxExtra {
		return nil
	}
	// The newest has not had its chance yet.
	p := slices.MinFunc(l.extra[:len(l.extra)-1], func(a, b *permit) int { return cmp.Compare(a.sender, b.sender) })
	l.extra = slices.DeleteFunc(l.extra, func(other *permit) bool { return other == p })
	close(p.settled)
	return p
}

// closeLeaked is step 4. The caller holds s.mu.
func (s *Server) closeLeaked(now int64) {
	waiting := s.limits[0].waitingForDescriptors()
	if waiting == 0 {
		return
	}
	var leaked []*conn
	for c := range s.conns {
		if c.listener.kind == clients && c.isLeaked(now) && c.listener.limits.isRegular(c.permit) {
			leaked = append(leaked, c)
		}
	}
	slices.SortFunc(leaked, func(a, b *conn) int { return cmp.Compare(a.active.Load(), b.active.Load()) })
	for _, c := range leaked[:min(waiting, len(leaked))] {
		c.kill(errNoRoom)
	}
}

func (c *conn) isLeaked(now int64) bool {
	after := leakedUnused
	if c.who.Load() != nil {
		after = leakedIdle
	}
	return c.permit.socket != nil && state(c.state.Load()) == idle && now-c.active.Load() > c.server.timing.rounds(after)
}

func (l *limits) waitingForDescriptors() (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.extra {
		if p.sender == clientSender && l.maxKey == "" && !l.listenerFull(p.from) {
			n++
		}
	}
	return n
}
