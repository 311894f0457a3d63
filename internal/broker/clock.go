package broker

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// clock measures the time that the process has run. It excludes pauses of the whole
// process: SIGSTOP, a frozen virtual machine or CPU starvation. Session timeouts use
// it. A member whose heartbeats sat in a socket during a pause therefore keeps its
// remaining session time.
//
// A pause shows as a gap since the last sample by run. The first reader after a pause
// corrects the clock, so no deadline expires before the correction.
type clock struct {
	elapsed func() time.Duration // Env.Elapsed
	log     *slog.Logger
	// paused is the sum of all pauses. looked is Env.Elapsed at the last sample, resumed
	// at the end of the last pause. They are written with mu held.
	mu                      sync.Mutex
	paused, looked, resumed atomic.Int64
	pauses                  atomic.Int32 // their number
	stop                    func()
}

// The clock is sampled every lookInterval. The part of a gap that exceeds pauseLeast
// counts as a pause.
const (
	lookInterval = 500 * time.Millisecond
	pauseLeast   = time.Second
)

func newClock(elapsed func() time.Duration, log *slog.Logger) *clock {
	c := &clock{elapsed: elapsed, log: log}
	c.looked.Store(int64(elapsed()))
	return c
}

// Elapsed returns the running time of the process since some point before the node
// started. It is monotonic and equals Env.Elapsed minus the pauses.
func (c *clock) Elapsed() time.Duration {
	for {
		paused := c.paused.Load()
		now := c.elapsed()
		if now-time.Duration(c.looked.Load()) > pauseLeast {
			c.look()
			continue
		}
		// paused is stale if a pause occurred between the first two lines and another reader
		// detected it.
		if c.paused.Load() == paused {
			return now - time.Duration(paused)
		}
	}
}

// pausedWithin tells whether a pause ended less than d ago.
func (c *clock) pausedWithin(d time.Duration) bool {
	c.Elapsed() // notices a pause that has just ended
	return c.paused.Load() > 0 && c.elapsed()-time.Duration(c.resumed.Load()) < d
}

// look takes a sample and records any pause since the previous one.
func (c *clock) look() {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.elapsed()
	pause := now - time.Duration(c.looked.Load()) - pauseLeast
	if pause > 0 {
		c.resumed.Store(int64(now))
		c.paused.Add(int64(pause))
		c.pauses.Add(1)
	}
	c.looked.Store(int64(now))
	if pause >= pauseLeast {
		c.log.Warn("the process was paused, so the sessions are extended", "for", pause.Round(time.Millisecond))
	}
}

// start starts the sampling. stop ends it and waits for the goroutine to exit.
func (c *clock) start() {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { c.run(ctx) })
	c.stop = func() {
		cancel()
		running.Wait()
	}
}

func (c *clock) run(ctx context.Context) {
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			c.look()
		}
	}
}
