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
	// Led are the open share partitions, ascending by key.
	Led []LedMetrics
	// Stored and Empty are the states of the node's share coordinator, each ascending by key.
	// Empty has those of groups without members, but only if the node has many states.
	Stored, Empty []StoredMetrics
	// Omitted counts the states that are in neither.
	Omitted int
}

// LedMetrics count the records of a share partition by their state.
type LedMetrics struct {
	state.Key
	Acquired, Archiving int64
	// Waiting are in their backoff. BacksOff says that the group has one.
	Waiting  int64
	BacksOff bool
	// HeldBack wait for an earlier record of their key. Ordered says that the group keeps keys in order.
	HeldBack int64
	Ordered  bool
}

// StoredMetrics tell how far a group is in a partition. Lag may be state.Unset.
type StoredMetrics struct {
	state.Key
	StartOffset, Lag int64
}

// Metrics returns the metrics, with at most n states, those of groups with members first.
// What does not answer before ctx ends is left out.
func (m *Manager) Metrics(ctx context.Context, n int) Metrics {
	m.mu.Lock()
	f := Metrics{Counters: &m.counters, Sessions: len(m.sessions), Bytes: m.bytes.Load()}
	open := slices.Collect(maps.Values(m.partitions))
	m.mu.Unlock()
	slices.SortFunc(open, func(x, y *partition) int { return compareKeys(x.key, y.key) })
	for _, p := range open {
		p.mu.Lock()
		if w := p.window; w != nil {
			held, ordered := w.HeldBack()
			f.Led = append(f.Led, LedMetrics{p.key, w.Count(inflight.Acquired), w.Count(inflight.Archiving), w.Waiting(), w.Rules.Backoff > 0, held, ordered})
		}
		p.mu.Unlock()
	}
	active, empty, total := m.states(ctx, n)
	summaries := slices.Concat(active, empty)
	stored := make([]StoredMetrics, len(summaries))
	for i, lag := range m.Persister.Lags(ctx, summaries) {
		stored[i] = StoredMetrics{summaries[i].Key, summaries[i].StartOffset, lag}
	}
	f.Stored, f.Empty, f.Omitted = stored[:len(active)], stored[len(active):], max(0, total-len(stored))
	return f
}

// fewStates fit into any scrape, so nobody is asked which of their groups have members.
const fewStates = 1000

// states returns at most n of the total. Share groups do not expire, so most may be abandoned.
func (m *Manager) states(ctx context.Context, n int) (active, empty []state.Op, total int) {
	active, total = m.Coordinator.summaries(ctx, n, func(string) bool { return true })
	if total > fewStates && ctx.Err() == nil {
		hasMembers := m.options.groupsWithMembers(ctx)
		empty = slices.DeleteFunc(active, func(s state.Op) bool { return hasMembers[s.Group] })
		active, _ = m.Coordinator.summaries(ctx, n, func(group string) bool { return hasMembers[group] })
		empty = empty[:min(len(empty), n-len(active))]
	}
	byKey := func(x, y state.Op) int { return compareKeys(x.Key, y.Key) }
	slices.SortFunc(active, byKey)
	slices.SortFunc(empty, byKey)
	return active, empty, total
}
