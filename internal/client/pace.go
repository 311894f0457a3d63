package client

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/config"
	"ottla/internal/xsync"
)

// Pace keeps a quota from timing out a series of transactions. It waits for a throttle between two
// transactions, and keeps each transaction so small that the throttles within it are short.
// Give it to the clients with kgo.WithHooks.
type Pace struct {
	mu    sync.Mutex
	until time.Time
	// doublings rises with each well filled transaction, and falls with each throttled one.
	doublings int
}

const (
	firstPacedBytes = 16 << 10
	maxDoublings    = 7 // to 2 MiB
	maxPacedWait    = 5 * time.Minute
	quotaRemedy     = "raise producer_byte_rate or consumer_byte_rate, and run the command again"
)

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (p *Pace) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if end := time.Now().Add(d); end.After(p.until) {
		p.until = end
	}
}

func (p *Pace) throttledUntil() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.until
}

// Bytes is the size of the records with which the next transaction is full.
func (p *Pace) Bytes() int64 { return firstPacedBytes << p.doublings }

// Do runs the next transaction, whose records have a size, when no throttle is left.
func (p *Pace) Do(ctx context.Context, bytes int64, transact func() error) error {
	until := p.throttledUntil()
	if left := time.Until(until); left > maxPacedWait {
		return fmt.Errorf("a quota demands a pause of %s: %s", config.FormatDuration(left.Round(time.Second)), quotaRemedy)
	} else if left > 0 && !xsync.Sleep(ctx, left) {
		return ctx.Err()
	}
	err := transact()
	switch throttled := p.throttledUntil().After(until); {
	case throttled && err != nil:
		return fmt.Errorf("%w. A quota has slowed this transaction. If it has timed out, %s", err, quotaRemedy)
	case throttled:
		p.doublings = max(p.doublings-1, 0)
	case bytes > p.Bytes()/2:
		p.doublings = min(p.doublings+1, maxDoublings)
	}
	return err
}
