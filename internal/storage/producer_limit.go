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
// Above the limit the logs with the most ids remove those that wrote least recently, by
// offset, because timestamps are set by the producer. Ids with an open transaction are
// kept. So a client that invents ids in one partition does not affect the producers of
// others. A sixteenth is removed at once, so that the cost per new id is small. This also
// limits the size of producer snapshots.
type producerLimit struct {
	max   int64
	known atomic.Int64
	// above is the number of ids above which a log removes some.
	above    atomic.Int64
	trimming sync.Mutex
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
	if n := len(l.producers.ByID); n != l.counted {
		l.env.limit.known.Add(int64(n - l.counted))
		l.counted = n
	}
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
	for excess := int(max(step, limit.known.Load()-limit.max)); excess > 0; {
		removed := m.trimLargest(excess)
		if removed == 0 {
			break
		}
		excess -= removed
	}
	// Ids with open transactions remain. Do not retry with each append.
	limit.above.Store(max(limit.max, limit.known.Load()+step-1))
	if limit.known.Load() <= limit.max {
		limit.above.Store(limit.max)
	}
}

// trimLargest removes up to n ids from the logs that have more than half as many as the largest.
func (m *Manager) trimLargest(n int) (removed int) {
	logs, counts := m.list(nil), map[*Log]int{}
	for _, l := range logs {
		l.mu.Lock()
		counts[l] = l.counted
		l.mu.Unlock()
	}
	slices.SortStableFunc(logs, func(a, b *Log) int { return cmp.Compare(counts[b], counts[a]) })
	for _, l := range logs {
		if removed == n || 2*counts[l] <= counts[logs[0]] {
			break
		}
		forgotten, transactional := l.forgetOldest(n - removed)
		if forgotten > 0 && !transactional {
			m.env.log.Warn("too many producer ids, forgetting the oldest ones of a partition", "partition", l.name(), "forgotten", forgotten, "ottla.producer.ids.max", m.env.limit.max)
		}
		removed += forgotten
	}
	return removed
}

// forgetOldest removes up to n producers, and at most the older half of one kind: those whose
// transaction has ended, or those without transactions, whichever are more. The first kind has no
// batch left to retry, and Flink leaves one for each checkpoint. It must not displace the second.
func (l *Log) forgetOldest(n int) (forgotten int, transactional bool) {
	l.write.Lock()
	defer l.write.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	var ended, list []*logfile.Producer
	for _, p := range l.producers.ByID {
		switch {
		case p.TxnFirst != logfile.NoOffset:
		case p.CoordinatorEpoch >= 0:
			ended = append(ended, p)
		default:
			list = append(list, p)
		}
	}
	if transactional = len(ended) >= len(list); transactional {
		list = ended
	}
	slices.SortFunc(list, func(a, b *logfile.Producer) int { return cmp.Or(cmp.Compare(a.Seen, b.Seen), cmp.Compare(a.ID, b.ID)) })
	list = list[:min(n, (len(list)+1)/2)]
	for _, p := range list {
		delete(l.producers.ByID, p.ID)
	}
	l.touched = l.touched || len(list) > 0
	l.countProducers()
	return len(list), transactional
}
