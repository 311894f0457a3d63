package iosched

import "time"

// window is the cost of the background I/O that may be in flight.
//
//  1. base is the flush latency that background work has no part in. It is learnt while none
//     runs, or while the window is at its minimum.
//  2. After each interval the mean flush latency is compared with a target a little above
//     base. Above it the window shrinks by a part. Below it a full window grows by a step.
//  3. Without flushes there is nothing to protect, and the window is at its maximum.
type window struct {
	bytes int64
	// base and latency are 0 before the first interval has ended. latency is the mean of the last one.
	base, latency time.Duration
	lastFlush     time.Time

	// Of the current interval. used: background work ran. full: some had to wait.
	began      time.Time
	sum        time.Duration
	flushes    int
	used, full bool
}

const (
	minWindow = MinStep + 2*OperationCost
	// maxWindow also limits the wait of the first flush after a pause.
	maxWindow  = 8 << 20
	windowStep = 64 << 10

	interval = 50 * time.Millisecond
	// tolerance is the delay that is always accepted. Less cannot be told from the noise of a busy CPU.
	tolerance = 3 * time.Millisecond
	// idleTime is the time after the last flush until step 3.
	idleTime = 10 * time.Second
)

func (w *window) active(now time.Time) bool {
	return !w.lastFlush.IsZero() && now.Sub(w.lastFlush).Abs() < idleTime
}

func (w *window) limit(now time.Time) int64 {
	if w.active(now) {
		return w.bytes
	}
	return maxWindow
}

func (w *window) observe(now time.Time, latency time.Duration) {
	w.lastFlush = now
	w.sum += max(latency, 0)
	w.flushes++
	if now.Sub(w.began).Abs() < interval { // the clock may jump back
		return
	}
	w.latency = w.sum / time.Duration(w.flushes)
	w.learnBase()
	w.resize()
	w.began, w.sum, w.flushes, w.used, w.full = now, 0, 0, false, false
}

// learnBase does step 1. It follows a rise slowly: one stall of the disk must not widen the window.
// Lasting background work hides a fall, so base sinks until it is learnt again.
func (w *window) learnBase() {
	switch {
	case w.base == 0:
		w.base = w.latency
	case w.latency < w.base:
		w.base -= (w.base - w.latency) / 2
	case !w.used || w.bytes == minWindow:
		w.base += min(w.latency-w.base, w.base+tolerance) / 8
	default:
		w.base -= w.base / 512
	}
}

// resize does step 2.
func (w *window) resize() {
	switch delay, allowed := w.latency-w.base, w.base/2+tolerance; {
	case delay > allowed:
		w.bytes = max(w.bytes*3/4, minWindow)
	case w.bytes == minWindow && delay > allowed/8: // base is still being learnt
	case w.full:
		w.bytes = min(w.bytes+windowStep, maxWindow)
	}
}
