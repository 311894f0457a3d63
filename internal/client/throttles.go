package client

import (
	"context"
	"maps"
	"math"
	"sync"
	"time"

	"ottla/internal/xsync"
)

// Throttles remembers until when brokers have throttled each principal. It is for a server that
// connects as its users: a broker delays only a connection, and the next request may get another one.
type Throttles struct {
	mu    sync.Mutex
	until map[string]time.Time
}

// The limits of Throttles.
const (
	MaxQuotaWait = time.Second // a request that would wait longer is refused
	MaxThrottle  = time.Minute // so that a raised quota soon counts
)

// Note takes the throttle time of a response.
func (t *Throttles) Note(principal string, d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.until == nil {
		t.until = map[string]time.Time{}
	}
	maps.DeleteFunc(t.until, func(_ string, end time.Time) bool { return time.Until(end) < 0 })
	if end := time.Now().Add(min(d, MaxThrottle)); end.After(t.until[principal]) {
		t.until[principal] = end
	}
}

// Await waits for the end of a short throttle, and returns 0. For a longer one it returns the seconds that are left.
func (t *Throttles) Await(ctx context.Context, principal string) (seconds int) {
	t.mu.Lock()
	left := time.Until(t.until[principal])
	t.mu.Unlock()
	if left > MaxQuotaWait {
		return int(math.Ceil(left.Seconds()))
	}
	if left > 0 {
		xsync.Sleep(ctx, left)
	}
	return 0
}
