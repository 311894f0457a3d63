package rest

import (
	"context"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// throttles are those of one kind of request.
type throttles struct{ client.Throttles }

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
	k.spent = k.spent || d > client.MaxThrottle
	if end := time.Now().Add(d); end.After(k.mutedUntil) {
		k.mutedUntil = end
	}
	t.Note(k.caller.Principal, d)
}

// unmute replaces a client that is throttled. Acknowledgements share the connection of
// fetches, and locks would expire while they wait there.
func (c *call) unmute(ctx context.Context) error {
	if time.Until(c.kafka.mutedUntil) <= client.MaxQuotaWait {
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
	if seconds := t.Await(c.ctx, c.login.Principal); seconds > 0 {
		c.w.Header().Set("Retry-After", strconv.Itoa(seconds))
		return tooMany.errorf("%s has exceeded a quota: try again in %d seconds", c.login.Principal, seconds)
	}
	return nil
}
