// Package memnet is a TCP network in memory, for tests and the simulator.
//
// A Network has hosts with names. A Host listens and dials as package net does,
// with the same errors. The Network delays, limits, cuts, stalls and resets links.
// A Host can be paused, killed or lose its power.
//
// The package starts no goroutine and waits only on channels and timers. So it
// works in a bubble of testing/synctest, and also outside. All methods may be
// called concurrently.
package memnet

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Network connects hosts. Links between hosts have a direction.
type Network struct {
	mu      sync.Mutex // guards the network, its hosts and their connections
	hosts   []*Host    // the newest process of each machine
	streams []*stream  // those whose reader is open, oldest first
	cut     map[link]bool
	mtu     map[link]int
	rate    map[string]int // bytes a second, by sender
	latency func(from, to string) time.Duration
	changed signal // a link, a host or a listener has changed
}

// link is the way from one host to another, by their names.
type link struct{ from, to string }

// New returns a network without hosts, faults and latency.
func New() *Network {
	return &Network{cut: map[link]bool{}, mtu: map[link]int{}, rate: map[string]int{}}
}

// Host returns the host with this name, and adds it if it is new. The first
// host has the address 10.0.0.1, the second 10.0.0.2.
//
// After Kill or PowerOff it returns a new Host with the same name and address.
// The old one stays dead, so a node that is still closing cannot reach anybody.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.hosts, func(h *Host) bool { return h.name == name })
	switch {
	case i < 0:
		i = len(n.hosts)
		n.hosts = append(n.hosts, nil)
	case !n.hosts[i].dead:
		return n.hosts[i]
	}
	n.hosts[i] = &Host{
		network: n, name: name, ip: netip.AddrFrom4([4]byte{10, 0, byte((i + 1) >> 8), byte(i + 1)}),
		listeners: map[uint16]*listener{},
	}
	// A machine that is back resets the connections that it no longer knows.
	for _, s := range n.streams {
		if s.from.name == name && s.from.off {
			s.send(segment{err: errReset})
		}
	}
	n.changed.notify()
	return n.hosts[i]
}

// SetLatency sets the function that gives the one-way delay of each write and
// of each half of a handshake. Bytes of one connection keep their order. The
// function is called under the network's lock and must not call the network.
// nil means no delay.
func (n *Network) SetLatency(latency func(from, to string) time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency = latency
}

// SetRate limits the bytes that a host sends in a second; 0 is no limit. Its busy
// connections get equal shares, so a small message does not wait behind large ones.
func (n *Network) SetRate(name string, bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rate[name] = bytes
}

// Cut drops all packets from one host to another until Heal. Neither side gets
// an error. Written bytes arrive after Heal, because TCP sends them again.
// Dials in both directions wait, because a handshake needs both.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[link{from, to}] = true
}

// Isolate cuts both directions between a host and all other hosts that exist.
func (n *Network) Isolate(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.hosts {
		if h.name != name {
			n.cut[link{name, h.name}], n.cut[link{h.name, name}] = true, true
		}
	}
}

// Stall is Cut for the connections that are open now. New connections work, so
// a retry can overtake the request that it repeats.
func (n *Network) Stall(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.streams {
		if s.link() == (link{from, to}) {
			s.stalled = true
		}
	}
}

// DropLarge is a wrong MTU from one host to another, until Heal. A connection
// stalls at its first write of more than mtu bytes. The others go on.
func (n *Network) DropLarge(from, to string, mtu int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mtu[link{from, to}] = mtu
}

// Heal ends Cut, Stall and DropLarge from one host to another.
func (n *Network) Heal(from, to string) {
	n.heal(func(l link) bool { return l == link{from, to} })
}

// HealAll ends every Cut, Isolate, Stall and DropLarge.
func (n *Network) HealAll() { n.heal(func(link) bool { return true }) }

func (n *Network) heal(match func(link) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.cut, func(l link, _ bool) bool { return match(l) })
	maps.DeleteFunc(n.mtu, func(l link, _ int) bool { return match(l) })
	for _, s := range n.streams {
		if match(s.link()) {
			s.stalled = false
			s.transmit()
		}
	}
	n.changed.notify()
}

// Reset breaks all connections between two hosts. Both ends get ECONNRESET.
// Bytes that were not read yet are lost.
func (n *Network) Reset(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.streams {
		if l := s.link(); l == (link{a, b}) || l == (link{b, a}) {
			s.reset()
		}
	}
}

// delay draws the latency of one packet.
func (n *Network) delay(l link) time.Duration {
	if n.latency == nil {
		return 0
	}
	return n.latency(l.from, l.to)
}

// signal wakes the goroutines that wait for a change. Network.mu guards it.
type signal struct{ waiters []*waiter }

// waiter is a goroutine in Network.wait.
type waiter struct {
	notified chan struct{} // one token
	timer    *time.Timer
	until    time.Time // zero while the timer is stopped
}

func (s *signal) notify() {
	for _, w := range s.waiters {
		select {
		case w.notified <- struct{}{}:
		default:
		}
	}
}

// notifyAt wakes the present waiters at t or before. So a reader sleeps on until
// a packet arrives.
func (s *signal) notifyAt(t time.Time) {
	if passed(t) {
		s.notify()
		return
	}
	for _, w := range s.waiters {
		w.wakeBy(t)
	}
}

func (w *waiter) wakeBy(t time.Time) {
	if !earlier(w.until, t).Equal(w.until) {
		w.until = t
		w.timer.Reset(time.Until(t))
	}
}

// enter adds a waiter. It uses one again that has left.
func (s *signal) enter() *waiter {
	n := len(s.waiters)
	s.waiters = slices.Grow(s.waiters, 1)[:n+1]
	if s.waiters[n] == nil {
		s.waiters[n] = &waiter{notified: make(chan struct{}, 1), timer: time.NewTimer(time.Hour)}
		s.waiters[n].timer.Stop()
	}
	return s.waiters[n]
}

func (s *signal) leave(w *waiter) {
	w.timer.Stop()
	w.until = time.Time{}
	i, last := slices.Index(s.waiters, w), len(s.waiters)-1
	s.waiters[i], s.waiters[last] = s.waiters[last], w
	s.waiters = s.waiters[:last]
}

// wait releases the lock until s is notified, the time has come or done is
// closed. The zero time never comes. It may return early.
func (n *Network) wait(s *signal, until time.Time, done <-chan struct{}) {
	w := s.enter()
	w.wakeBy(until)
	n.mu.Unlock()
	select {
	case <-w.notified:
	case <-w.timer.C:
	case <-done:
	}
	n.mu.Lock()
	s.leave(w)
}

// passed reports whether t has come. The zero time never comes.
func passed(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// earlier returns the time that comes first.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
