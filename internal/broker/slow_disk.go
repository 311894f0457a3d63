package broker

import (
	"fmt"
	"sync"
	"time"

	"ottla/internal/health"
	"ottla/internal/metadata"
)

// slowDisk finds a disk that is slow by any standard. The controller only compares, so it misses
// that of a single node, of a broker that alone has the load, and those of all brokers at once.
type slowDisk struct {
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

func (d *slowDisk) observe(flush, now time.Duration) {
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

func (d *slowDisk) found(now time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last-d.since >= slowSeries && now-d.last <= slowPause
}

// slowDiskWarnings names the disk of this broker, unless another finding does.
func (n *Node) slowDiskWarnings() []health.Finding {
	if !n.slowDisk.found(n.clock.Elapsed()) || len(n.stalledDiskWarnings()) > 0 {
		return nil
	}
	if cause := n.controller.Image().Broker(n.static.NodeID).Sickness().Cause; cause == metadata.SlowDisk || cause == metadata.StalledDisk {
		return nil
	}
	return []health.Finding{{
		Message: fmt.Sprintf("the disk of broker %d is slow: its flushes take %v or more", n.static.NodeID, verySlowFlush),
		Remedy:  "check the volume, its credits and the kernel's log, or use a faster disk",
	}}
}
