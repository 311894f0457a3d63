package server

import "sync/atomic"

// waiters limits the memory of requests that wait for other clients: JoinGroup,
// SyncGroup, and a Fetch without records. They may wait for minutes. So they hold
// nothing of the budget for requests; otherwise later requests would wait for
// them. They do not wait for memory here: without memory they are answered at once.
type waiters struct {
	most           int64
	used, refusals atomic.Int64
}

// take takes n bytes and adds them to held. It returns false if there is no
// memory.
func (w *waiters) take(held *atomic.Int64, n int64) bool {
	if w.used.Add(n) > w.most {
		w.used.Add(-n)
		w.refusals.Add(1)
		return false
	}
	held.Add(n)
	return true
}

// give returns all held bytes.
func (w *waiters) give(held *atomic.Int64) {
	if held.Load() > 0 {
		w.used.Add(-held.Swap(0))
	}
}
