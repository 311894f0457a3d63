package security

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// groupsHistory finds the kinds of login to which the provider may send no groups at all.
// A kind is a client with a set of scopes, because a provider decides by both.
type groupsHistory struct {
	mu    sync.Mutex
	kinds map[string]lastLogins
}

type lastLogins struct{ newest, withClaim time.Time }

const (
	// A login with the claim confirms its kind only for a while, since the provider's settings can change.
	confirmationLife  = time.Hour
	groupsHistoryLife = 24 * time.Hour
	maxLoginKinds     = 64
)

func loginKind(client string, claims Claims) string {
	standard, _ := texts(claims["scope"])
	short, _ := texts(claims["scp"]) // Entra and Okta
	scopes := strings.Fields(strings.Join(append(standard, short...), " "))
	if len(scopes) == 0 {
		return client
	}
	slices.Sort(scopes)
	return fmt.Sprintf("%s with the scopes %.500q", client, strings.Join(scopes, " "))
}

func (h *groupsHistory) add(kind string, hasClaim bool, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.kinds == nil {
		h.kinds = map[string]lastLogins{}
	}
	h.expire(now)
	last, known := h.kinds[kind]
	if !known && len(h.kinds) >= maxLoginKinds {
		if hasClaim {
			return
		}
		kind = "a client with yet other scopes" // which no login confirms
	}
	if last.newest = now; hasClaim {
		last.withClaim = now
	}
	h.kinds[kind] = last
}

// unconfirmed returns the kinds whose last login lacked the claim, like all logins shortly before it.
func (h *groupsHistory) unconfirmed(now time.Time) (kinds []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.expire(now)
	for kind, last := range h.kinds {
		if last.newest.Sub(last.withClaim) > confirmationLife {
			kinds = append(kinds, kind)
		}
	}
	slices.Sort(kinds)
	return kinds
}

func (h *groupsHistory) expire(now time.Time) {
	maps.DeleteFunc(h.kinds, func(_ string, last lastLogins) bool { return now.Sub(last.newest) > groupsHistoryLife })
}
