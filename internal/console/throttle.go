package console

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
)

// beginWrite comes before each action that writes records. It refuses a user whom a broker has
// throttled, and lets the clients of this visit report their throttles.
// Reads need no such step: above its quota a new connection gets no records.
func (v *visit) beginWrite() error {
	if seconds := v.writers.Await(v.ctx, v.user.Principal); seconds > 0 {
		return fmt.Errorf("nothing was written, because you have exceeded a quota. Try again in %s", client.CountOf(seconds, "second"))
	}
	v.cluster.Options = append(slices.Clone(v.cluster.Options), kgo.WithHooks(v))
	return nil
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (v *visit) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	v.writers.Note(v.user.Principal, d)
}
