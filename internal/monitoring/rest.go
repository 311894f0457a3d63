package monitoring

import (
	"strconv"

	"ottla/internal/metrics"
)

// rest adds the use of records over HTTP.
func (s *scrape) rest() {
	m := &s.Metrics.REST
	for status := range m.Responses {
		if n := m.Responses[status].Load(); n > 0 {
			s.counter("ottla_rest_requests_total", "Finished requests for records over HTTP.", n, "status", strconv.Itoa(status))
		}
	}
	for _, l := range []struct {
		name, help string
		*metrics.Limited
	}{
		{"active_requests", "Requests for records over HTTP that are in progress.", &m.Requests},
		{"streams", "Open streams of records over HTTP.", &m.Streams},
		{"consumer_instances", "Consumer instances of records over HTTP.", &m.Instances},
		{"memory_bytes", "Memory that requests for records over HTTP have reserved.", &m.Bytes},
	} {
		s.gauge("ottla_rest_"+l.name, l.help, float64(l.Used.Load()))
		s.counter("ottla_rest_refusals_total", "Times that records over HTTP reached a limit.", l.Refused.Load(), "limit", l.name)
	}
}
