package storage

import (
	"math"
	"runtime/debug"
	"time"

	"ottla/internal/config"
	"ottla/internal/iosched"
)

// cleanerSettings are the settings log.cleaner.* for a pass.
type cleanerSettings struct {
	// keyBytes is the memory for the map of keys of one pass.
	keyBytes int64
	// readBytes is the size of each I/O buffer of a pass.
	readBytes int
	// load is the load factor of the map.
	load    float64
	backoff time.Duration
	// rate is in bytes per second.
	rate int64
}

// Kafka's defaults, for options that are not set.
const (
	defaultDedupeBytes   = 128 << 20
	defaultCleanerBytes  = 512 << 10
	defaultCleanerLoad   = 0.9
	minCleanerBufferSize = 4 << 10
)

// minBackoff prevents a busy loop with log.cleaner.backoff.ms=0.
const minBackoff = 10 * time.Millisecond

func newCleanerSettings(o *config.Logs) cleanerSettings {
	threads := int64(max(1, o.CleanerThreads))
	s := cleanerSettings{keyBytes: defaultDedupeBytes / threads, readBytes: int(defaultCleanerBytes / threads / 2), load: defaultCleanerLoad, backoff: max(o.CleanerBackoff, minBackoff)}
	s.rate = math.MaxInt64
	if rate := o.CleanerIOMaxBytesPerSecond; rate > 0 && rate < math.MaxInt64 {
		s.rate = int64(rate)
	}
	if o.CleanerDedupeBufferSize > 0 {
		s.keyBytes = o.CleanerDedupeBufferSize / threads
	}
	if o.CleanerIOBufferSize > 0 {
		s.readBytes = int(int64(o.CleanerIOBufferSize) / threads / 2)
	}
	s.readBytes = max(s.readBytes, minCleanerBufferSize)
	if o.CleanerIOBufferLoadFactor > 0 {
		s.load = o.CleanerIOBufferLoadFactor
	}
	return s
}

func newCleaner(m *Manager) *Cleaner {
	c := &Cleaner{manager: m, settings: newCleanerSettings(&m.options.Logs), changed: make(chan struct{})}
	c.throttle = iosched.NewThrottle(func() time.Duration { return time.Duration(m.env.now().UnixNano()) }, func() int64 {
		now, _ := c.currentSettings()
		return now.rate
	})
	return c
}

// reconfigure applies new settings log.cleaner.*. A running pass keeps its buffers, so
// until its end more memory than configured may be used; Kafka aborts the pass and starts
// again. The rate changes within a tenth of a second.
func (c *Cleaner) reconfigure(o *config.Logs) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.settings = newCleanerSettings(o)
	close(c.changed)
	c.changed = make(chan struct{})
}

// currentSettings returns the current settings and a channel that is closed when they change.
func (c *Cleaner) currentSettings() (cleanerSettings, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.settings, c.changed
}

func (c *Cleaner) threadCount() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.threads)
}

// resize sets the number of threads. Surplus threads end after their current pass.
func (c *Cleaner) resize(threads int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.threads) > threads {
		last := len(c.threads) - 1
		close(c.threads[last])
		c.threads = c.threads[:last]
	}
	for len(c.threads) < threads {
		quit := make(chan struct{})
		c.threads = append(c.threads, quit)
		c.manager.tasks.Go(func() { c.run(quit) })
	}
}

// run is one cleaner thread. When there is nothing left to do, it returns the memory of
// its last pass to the system at once, so that an idle node uses little memory.
func (c *Cleaner) run(quit <-chan struct{}) {
	for {
		n, err := c.all(quit)
		if err != nil {
			c.manager.env.log.Warn("logs could not be compacted", "err", err)
		}
		if n > 0 {
			debug.FreeOSMemory()
		}
		if !c.rest(quit) {
			return
		}
	}
}

// rest waits for log.cleaner.backoff.ms, or until the settings change. It returns false
// if the thread must end.
func (c *Cleaner) rest(quit <-chan struct{}) bool {
	now, changed := c.currentSettings()
	t := time.NewTimer(now.backoff)
	defer t.Stop()
	select {
	case <-t.C:
	case <-changed:
	case <-quit:
	case <-c.manager.stop:
	}
	return !isDone(quit) && !isDone(c.manager.stop)
}

// isDone tells whether a channel is closed; a nil one never is.
func isDone(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// wait counts the bytes of all cleaner threads, and pauses while they exceed the rate. It returns false
// if the node stops.
func (c *Cleaner) wait(bytes int64) bool {
	for delay := c.throttle.Add(int(bytes)); delay > 0; delay = c.throttle.Delay() {
		if !c.manager.sleep(delay, nil) {
			return false
		}
	}
	return !isDone(c.manager.stop)
}
