package monitoring

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/metrics"
	"ottla/internal/protocol"
)

// quantiles matches the JMX exporter's rules.
var quantiles = []struct {
	label string
	of    float64
}{{"0.50", 0.5}, {"0.75", 0.75}, {"0.95", 0.95}, {"0.98", 0.98}, {"0.99", 0.99}, {"0.999", 0.999}}

// requests emits Kafka's RequestMetrics.
func (s *scrape) requests() {
	s.counter("ottla_received_bytes_total", "Bytes of requests.", s.Metrics.BytesIn.Load())
	s.counter("ottla_sent_bytes_total", "Bytes of responses.", s.Metrics.BytesOut.Load())
	s.Metrics.EachAPI(func(key int16, a *metrics.API) {
		name, shot := protocol.APIName(key), a.Total.Snapshot()
		if key == kmsg.Fetch.Int16() { // Kafka counts a fetch under two names
			ofFollowers := s.Metrics.FollowerFetches.Snapshot()
			s.requestTimes("FetchConsumer", &shot)
			s.requestTimes("FetchFollower", &ofFollowers)
			shot.Add(&ofFollowers)
		}
		s.requestTimes(name, &shot)
		s.requestErrors(name, a)
		s.histogram("ottla_request_duration_seconds", "Time from a request to its response.", &shot, "request", name)
	})
	shot := s.Metrics.Flush.Snapshot()
	s.histogram("ottla_flush_duration_seconds", "Time of a round of the flusher, which makes durable what is dirty in a log dir.", &shot)
}

func (s *scrape) requestTimes(name string, shot *metrics.Snapshot) {
	s.counter("kafka_network_requestmetrics_requests_total", "Requests that were answered.", int64(shot.Count), "request", name)
	for _, q := range quantiles {
		s.gauge("kafka_network_requestmetrics_totaltimems", "Milliseconds from a request to its response, since the start of the node.",
			float64(shot.Quantile(q.of))/float64(time.Millisecond), "quantile", q.label, "request", name)
	}
}

func (s *scrape) requestErrors(name string, a *metrics.API) {
	const help = "Error codes in responses, other than NONE. The series without an error counts the requests that closed their connection."
	s.counter("kafka_network_requestmetrics_errors_total", help, a.Refused.Load(), "request", name)
	a.EachError(func(code int16, count int64) {
		if c := protocol.Code(code); c.Known() {
			s.counter("kafka_network_requestmetrics_errors_total", help, count, "error", c.Name(), "request", name)
		}
	})
}

// histogram sends a native histogram.
func (s *scrape) histogram(name, help string, shot *metrics.Snapshot, labels ...string) {
	s.out.histogram(name, help, shot, s.Started, labels)
}
