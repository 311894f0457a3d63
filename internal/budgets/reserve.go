package budgets

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"
)

// Reserve is memory on top of a full budget, for the teams that have not filled it. A nil Reserve admits nothing.
//
//  1. A team is a prefix of names on which an ACL gives rights. So a name tells its team, also after a restart.
//     Where the holders are clients, each user is a team.
//  2. A team may grow while it holds less than half of the limit, and less than is left of the reserve. So no
//     team can use the reserve up.
//  3. What the teams hold is counted in the background, and only while the budget refuses requests. What is
//     admitted meanwhile is added. Until the first count is there, all are refused and try again.
//
// Rejected: a count for each user. The records of groups and transactions do not name a user.
type Reserve struct {
	// Prefixes returns those of step 1, in any order. If it is nil, each name is a team.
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

// holdings has an entry for each team, at most maxUsers.
type holdings struct {
	// teamOf returns "" for a name without a team.
	teamOf func(name string) string

	mu      sync.Mutex
	bytes   map[string]int64
	largest int64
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
	h.mu.Lock()
	defer h.mu.Unlock()
	// What exists may grow beyond the limit: groups to twice the limit, and small transactions further.
	// The reserve begins above that.
	team, left := h.entryOf(name), max(2*limit, h.largest)+limit/2-used
	if team == "" || h.bytes[team]+more > min(limit/2, left) {
		return false
	}
	h.bytes[team] += more
	return true
}

func (r *Reserve) count(holders Holders) {
	h, anyTeam := &holdings{teamOf: func(name string) string { return name }, bytes: map[string]int64{}}, true
	if r.Prefixes != nil {
		prefixes := r.Prefixes()
		h.teamOf, anyTeam = byPrefix(prefixes), len(prefixes) > 0
	}
	if anyTeam {
		holders(context.Background(), h.add)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last, r.counting, r.countAt = h, false, r.Elapsed()+countEvery
}

// byPrefix returns a function that finds the shortest of the prefixes with which a name begins.
func byPrefix(all []string) func(name string) string {
	var prefixes []string // sorted; none begins with another
	for _, prefix := range slices.Sorted(slices.Values(all)) {
		if n := len(prefixes); n == 0 || !strings.HasPrefix(prefix, prefixes[n-1]) {
			prefixes = append(prefixes, prefix)
		}
	}
	return func(name string) string {
		i, found := slices.BinarySearch(prefixes, name)
		if !found {
			i--
		}
		if i < 0 || !strings.HasPrefix(name, prefixes[i]) {
			return ""
		}
		return prefixes[i]
	}
}

// entryOf returns the key in bytes for a name. The caller holds mu.
func (h *holdings) entryOf(name string) string {
	team := h.teamOf(name)
	if _, known := h.bytes[team]; !known && len(h.bytes) >= maxUsers {
		return ""
	}
	return team
}

func (h *holdings) add(name string, bytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	team := h.entryOf(name)
	h.bytes[team] += bytes
	h.largest = max(h.largest, h.bytes[team])
}

// Users returns Use.Users. kind is a word such as "group".
func (holders Holders) Users(kind string) func(context.Context, *Tally) {
	return func(ctx context.Context, t *Tally) {
		holders(ctx, func(name string, bytes int64) { t.AddAlike(kind, name, bytes) })
	}
}
