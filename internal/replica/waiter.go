package replica

import (
	"sync"
	"sync/atomic"

	"ottla/internal/xsync"
)

// maxWatches limits the fetches that wait for one partition; a connection has
// one at a time.
const maxWatches = 1 << 16

// Waiter is a fetch that waits for more records. It watches its partitions. A
// change of a partition adds its index to Changed and puts a token into C. C
// has space for one token, so a slow fetch never blocks a writer, and a hundred
// changes wake the fetch once.
//
//	w := replica.NewWaiter()
//	defer w.Close()
//	for i, p := range partitions { w.Watch(p, i, isolation, seen[i]) }
//	for { select { case <-w.C: … w.Changed() … case <-timer.C: … } }
//
// A watch stays until Close: after a wake-up with too few records the fetch
// simply waits again. Only one goroutine may call the methods.
type Waiter struct {
	// C gets a token when Changed is not empty.
	C chan struct{}

	// While Lazy is set, a new high watermark appears in Changed, but C gets no token. A follower's
	// session sets it, because it can send the high watermark with the next records. A coordinator sets
	// it during its own append, after which it reads the high watermark anyway.
	Lazy atomic.Bool

	watches []*watch

	mu      sync.Mutex
	changed []*watch
}

// watch is one partition of a waiter.
type watch struct {
	waiter    *Waiter
	partition *Partition
	index     int
	isolation Isolation
	slot      int // index in Waiter.watches
	at        int // index in Partition.watches, -1 for none
	// reported is true while index is in waiter.changed. It is guarded by
	// waiter.mu.
	reported bool
}

// NewWaiter returns a waiter that watches nothing.
func NewWaiter() *Waiter { return &Waiter{C: make(chan struct{}, 1)} }

// Watch reports index whenever p has more records for a reader of that
// isolation, changes its leader or its log start, or is closed. seen is the
// Progress of the previous read. A change since that read is reported at once,
// so that nothing is lost between reading and watching.
func (w *Waiter) Watch(p *Partition, index int, isolation Isolation, seen Progress) {
	w.add(p, index, isolation, seen)
}

// Subscribe is Watch for a waiter that lives long. It returns the function that
// ends this watch; call it at most once, and not after Close. Changed may report
// the index one more time.
func (w *Waiter) Subscribe(p *Partition, index int, isolation Isolation) (cancel func()) {
	one := w.add(p, index, isolation, p.progress(p.LeaderEpoch()))
	return func() {
		p.unwatch(one)
		last := len(w.watches) - 1
		w.watches[one.slot] = w.watches[last]
		w.watches[one.slot].slot = one.slot
		w.watches[last] = nil
		w.watches = w.watches[:last]
	}
}

func (w *Waiter) add(p *Partition, index int, isolation Isolation, seen Progress) *watch {
	one := &watch{waiter: w, partition: p, index: index, isolation: isolation, slot: len(w.watches), at: -1}
	w.watches = append(w.watches, one)
	if p.watch(one) || p.changedSince(isolation, seen) {
		one.report(true)
	}
	return one
}

// Changed returns the indexes that were reported since the last call, each
// once, and clears them.
func (w *Waiter) Changed() []int { return w.AppendChanged(nil) }

// AppendChanged is Changed with the caller's memory.
func (w *Waiter) AppendChanged(indexes []int) []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range w.changed {
		one.reported = false
		indexes = append(indexes, one.index)
	}
	w.changed = w.changed[:0]
	return indexes
}

// Close stops watching.
func (w *Waiter) Close() {
	for _, one := range w.watches {
		one.partition.unwatch(one)
	}
	w.watches = nil
}

func (one *watch) report(wake bool) {
	w := one.waiter
	w.mu.Lock()
	defer w.mu.Unlock()
	if !one.reported {
		one.reported = true
		w.changed = append(w.changed, one)
	}
	if wake {
		xsync.Signal(w.C)
	}
}

// watch registers a watch. It returns true if the fetch should not wait: the
// partition is closed, or too many fetches wait already.
func (p *Partition) watch(one *watch) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil || len(p.watches) >= maxWatches {
		return true
	}
	one.at = len(p.watches)
	p.watches = append(p.watches, one)
	return false
}

func (p *Partition) unwatch(one *watch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if one.at < 0 {
		return
	}
	last := len(p.watches) - 1
	p.watches[one.at] = p.watches[last]
	p.watches[one.at].at = one.at
	p.watches[last] = nil
	p.watches = p.watches[:last]
	one.at = -1
}

// wake reports a change to the watches that it affects: only those with LogEnd
// for an append that is not visible to consumers yet, otherwise all.
func (p *Partition) wake(reach Isolation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wakeLocked(reach)
}

func (p *Partition) wakeLocked(reach Isolation) {
	for _, one := range p.watches {
		if reach != LogEnd || one.isolation == LogEnd || p.closed != nil {
			one.report(true)
		}
	}
}

// reportCommit reports a new high watermark. Called with mu held.
func (p *Partition) reportCommit() {
	for _, one := range p.watches {
		one.report(!one.waiter.Lazy.Load())
	}
}

// changedSince compares the partition with the Progress that a reader saw.
func (p *Partition) changedSince(i Isolation, seen Progress) bool {
	now := p.progress(p.LeaderEpoch())
	return now.Limit(i) != seen.Limit(i) || now.LogStart != seen.LogStart || now.LeaderEpoch != seen.LeaderEpoch || now.downloads != seen.downloads
}
