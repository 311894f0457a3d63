package monitoring

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/clientmetrics"
)

// maxClientsBytes is the number of bytes of a scrape for the accounts of quotas, and
// again for the metrics that clients push.
const maxClientsBytes = 4 << 20

// quotas makes the series of the accounts of client quotas.
func (s *scrape) quotas() {
	budget := int64(maxClientsBytes)
	for _, f := range s.Quotas.Metrics() {
		s.within(&budget, &s.omitted.clients, func() {
			labels := []string{"client_id", label(f.ID), "quota", f.Quota, "user", label(f.User)}
			s.gauge("ottla_quota_limit", "The quota of an account.", f.Limit, labels...)
			s.out.sample("ottla_quota_used_total", "What was charged to an account. Its rate has the unit of the quota.", prometheus.CounterValue, f.Used, labels)
			s.out.sample("ottla_quota_throttled_seconds_total", "Sum of the throttle times of an account.", prometheus.CounterValue, f.Throttled.Seconds(), labels)
		})
	}
}

// pushed makes the series of the metrics that clients have pushed. They are one
// family, so a client cannot forge a metric of the broker.
func (s *scrape) pushed() {
	budget := int64(maxClientsBytes)
	for _, c := range s.Telemetry.Clients() {
		for _, p := range c.Points {
			s.within(&budget, &s.omitted.clients, func() {
				all := append([]clientmetrics.Label{{Name: "client_id", Value: c.ID}, {Name: "client_instance_id", Value: c.Instance}, {Name: "metric", Value: p.Name}}, p.Labels...)
				slices.SortFunc(all, func(x, y clientmetrics.Label) int { return strings.Compare(x.Name, y.Name) })
				var labels []string
				for _, l := range all {
					labels = append(labels, l.Name, l.Value)
				}
				s.gauge("ottla_client_metric", "The last value that a client has pushed (KIP-714).", p.Value, labels...)
			})
		}
	}
}
