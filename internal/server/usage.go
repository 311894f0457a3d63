package server

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Usage is how far the connections of a listener are used up.
type Usage struct {
	Listener   string
	Controller bool
	// Open and Max are those of the limit that is nearest, and Key is the config that sets it.
	// Key is empty if the file descriptors of the process do.
	Open, Max int
	Key       string
	// Busiest is the address with the most connections, OfBusiest. It is set only if Full.
	Busiest   netip.Addr
	OfBusiest int
	// AcceptError is why the listener could not accept a moment ago, or nil.
	AcceptError error
}

// Full tells whether new clients must wait.
func (u Usage) Full() bool { return u.Open >= u.Max }

// Ratio is 1 if the listener is full.
func (u Usage) Ratio() float64 {
	if u.Full() {
		return 1
	}
	return float64(u.Open) / float64(u.Max)
}

// acceptFailure is a failed accept, and its round of watch.
type acceptFailure struct {
	err   error
	round int64
}

// keepAcceptFailure outlasts the accept of the health check that asks for it.
const keepAcceptFailure = 10 * time.Second

// Usage returns that of each listener.
func (s *Server) Usage() []Usage {
	all := make([]Usage, len(s.listeners))
	for i, l := range s.listeners {
		all[i] = l.limits.usage(l)
		if f := l.failure.Load(); f != nil && s.tick.Load()-f.round <= s.timing.rounds(keepAcceptFailure) {
			all[i].AcceptError = f.err
		}
	}
	return all
}

// nearest is usage without the busiest address.
func (l *limits) nearest(of *listener) Usage {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := of.config.Name
	u := Usage{Listener: name, Controller: of.config.Controller, Open: l.total, Max: l.max, Key: l.maxKey}
	if own := (Usage{Open: l.byListener[name], Max: l.perListener[name]}); own.Ratio() > u.Ratio() {
		u.Open, u.Max, u.Key = own.Open, own.Max, "listener.name."+strings.ToLower(name)+".max.connections"
	}
	return u
}

func (l *limits) usage(of *listener) Usage {
	u := l.nearest(of)
	if !u.Full() {
		return u
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for address, n := range l.byIP {
		if n > u.OfBusiest || n == u.OfBusiest && address.Less(u.Busiest) {
			u.Busiest, u.OfBusiest = address, n
		}
	}
	return u
}

// Refusal is an address that has all the connections that Key allows it, and was refused lately.
type Refusal struct {
	Address netip.Addr
	Max     int
	Key     string
}

const keepRefusal = time.Minute

// Refusals returns them in the order of their addresses.
func (s *Server) Refusals() (all []Refusal) {
	since := s.tick.Load() - s.timing.rounds(keepRefusal)
	for _, l := range s.limits {
		l.mu.Lock()
		for address, round := range l.refused {
			if allowed, key := l.ofAddress(address); round >= since && l.byIP[address] >= allowed {
				all = append(all, Refusal{address, allowed, key})
			}
		}
		l.mu.Unlock()
	}
	slices.SortStableFunc(all, func(a, b Refusal) int { return a.Address.Compare(b.Address) })
	return all
}
