package rest

import (
	"context"
	"maps"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/xsync"
)

// throttles remembers until when brokers have throttled a principal. A broker delays only
// a connection, and the next request might get another one.
type throttles struct {
	mu    sync.Mutex
	until map[string]time.Time
}

const (
	maxQuotaWait = time.Second // a request that would wait longer is refused
	maxThrottle  = time.Minute // so that a raised quota soon counts
)

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (k *kafkaClient) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	k.throttle.Store(max(k.throttle.Load(), int64(d)))
}

// note takes over what brokers have told a client.
func (t *throttles) note(k *kafkaClient) {
	d := time.Duration(k.throttle.Swap(0))
	if d == 0 {
		return
	}
	k.spent = k.spent || d > maxThrottle
	if end := time.Now().Add(d); end.After(k.mutedUntil) {
		k.mutedUntil = end
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.until, func(_ string, end time.Time) bool { return time.Until(end) < 0 })
	if end := time.Now().Add(min(d, maxThrottle)); end.After(t.until[k.caller.Principal]) {
		t.until[k.caller.Principal] = end
	}
}

// unmute replaces a client that is throttled. Acknowledgements share the connection of
// fetches, and locks would expire while they wait there.
func (c *call) unmute(ctx context.Context) error {
	if time.Until(c.kafka.mutedUntil) <= maxQuotaWait {
		return nil
	}
	fresh, err := c.clients.open(ctx, c.login.Caller)
	if err == nil {
		c.kafka.close()
		c.kafka = fresh
	}
	return err
}

// await waits for the end of the caller's throttle, or refuses.
func (t *throttles) await(c *call) error {
	t.mu.Lock()
	left := time.Until(t.until[c.login.Principal])
	t.mu.Unlock()
	if left > maxQuotaWait {
		seconds := strconv.Itoa(int(math.Ceil(left.Seconds())))
		c.w.Header().Set("Retry-After", seconds)
		return tooMany.errorf("%s has exceeded a quota: try again in %s seconds", c.login.Principal, seconds)
	}
	if left > 0 {
		xsync.Sleep(c.ctx, left)
	}
	return nil
}
