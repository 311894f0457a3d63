package server

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// Pipe returns a connection from inside the process to a listener. It has no TLS
// and no SASL: the caller has authenticated principal, who connects from peer.
// The connection counts for max.connections.per.ip.
func (s *Server) Pipe(name, principal string, peer netip.Addr) (net.Conn, error) {
	i := slices.IndexFunc(s.listeners, func(l *listener) bool { return l.config.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("no listener %s", name)
	}
	l := s.listeners[i]
	p, allowed := l.limits.take(l, peer, nil)
	if p == nil {
		return nil, fmt.Errorf("%s has %d connections already (max.connections.per.ip)", peer, allowed)
	}
	client, served := net.Pipe()
	c := newConn(l, served, netip.AddrPortFrom(peer, 0))
	c.principal, c.permit, c.permitted = principal, p, true
	if !s.start(c) {
		c.close(errShutdown)
		return nil, errShutdown
	}
	return client, nil
}
