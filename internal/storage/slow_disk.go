package storage

import (
	"fmt"
	"sync"
	"time"

	"ottla/internal/health"
)

// SlowDisk detects a disk that is slow in absolute terms. The controller only compares brokers. So it
// misses the slow disk of a single node, or of the only broker with load, and it misses disks that are
// all slow at once. It also misses a disk that pauses often, which delays nobody while the other disks work.
type SlowDisk struct {
	mu sync.Mutex
	// since is the time of the first flush in a series of slow flushes.
	since time.Duration
	// last is the time of the latest flush in that series.
	last time.Duration
	// pauses has the times of the latest pauses, the oldest first.
	pauses []time.Duration
}

const (
	// verySlowFlush is the latency for 4 MiB from which a flush is slow. That is 8 MiB/s, and even a
	// busy volume writes more.
	verySlowFlush = 500 * time.Millisecond
	// slowSeries is how long a series of slow flushes must last before it is reported.
	slowSeries = 5 * time.Second
	// slowPause is the time without a slow flush that ends a series.
	slowPause = 10 * time.Second
	// A disk pauses often if it has manyPauses within pausesWindow. Each pauseSpacing counts once, so a single bad
	// minute is not enough.
	manyPauses, pausesWindow, pauseSpacing = 20, 10 * time.Minute, 5 * time.Second
)

// Observe records the latency of a recent flush. now is a monotonic time.
func (d *SlowDisk) Observe(flush, now time.Duration) {
	if flush < verySlowFlush {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last == 0 || now-d.last > slowPause {
		d.since = now
	}
	d.last = now
}

// ObservePause records a FlushLatency.Pause.
func (d *SlowDisk) ObservePause(pause, now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := len(d.pauses); pause > 0 && (n == 0 || now-d.pauses[n-1] >= pauseSpacing) {
		d.pauses = append(d.pauses[max(0, n+1-manyPauses):], now)
	}
}

// Warnings names the disk while a series of slow flushes lasts, and while it pauses often.
func (d *SlowDisk) Warnings(node int32, now time.Duration) []health.Finding {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := health.Finding{Code: health.DiskSlow, Node: &node, Remedy: "check the volume, its credits and the kernel's log, or use a faster disk"}
	switch {
	case d.last-d.since >= slowSeries && now-d.last <= slowPause:
		f.Message = fmt.Sprintf("the disk of broker %d is slow: its flushes take %v or more", node, verySlowFlush)
	case len(d.pauses) == manyPauses && now-d.pauses[0] <= pausesWindow:
		f.Code, f.Message = health.DiskPauses, fmt.Sprintf("the disk of broker %d often pauses for %v or more", node, shortestPause)
		f.Detail = "producers wait for these pauses if a partition has no replica to spare, or another disk pauses too"
	default:
		return nil
	}
	return []health.Finding{f}
}
