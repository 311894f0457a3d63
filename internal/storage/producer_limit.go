package storage

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"ottla/internal/storage/logfile"
)

// producerLimit limits the producer ids in the logs of a Manager
// (ottla.producer.ids.max). Any client can write with an invented id, and
// producer.id.expiration.ms is a day.
//
// Above the limit the ids of finished transactions go first, in all logs. They have no batch left to
// retry, and Flink leaves one for each checkpoint. So an unfinished id is removed only if such ids fill
// the limit by themselves.
//
// The logs with the most ids remove those that wrote least recently, by
// offset, because timestamps are set by the producer. Ids with an open transaction are
// kept. So a client that invents ids in one partition does not affect the producers of
// others. A sixteenth is removed at once, so that the cost per new id is small. This also
// limits the size of producer snapshots.
type producerLimit struct {
	max   int64
	known atomic.Int64
	// unfinished counts the known ids whose producer may still retry a batch.
	unfinished atomic.Int64
	// above is the number of ids above which the next append removes some. It exceeds max while open
	// transactions keep too many ids.
	above    atomic.Int64
	trimming sync.Mutex
}

// producerCount is the number of a log's producer ids, by logfile.Producer.Finished.
type producerCount struct{ finished, unfinished int }

func (c producerCount) of(finished bool) int {
	if finished {
		return c.finished
	}
	return c.unfinished
}

func (p *producerLimit) set(maxIDs int64) {
	if maxIDs <= 0 {
		maxIDs = math.MaxInt64 / 2
	}
	p.max = maxIDs
	p.above.Store(maxIDs)
}

func (p *producerLimit) exceeded() bool { return p.known.Load() > p.above.Load() }

// countProducers updates the count and transactionalLogs after a change of the producers'
// state. The caller holds mu or owns the log.
func (l *Log) countProducers() {
	if len(l.producers.Open) > 0 {
		l.join(transactionalLogs)
	}
	finished := l.producers.Finished()
	l.setCounted(producerCount{finished, len(l.producers.ByID) - finished})
}

func (l *Log) setCounted(c producerCount) {
	if c == l.counted {
		return
	}
	more := c.unfinished - l.counted.unfinished
	l.env.limit.unfinished.Add(int64(more))
	l.env.limit.known.Add(int64(more + c.finished - l.counted.finished))
	l.counted = c
}

// trimProducers removes producer ids from the logs with the most if there are too many. The
// caller holds no lock of a log.
func (m *Manager) trimProducers() {
	limit := &m.env.limit
	if !limit.trimming.TryLock() {
		return // another append does it
	}
	defer limit.trimming.Unlock()
	if !limit.exceeded() {
		return
	}
	step := max(1, limit.max/16)
	excess := int(max(step, limit.known.Load()-limit.max))
	for _, finished := range []bool{true, false} {
		for removed := -1; removed != 0 && excess > 0; excess -= removed {
			removed = m.trimLargest(excess, finished)
		}
	}
	// Ids with open transactions remain. Do not retry with each append.
	limit.above.Store(max(limit.max, limit.known.Load()+step-1))
	if limit.known.Load() <= limit.max {
		limit.above.Store(limit.max)
	}
}

// trimLargest removes up to n ids of one kind from the logs that have more than half as many as the largest.
func (m *Manager) trimLargest(n int, finished bool) (removed int) {
	logs, counts := m.list(nil), map[*Log]int{}
	for _, l := range logs {
		l.mu.Lock()
		counts[l] = l.counted.of(finished)
		l.mu.Unlock()
	}
	slices.SortStableFunc(logs, func(a, b *Log) int { return cmp.Compare(counts[b], counts[a]) })
	for _, l := range logs {
		if removed == n || 2*counts[l] <= counts[logs[0]] {
			break
		}
		forgotten := l.forgetOldest(n-removed, finished)
		if forgotten > 0 && !finished {
			m.env.log.Warn("too many producer ids, forgetting the oldest ones of a partition", "partition", l.name(), "forgotten", forgotten, "ottla.producer.ids.max", m.env.limit.max)
		}
		removed += forgotten
	}
	return removed
}

// forgetOldest removes up to n producers of one kind, and at most the older half of them.
func (l *Log) forgetOldest(n int, finished bool) (forgotten int) {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []*logfile.Producer
	for _, p := range l.producers.ByID {
		if p.TxnFirst == logfile.NoOffset && p.Finished() == finished {
			list = append(list, p)
		}
	}
	slices.SortFunc(list, func(a, b *logfile.Producer) int { return cmp.Or(cmp.Compare(a.Seen, b.Seen), cmp.Compare(a.ID, b.ID)) })
	list = list[:min(n, (len(list)+1)/2)]
	for _, p := range list {
		l.producers.Forget(p)
	}
	l.touched = l.touched || len(list) > 0
	l.countProducers()
	return len(list)
}
