package xsync

import (
	"context"
	"iter"
	"time"
)

// Backoff is the series of pauses between the attempts of something that keeps failing.
// It begins with First, and doubles up to Max.
type Backoff struct{ First, Max time.Duration }

// After returns the pause that follows another. After(0) is the first.
func (b Backoff) After(pause time.Duration) time.Duration { return min(max(b.First, 2*pause), b.Max) }

// Pause returns the pause with a number, counted from 0.
func (b Backoff) Pause(n int) time.Duration {
	if b.First > b.Max>>n { // also keeps the shift from overflowing
		return b.Max
	}
	return b.First << n
}

// Attempts yields 0 at once, and the next number after each pause, until ctx ends.
func (b Backoff) Attempts(ctx context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		for n := 0; yield(n) && Sleep(ctx, b.Pause(n)); n++ {
		}
	}
}
