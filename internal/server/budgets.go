package server

import (
	"cmp"
	"context"
	"sync"
	"time"

	"ottla/internal/budgets"
)

// descriptorLimit stands for a key where the file descriptors of the process set a limit.
const descriptorLimit = "ulimit -n"

// Budgets is a budgets.Source.
func (s *Server) Budgets(u *budgets.Uses) {
	u[budgets.Requests] = s.use(s.budget)
	u[budgets.Responses] = s.use(s.leaving)
	u[budgets.LargestResponse] = s.largest.use(s)
	u[budgets.WaitingRequests] = budgets.Use{
		Used: s.waiters.used.Load(), Limit: s.waiters.most, Refusals: s.waiters.refusals.Load(),
		Users: s.addresses(func(c *conn) int64 { return c.waits.Load() }),
	}
	for _, l := range s.listeners {
		u[budgets.Connections] = budgets.Fuller(u[budgets.Connections], l.connectionsUse())
		if l.budget != s.budget {
			u[budgets.NodeListeners] = budgets.Fuller(u[budgets.NodeListeners], budgets.Fuller(s.use(l.budget), s.use(l.leaving)))
		}
		if l.config.Protocol != plaintext {
			u[budgets.Logins] = budgets.Fuller(u[budgets.Logins], l.loginsUse())
		}
		if l.hasTLS() {
			u[budgets.TLSConnections] = s.tlsUse()
		}
	}
}

// addresses returns budgets.Use.Users for an amount that each connection holds.
func (s *Server) addresses(amount func(*conn) int64) func(context.Context, *budgets.Tally) {
	return func(_ context.Context, t *budgets.Tally) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for c := range s.conns {
			if n := amount(c); n > 0 {
				t.Add("address", c.peer.Addr().String(), n)
			}
		}
	}
}

// each is addresses for an amount that all connections of some kind have.
func (s *Server) each(amount int64, counts func(*conn) bool) func(context.Context, *budgets.Tally) {
	return s.addresses(func(c *conn) int64 {
		if counts(c) {
			return amount
		}
		return 0
	})
}

func (s *Server) use(b *budget) budgets.Use {
	b.mu.Lock()
	defer b.mu.Unlock()
	return budgets.Use{Used: b.used + b.reserved, Limit: b.capacity, Users: s.addresses(func(c *conn) int64 {
		b.mu.Lock()
		defer b.mu.Unlock()
		switch b {
		case c.listener.budget:
			return c.share.held
		case c.listener.leaving:
			return c.charged.Load()
		}
		return 0
	})}
}

func (l *listener) connectionsUse() budgets.Use {
	u := l.limits.nearest(l)
	return budgets.Use{
		Used: int64(u.Open), Limit: int64(u.Max), SetBy: cmp.Or(u.Key, descriptorLimit),
		Users: l.server.each(1, func(c *conn) bool { return c.listener.limits == l.limits }),
	}
}

func (l *listener) loginsUse() budgets.Use {
	most, key := l.maxUnauthenticated()
	waiting := &l.unauthenticated
	waiting.mu.Lock()
	defer waiting.mu.Unlock()
	return budgets.Use{
		Used: int64(waiting.count), Limit: int64(most), Refusals: waiting.closed, SetBy: key,
		Users: l.server.each(1, func(c *conn) bool { return c.listener == l && c.loginBy.Load() != 0 }),
	}
}

func (s *Server) tlsUse() budgets.Use {
	return budgets.Use{
		Used: s.tlsConns.Load() * tlsConnBytes, Limit: s.tlsMemory(), Refusals: s.tlsRefusals.Load(),
		Users: s.each(tlsConnBytes, func(c *conn) bool { return c.listener.hasTLS() }),
	}
}

// largestResponse is the largest that was built lately.
type largestResponse struct {
	mu       sync.Mutex
	bytes    int64
	address  string
	until    int64 // a round of watch
	refusals int64
}

// keepLargestResponse is twice the interval in which clients ask for metadata.
const keepLargestResponse = 10 * time.Minute

// note counts a response of c that has grown to n bytes.
func (r *largestResponse) note(c *conn, n int64) {
	now := c.server.tick.Load()
	r.mu.Lock()
	defer r.mu.Unlock()
	if n >= r.bytes || now > r.until {
		r.bytes, r.address, r.until = n, c.peer.Addr().String(), now+c.server.timing.rounds(keepLargestResponse)
	}
}

// refuse counts a response of c that has outgrown the limit.
func (r *largestResponse) refuse(c *conn) {
	r.note(c, c.server.maxAnswer)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refusals++
}

func (r *largestResponse) use(s *Server) budgets.Use {
	r.mu.Lock()
	defer r.mu.Unlock()
	u, address := budgets.Use{Limit: s.maxAnswer, Refusals: r.refusals}, r.address
	if s.tick.Load() <= r.until {
		u.Used = r.bytes
	}
	u.Users = func(_ context.Context, t *budgets.Tally) { t.Add("address", address, u.Used) }
	return u
}
