package monitoring

import (
	"context"
	"math"

	"ottla/internal/budgets"
	"ottla/internal/health"
	"ottla/internal/metrics"
)

func (s *scrape) budgets(all []budgets.Status) {
	for _, b := range all {
		labels := []string{"budget", b.Row().Name, "key", label(b.Key()), "unit", b.Row().Unit}
		limit := float64(b.Limit)
		if b.Unlimited() {
			limit = math.Inf(1)
		}
		s.gauge("ottla_budget_used", "Use of a budget of the node.", float64(b.Used), labels...)
		s.gauge("ottla_budget_limit", "Limit of a budget of the node.", limit, labels...)
		s.gauge("ottla_budget_exhausted", "1 while the node refuses clients at the limit of a budget.", boolValue(b.State == health.StateProblem), labels...)
	}
}

// noteUse records what the scrape has taken of its bound.
func (s *scrape) noteUse() {
	whole := newBound(s.MemoryMax)
	s.Metrics.ScrapedTopics.Store(whole.topics - s.bound.topics)
	s.Metrics.ScrapedGroups.Store(whole.groups - s.bound.groups)
}

// ScrapeBudget reports the use of the last scrape. memory is ottla.memory.max.
func ScrapeBudget(m *metrics.Metrics, memory int64) budgets.Source {
	whole := newBound(memory)
	part := func(name string, used, limit int64) budgets.Use {
		return budgets.Use{Used: used, Limit: limit, Users: func(_ context.Context, t *budgets.Tally) { t.Add("part", name, used) }}
	}
	return func(u *budgets.Uses) {
		u[budgets.Scrape] = budgets.Fuller(part("topics", m.ScrapedTopics.Load(), whole.topics), part("groups", m.ScrapedGroups.Load(), whole.groups))
	}
}
