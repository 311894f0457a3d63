// Package activity remembers what applications do on a node: the latest events of each resource, and the load of
// each client. It keeps them in memory within one budget, and writes the events to the log.
//
// Start reading at Store. Conn is the hot path, and evict decides what a full store forgets.
package activity

import (
	"cmp"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/budgets"
	"ottla/internal/facts"
	"ottla/internal/logging"
)

// Store has the events and the clients of a node. Each gets half of the memory, so a flood of client ids
// costs no event. Any goroutine may use a Store. A nil Store records nothing.
type Store struct {
	now     func() time.Time
	log     *slog.Logger
	since   time.Time
	events  events
	clients clients
	conns   atomic.Int64 // the last Conn.id
}

// New returns a store that keeps at most limit bytes. now is the wall clock.
func New(limit int64, now func() time.Time, log *slog.Logger) *Store {
	return &Store{
		now: now, log: log, since: now(),
		events:  events{limit: limit / 2, of: map[Resource]*history{}},
		clients: clients{limit: limit / 2, all: map[facts.Client]*client{}},
	}
}

// Since returns when the store began to watch.
func (s *Store) Since() time.Time { return s.since }

// Budgets is a budgets.Source.
func (s *Store) Budgets(u *budgets.Uses) {
	u[budgets.Activity] = budgets.Use{Used: s.events.used.Load() + s.clients.used.Load(), Limit: s.events.limit + s.clients.limit}
}

// The lengths of kept text, in bytes.
const (
	maxName   = 256
	maxDetail = 512
)

// cleanClient returns a copy that is safe to keep and to show.
func cleanClient(c facts.Client) facts.Client {
	c.User, c.ID, c.Software = logging.Clean(c.User, maxDetail), logging.Clean(c.ID, maxName), logging.Clean(c.Software, maxName)
	return c
}

func clientBytes(c facts.Client) int {
	return len(c.User) + len(c.ID) + len(c.Address) + len(c.Software)
}

// owner is who gets a fair share of the memory and of the log. The client id is no part of it, because a client can
// have any number of those.
type owner struct{ user, address string }

func ownerOf(c facts.Client) owner { return owner{c.User, c.Address} }

// candidate is an entry that evict may choose.
type candidate[T any] struct {
	entry T
	owner owner
	bytes int64
	// worth orders the entries of an owner; the lowest goes first. No two entries have the same.
	worth int64
	// behind is the bytes of the owner's entries that are worth more.
	behind int64
}

// evict returns the entries that must go so that at most keep bytes stay. It takes them from the owners that hold the most.
//
// Rejected: one list by last use. A client that invents ids or groups would push all others out of it.
func evict[T any](all []candidate[T], keep int64) (gone []T) {
	slices.SortFunc(all, func(a, b candidate[T]) int { return cmp.Compare(b.worth, a.worth) })
	held := map[owner]int64{}
	for i := range all {
		all[i].behind = held[all[i].owner]
		held[all[i].owner] += all[i].bytes
	}
	slices.SortFunc(all, func(a, b candidate[T]) int {
		return cmp.Or(cmp.Compare(a.behind, b.behind), cmp.Compare(b.worth, a.worth))
	})
	for _, c := range all {
		if keep -= c.bytes; keep < 0 {
			gone = append(gone, c.entry)
		}
	}
	return gone
}
