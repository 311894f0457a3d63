package server

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"slices"
	"sync"

	"ottla/internal/config"
)

// limits counts the connections of a group of listeners against max.connections,
// each listener's own max.connections, and max.connections.per.ip.
//
// Only a request tells a node or a health check from a client. So a connection above
// max.connections is accepted too, as an extra one (extra.go).
type limits struct {
	mu sync.Mutex
	allowance
	// total and byListener do not count the extra connections.
	total      int
	byListener map[string]int
	byIP       map[netip.Addr]int
	extra      []*permit // oldest first
	// refused has the round of the last refusal, for addresses in byIP.
	refused map[netip.Addr]int64
}

// allowance is the configured numbers of connections. Its maps are immutable.
type allowance struct {
	max, maxExtra, perIP int
	maxKey               string // see Usage.Key
	perListener          map[string]int
	overrides            map[netip.Addr]int
}

func newLimits() *limits {
	return &limits{byListener: map[string]int{}, byIP: map[netip.Addr]int{}, refused: map[netip.Addr]int64{}}
}

// Reconfigure puts the connection limits of c in force. Open connections stay. An
// override whose host cannot be resolved is left out, and is the error.
func (s *Server) Reconfigure(c *config.Broker) (err error) {
	possible := int(cmp.Or(s.config.PossibleConnections, math.MaxInt32))
	a := allowance{
		max: min(int(c.Network.MaxConnections), possible), maxExtra: int(cmp.Or(s.config.ExtraConnections, config.MaxExtraConnections)),
		perIP: int(c.Network.MaxConnectionsPerIP), perListener: map[string]int{}, overrides: map[netip.Addr]int{},
	}
	if a.max < possible {
		a.maxKey = "max.connections"
	}
	for _, l := range s.options.Config.Listeners {
		a.perListener[l.Name] = int(c.ListenerLimit(l.Name, "max.connections"))
	}
	for host, limit := range c.Network.MaxConnectionsPerIPOverrides {
		addresses, unknown := addressesOf(host, s.options.Resolve)
		if unknown != nil {
			err = fmt.Errorf("max.connections.per.ip.overrides: %s: %w", host, unknown)
		}
		for _, address := range addresses {
			a.overrides[address.Unmap().WithZone("")] = int(limit)
		}
	}
	for _, l := range s.limits {
		l.mu.Lock()
		// Controller listeners keep the limits of the start. A mistake must not lock out
		// the quorum, which is needed to undo it.
		if l == s.limits[0] || l.perListener == nil {
			l.allowance = a
			l.promote()
		}
		l.mu.Unlock()
	}
	return err
}

func addressesOf(host string, resolve func(string) ([]netip.Addr, error)) ([]netip.Addr, error) {
	if address, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{address}, nil
	}
	if host == "localhost" {
		return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}, nil
	}
	if resolve == nil {
		return nil, errors.New("not an address")
	}
	return resolve(host)
}

// permit is a connection as limits counts it.
type permit struct {
	from    *listener
	address netip.Addr
	socket  io.Closer
	// settled is closed when an extra connection has become a regular one, or is dropped.
	// It is nil for one that was never extra.
	settled chan struct{}
	// Guarded by limits.mu.
	regular bool
	sender  sender
}

// take counts a connection of an address. If the address has reached its limit, the permit
// is nil and allowed is the limit. A connection without a socket is never extra.
func (l *limits) take(from *listener, address netip.Addr, socket io.Closer) (p *permit, allowed int) {
	p = &permit{from: from, address: address.WithZone(""), socket: socket}
	l.mu.Lock()
	defer l.mu.Unlock()
	allowed, _ = l.ofAddress(p.address)
	if l.byIP[p.address] >= allowed {
		if allowed > 0 { // 0 shuts an address out on purpose
			l.refused[p.address] = from.server.tick.Load()
		}
		return nil, allowed
	}
	l.byIP[p.address]++
	if socket == nil || l.hasRoom(from) {
		l.count(p)
	} else {
		p.settled = make(chan struct{})
		l.extra = append(l.extra, p)
	}
	return p, allowed
}

// ofAddress returns the limit of an address, and the config that sets it.
func (a *allowance) ofAddress(address netip.Addr) (allowed int, key string) {
	if allowed, special := a.overrides[address]; special {
		return allowed, "max.connections.per.ip.overrides"
	}
	return a.perIP, "max.connections.per.ip"
}

func (l *limits) hasRoom(on *listener) bool { return l.total < l.max && !l.listenerFull(on) }

func (l *limits) listenerFull(on *listener) bool {
	return l.byListener[on.config.Name] >= l.perListener[on.config.Name]
}

func (l *limits) count(p *permit) {
	p.regular = true
	l.total++
	l.byListener[p.from.config.Name]++
}

// give counts a connection that closed.
func (l *limits) give(p *permit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byIP[p.address]--
	if l.byIP[p.address] == 0 {
		delete(l.byIP, p.address)
		delete(l.refused, p.address)
	}
	if !p.regular {
		l.extra = slices.DeleteFunc(l.extra, func(other *permit) bool { return other == p })
		return
	}
	l.total--
	l.byListener[p.from.config.Name]--
	l.promote()
}
