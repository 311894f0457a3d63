package share

import (
	"context"
	"maps"
	"slices"

	"ottla/internal/metrics"
	"ottla/internal/share/inflight"
	"ottla/internal/share/state"
)

// Counters count records since the node started.
type Counters struct {
	Acquired, Expired, DeadLetters metrics.Counter
	// Outdated counts the records that were older than their group's time to live.
	Outdated metrics.Counter
	// Acknowledged is indexed by the type of the acknowledgement.
	Acknowledged [inflight.GiveBack + 1]metrics.Counter
}

// count counts the acknowledged offsets from start on.
func (c *Counters) count(acks []inflight.Ack, start int64) {
	for _, a := range acks {
		switch n := a.Last - max(a.First, start) + 1; {
		case n <= 0:
		case len(a.Types) == 1:
			c.Acknowledged[a.Types[0]].Add(n)
		default:
			for _, t := range a.Types[int64(len(a.Types))-n:] {
				c.Acknowledged[t].Add(1)
			}
		}
	}
}

// Metrics are the metrics of a node's share groups.
type Metrics struct {
	*Counters
	Sessions int
	// Bytes is the memory of sessions and share partitions.
	Bytes int64
	// Led are the open share partitions. Stored are those of the node's share
	// coordinator, also of groups without members. Both ascend by key.
	Led    []LedMetrics
	Stored []StoredMetrics
}

// LedMetrics count the records of a share partition by their state.
type LedMetrics struct {
	state.Key
	Acquired, Archiving int64
	// Waiting are in their backoff. BacksOff says that the group has one.
	Waiting  int64
	BacksOff bool
}

// StoredMetrics tell how far a group is in a partition. Lag may be state.Unset.
type StoredMetrics struct {
	state.Key
	StartOffset, Lag int64
}

// Metrics returns the metrics, with at most n elements in Stored. What does not
// answer before ctx ends is left out.
func (m *Manager) Metrics(ctx context.Context, n int) Metrics {
	m.mu.Lock()
	f := Metrics{Counters: &m.counters, Sessions: len(m.sessions), Bytes: m.bytes.Load()}
	open := slices.Collect(maps.Values(m.partitions))
	m.mu.Unlock()
	slices.SortFunc(open, func(x, y *partition) int { return compareKeys(x.key, y.key) })
	for _, p := range open {
		p.mu.Lock()
		if w := p.window; w != nil {
			f.Led = append(f.Led, LedMetrics{p.key, w.Count(inflight.Acquired), w.Count(inflight.Archiving), w.Waiting(), w.Rules.Backoff > 0})
		}
		p.mu.Unlock()
	}
	summaries := m.Coordinator.summaries(ctx, n)
	slices.SortFunc(summaries, func(x, y state.Op) int { return compareKeys(x.Key, y.Key) })
	for i, lag := range m.Persister.Lags(ctx, summaries) {
		f.Stored = append(f.Stored, StoredMetrics{summaries[i].Key, summaries[i].StartOffset, lag})
	}
	return f
}
