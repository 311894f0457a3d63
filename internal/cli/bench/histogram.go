package bench

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Latency is the summary of a histogram of times.
type Latency struct {
	Count                             int64
	Mean, P50, P90, P99, P999, Lowest time.Duration
	Highest                           time.Duration
}

// histogram counts times from a microsecond to slowest, with three significant digits. It has
// shards, so that connections do not contend for one lock. The zero value is empty.
type histogram [8]struct {
	mu     sync.Mutex
	counts *hdrhistogram.Histogram // nil until the first time
}

const slowest = 10 * time.Minute

func newCounts() *hdrhistogram.Histogram { return hdrhistogram.New(1, slowest.Microseconds(), 3) }

// add counts a time of connection number from.
func (h *histogram) add(from int, took time.Duration) {
	s := &h[from%len(h)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.counts == nil {
		s.counts = newCounts()
	}
	_ = s.counts.RecordValue(min(max(took, time.Microsecond), slowest).Microseconds()) // never out of range
}

// summary may be called after the last add.
func (h *histogram) summary() Latency {
	all := newCounts()
	for i := range h {
		if counts := h[i].counts; counts != nil {
			all.Merge(counts)
		}
	}
	at := func(percent float64) time.Duration {
		return time.Duration(all.ValueAtQuantile(percent)) * time.Microsecond
	}
	return Latency{
		Count: all.TotalCount(), Mean: time.Duration(all.Mean() * float64(time.Microsecond)),
		P50: at(50), P90: at(90), P99: at(99), P999: at(99.9),
		Lowest: time.Duration(all.Min()) * time.Microsecond, Highest: time.Duration(all.Max()) * time.Microsecond,
	}
}
