package monitoring

import (
	"maps"
	"slices"
)

// delays emits the metrics of the delay partitions that the node leads. A node that never led one has none.
func (s *scrape) delays() {
	all, delivered := s.Delays.Describe(), s.Delays.Delivered()
	if len(all) == 0 && delivered == 0 {
		return
	}
	s.counter("ottla_delay_delivered_records_total", "Delayed records that the node has delivered.", delivered)
	untold := 0
	for _, topic := range slices.Sorted(maps.Keys(all)) {
		var pending, late, blocked float64
		for _, d := range all[topic] {
			pending, late = pending+float64(d.Pending), max(late, d.LateSeconds)
			blocked += boolValue(d.Blocked || d.Paused || d.Invalid > 0)
		}
		s.within(&s.bound.topics, &untold, func() {
			s.gauge("ottla_delay_pending_records", "Records that wait in the partitions which the node leads.", pending, "topic", topic)
			s.gauge("ottla_delay_lateness_seconds", "Time since the oldest of them was due.", late, "topic", topic)
			s.gauge("ottla_delay_blocked_partitions", "Partitions that are paused, have a lasting obstacle, or have invalid records.", blocked, "topic", topic)
		})
	}
	s.omitted.topics = max(s.omitted.topics, untold)
}
