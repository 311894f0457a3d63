package quota

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// accountLife is how long an account that a default quota has made outlives its last use.
const accountLife = 10 * time.Minute

// Series names a line of Metrics. A name is empty if the quota does not tell
// clients apart by it.
type Series struct {
	Quota string
	Client
}

// Metric is the limit and the sums of an account. Used has the unit of its Kind.
type Metric struct {
	Series
	Limit, Used float64
	Throttled   time.Duration
	lastUse     uint64
}

func (m *Manager) noteUse(a *account) {
	m.uses++
	a.lastUse = m.uses
}

// Metrics drops the accounts of clients that have left, and lists the others. The most recently used
// come first, because a scrape may have no room for all. The names are valid UTF-8.
func (m *Manager) Metrics() []Metric {
	byRecentUse := func(a, b Metric) int { return cmp.Compare(b.lastUse, a.lastUse) }
	return slices.SortedFunc(maps.Values(m.metricsBySeries()), byRecentUse)
}

func (m *Manager) metricsBySeries() map[Series]Metric {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.elapsed()
	m.drop(func(k key, a *account) bool {
		if a.lastUse > m.scrapedUses {
			a.activeAt = now
		}
		return k != k.keep(exactly) && now-a.activeAt >= accountLife && a.idle(now)
	})
	m.scrapedUses = m.uses
	r, all := m.rules.Load(), make(map[Series]Metric, len(m.accounts))
	for k, a := range m.accounts {
		s := Series{keys[k.kind], Client{strings.ToValidUTF8(k.User, "?"), strings.ToValidUTF8(k.ID, "?")}}
		_, limit := r.find(k.kind, k.Client)
		all[s] = Metric{s, limit, all[s].Used + a.used, all[s].Throttled + a.throttled, max(all[s].lastUse, a.lastUse)}
	}
	return all
}
