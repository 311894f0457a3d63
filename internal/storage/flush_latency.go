package storage

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// FlushLatency describes the flushes of some time. It is zero if there were none.
type FlushLatency struct {
	// Typical is what a moment of waiting belongs to on average, so one slow flush among many
	// quick ones counts by its time. A large flush counts as several of flushUnit bytes.
	Typical time.Duration
	Longest time.Duration
}

// flushUnit keeps a busy disk from looking slow: 100 ms for each are 40 MiB/s.
const flushUnit = 4 << 20

// flushTimer measures the flushes of a dir, those in progress too.
type flushTimer struct {
	appended atomic.Int64 // bytes since the last flush began

	mu      sync.Mutex
	running []timedFlush
	// Of the flushes that have ended since take, in seconds.
	sum, weighted float64
	longest       time.Duration
	// untold and appended together are the bytes since takeAppended.
	untold int64
}

type timedFlush struct {
	began time.Time
	bytes int64
}

func (f timedFlush) latency(now time.Time) FlushLatency {
	took := max(now.Sub(f.began), 0)
	return FlushLatency{Typical: took / time.Duration(1+f.bytes/flushUnit), Longest: took}
}

func (t *flushTimer) begin(now time.Time) timedFlush {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := timedFlush{now, t.appended.Swap(0)}
	t.running, t.untold = append(t.running, f), t.untold+f.bytes
	return f
}

func (t *flushTimer) end(f timedFlush, now time.Time) {
	l := f.latency(now)
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(t.running, f)
	t.running = slices.Delete(t.running, i, i+1)
	t.sum += l.Longest.Seconds()
	t.weighted += l.Longest.Seconds() * l.Typical.Seconds()
	t.longest = max(t.longest, l.Longest, time.Nanosecond)
}

func (t *flushTimer) take(now time.Time) (l FlushLatency) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l.Longest = t.longest; t.sum > 0 {
		l.Typical = time.Duration(t.weighted / t.sum * float64(time.Second))
	}
	t.sum, t.weighted, t.longest = 0, 0, 0
	for _, f := range t.running {
		l = l.max(f.latency(now))
	}
	return l
}

func (t *flushTimer) takeAppended() (bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	appended := t.appended.Load()
	bytes, t.untold = t.untold+appended, -appended
	return bytes
}

func (l FlushLatency) max(m FlushLatency) FlushLatency {
	return FlushLatency{max(l.Typical, m.Typical), max(l.Longest, m.Longest)}
}

// timeFlush measures a flush that no round of the flusher has.
func (d *dir) timeFlush(flush func()) {
	timed := d.flushes.begin(d.env.now())
	flush()
	d.flushes.end(timed, d.env.now())
}

// TakeFlushLatency returns the latency of the slowest online dir since the last call. It does no I/O.
func (m *Manager) TakeFlushLatency() (l FlushLatency) {
	for _, d := range m.dirs {
		if d.failed() == nil {
			l = l.max(d.flushes.take(d.env.now()))
		}
	}
	return l
}

// TakeAppended returns the bytes that all logs have got since the last call. It does no I/O.
func (m *Manager) TakeAppended() (bytes int64) {
	for _, d := range m.dirs {
		bytes += d.flushes.takeAppended()
	}
	return bytes
}
