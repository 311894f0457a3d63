package console

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/console"
	"ottla/internal/metrics"
)

const (
	sampleInterval = 10 * time.Second
	maxSamples     = int(time.Hour / sampleInterval)
)

// history samples the load of a node. It is the only work of the console while
// nobody looks: a few counters every ten seconds.
type history struct {
	metrics *metrics.Metrics
	now     func() time.Time

	// The counters at the last sample.
	bytesIn, bytesOut, recordsIn int64
	produce, flush               metrics.Snapshot

	mu   sync.Mutex
	last []console.Sample
}

// start samples until stop is called.
func (h *history) start() (stop func()) {
	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for ticks := time.Tick(sampleInterval); ; {
			h.sample()
			select {
			case <-ticks:
			case <-stopped:
				return
			}
		}
	})
	return func() {
		close(stopped)
		running.Wait()
	}
}

func (h *history) sample() {
	rate := func(counter *metrics.Counter, last *int64) float64 {
		before := *last
		*last = counter.Load()
		return float64(*last-before) / sampleInterval.Seconds()
	}
	produce, flush := since(&h.metrics.API(kmsg.Produce.Int16()).Total, &h.produce), since(&h.metrics.Flush, &h.flush)
	topics := &h.metrics.Topics
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last = append(h.last[max(0, len(h.last)+1-maxSamples):], console.Sample{
		At: h.now(), ProduceP50: produce.Quantile(0.5), ProduceP99: produce.Quantile(0.99), FlushP50: flush.Quantile(0.5), FlushP99: flush.Quantile(0.99),
		BytesIn: rate(&topics.BytesIn, &h.bytesIn), BytesOut: rate(&topics.BytesOut, &h.bytesOut), RecordsIn: rate(&topics.MessagesIn, &h.recordsIn),
	})
}

// since returns what a histogram has got after last, and replaces last.
func since(h *metrics.Histogram, last *metrics.Snapshot) metrics.Snapshot {
	before := *last
	*last = h.Snapshot()
	recent := metrics.Snapshot{Count: last.Count - before.Count, Buckets: map[int]int64{}}
	for bucket, n := range last.Buckets {
		recent.Buckets[bucket] = n - before.Buckets[bucket]
	}
	return recent
}

func (h *history) samples() []console.Sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.last)
}

// logTailBytes is how much of the log the console shows.
const logTailBytes = 32 << 10

// logTail keeps the last lines that are written to it.
type logTail struct {
	mu   sync.Mutex
	text []byte
}

func (t *logTail) Write(line []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.text = append(t.text, line...); len(t.text) > logTailBytes; {
		_, t.text, _ = bytes.Cut(t.text, []byte("\n"))
	}
	return len(line), nil
}

func (t *logTail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.text)
}
