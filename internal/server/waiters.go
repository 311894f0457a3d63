package server

import (
	"context"
	"sync/atomic"

	"ottla/internal/api"
	"ottla/internal/budgets"
)

// waiters limits the memory of requests that wait for other clients: JoinGroup,
// SyncGroup, and a Fetch without records. They may wait for minutes. So they hold
// nothing of the budget for requests; otherwise later requests would wait for
// them. They do not wait for memory here: without memory they are answered at once.
type waiters struct {
	most           int64
	used, refusals atomic.Int64
	reserve        budgets.Reserve
}

// take takes n bytes for a connection. It returns false if there is no memory.
func (w *waiters) take(c *conn, n int64) bool {
	team := c.team()
	if used := w.used.Add(n); used > w.most && !w.reserve.Admit(team, n, used-n, w.most, c.server.waitingTeams) {
		w.used.Add(-n)
		w.refusals.Add(1)
		return false
	}
	c.waits.Add(n)
	return true
}

// give returns all held bytes.
func (w *waiters) give(held *atomic.Int64) {
	if held.Load() > 0 {
		w.used.Add(-held.Swap(0))
	}
}

// team returns the user of a connection. Without a login it is the client id of the first request that has waited,
// without its numbers, because clients number their instances.
func (c *conn) team() string {
	if known := c.waitsAs.Load(); known != nil {
		return *known
	}
	team := c.principal
	if team == api.Anonymous {
		team += " " + budgets.PatternOf(c.header.ClientID[:min(len(c.header.ClientID), keptClientID)])
	}
	c.waitsAs.Store(&team)
	return team
}

// waitingTeams is a budgets.Holders.
func (s *Server) waitingTeams(_ context.Context, add func(team string, bytes int64)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if n := c.waits.Load(); n > 0 {
			add(*c.waitsAs.Load(), n)
		}
	}
}
