package iosched

import (
	"sync"
	"time"
)

// Throttle limits copied bytes to a rate (KIP-73). Its user copies while Delay is
// 0, and then reports the bytes. So the rate holds on average, and one response may
// exceed it. All methods may be called by several goroutines.
type Throttle struct {
	elapsed func() time.Duration
	rate    func() int64

	mu   sync.Mutex
	debt float64 // bytes; negative: credit
	at   time.Duration
}

// throttleStep is the longest Delay, so that a new rate applies soon. It also
// limits the credit of an idle Throttle.
const throttleStep = 100 * time.Millisecond

// NewThrottle returns a throttle on a clock. If that goes back, no time has passed. rate returns the current
// bytes per second.
func NewThrottle(elapsed func() time.Duration, rate func() int64) *Throttle {
	return &Throttle{elapsed: elapsed, rate: rate}
}

// Delay returns how long to wait before asking again, 0 to copy now.
func (t *Throttle) Delay() time.Duration { return t.Add(0) }

// Add counts copied bytes and returns Delay.
func (t *Throttle) Add(bytes int) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, rate := t.elapsed(), float64(max(1, t.rate()))
	t.debt = max(t.debt-rate*max(0, now-t.at).Seconds(), -rate*throttleStep.Seconds()) + float64(bytes)
	t.at = now
	if t.debt <= 0 {
		return 0
	}
	return max(time.Millisecond, time.Duration(min(t.debt/rate*float64(time.Second), float64(throttleStep))))
}
