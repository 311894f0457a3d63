package budgets

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Reserve is memory on top of a full budget, for the teams that have not filled it. A nil Reserve admits nothing.
//
//  1. A team is a prefix of names on which an ACL gives rights. So a name tells its team, also after a restart.
//  2. A team may grow while it holds less than half of the limit, and less than is left of the reserve. So no
//     team can use the reserve up.
//  3. What the teams hold is counted in the background, and only while the budget refuses requests. What is
//     admitted meanwhile is added. Until the first count is there, all are refused and try again.
//
// Rejected: a count for each user. The records of groups and transactions do not name a user.
type Reserve struct {
	// Prefixes returns those of step 1, in any order.
	Prefixes func() []string
	Elapsed  func() time.Duration

	mu       sync.Mutex
	last     *holdings
	counting bool
	countAt  time.Duration
}

// Holders calls add for what uses a budget. It may wait, and a call of add may come after it has returned.
type Holders func(ctx context.Context, add func(name string, bytes int64))

const countEvery = 2 * time.Second

// holdings has an entry for each team, so the ACLs bound it.
type holdings struct {
	prefixes []string // sorted; none begins with another
	bytes    []atomic.Int64
	others   atomic.Int64 // of names without a team
}

// Admit tells whether a name may take more bytes although its budget is full. It does not wait.
func (r *Reserve) Admit(name string, more, used, limit int64, holders Holders) bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.counting && r.Elapsed() >= r.countAt {
		r.counting = true
		go r.count(holders)
	}
	h := r.last
	if h == nil {
		return false
	}
	// What exists may grow beyond the limit: groups to twice the limit, and small transactions further.
	// The reserve begins above that.
	held, left := h.of(name), max(2*limit, h.largest())+limit/2-used
	if held == &h.others || held.Load()+more > min(limit/2, left) {
		return false
	}
	held.Add(more)
	return true
}

func (r *Reserve) count(holders Holders) {
	h := new(holdings)
	for _, prefix := range slices.Sorted(slices.Values(r.Prefixes())) {
		if n := len(h.prefixes); n == 0 || !strings.HasPrefix(prefix, h.prefixes[n-1]) {
			h.prefixes = append(h.prefixes, prefix)
		}
	}
	if h.bytes = make([]atomic.Int64, len(h.prefixes)); len(h.prefixes) > 0 {
		holders(context.Background(), func(name string, bytes int64) { h.of(name).Add(bytes) })
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last, r.counting, r.countAt = h, false, r.Elapsed()+countEvery
}

func (h *holdings) of(name string) *atomic.Int64 {
	i, found := slices.BinarySearch(h.prefixes, name)
	if !found {
		i--
	}
	if i < 0 || !strings.HasPrefix(name, h.prefixes[i]) {
		return &h.others
	}
	return &h.bytes[i]
}

func (h *holdings) largest() int64 {
	most := h.others.Load()
	for i := range h.bytes {
		most = max(most, h.bytes[i].Load())
	}
	return most
}

// Users returns Use.Users. kind is a word such as "group".
func (holders Holders) Users(kind string) func(context.Context, *Tally) {
	return func(ctx context.Context, t *Tally) {
		holders(ctx, func(name string, bytes int64) { t.AddAlike(kind, name, bytes) })
	}
}
