package storage

import (
	"fmt"
	"sync"
	"time"

	"ottla/internal/health"
)

// SlowDisk finds a disk that is slow by any standard. The controller only compares, so it misses
// that of a single node, of a broker that alone has the load, and those of all brokers at once.
type SlowDisk struct {
	mu sync.Mutex
	// since and last are the first and the latest of a series of slow flushes.
	since, last time.Duration
}

const (
	// verySlowFlush for each 4 MiB is 8 MiB/s, which is less than a busy volume takes.
	verySlowFlush = 500 * time.Millisecond
	// A series counts when it spans slowSeries, and ends after slowPause without a slow flush.
	slowSeries, slowPause = 5 * time.Second, 10 * time.Second
)

// Observe takes the time of a recent flush.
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

// Warnings names the disk while a series of slow flushes lasts.
func (d *SlowDisk) Warnings(node int32, now time.Duration) []health.Finding {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last-d.since < slowSeries || now-d.last > slowPause {
		return nil
	}
	return []health.Finding{{
		Code:    health.DiskSlow,
		Node:    &node,
		Message: fmt.Sprintf("the disk of broker %d is slow: its flushes take %v or more", node, verySlowFlush),
		Remedy:  "check the volume, its credits and the kernel's log, or use a faster disk",
	}}
}
