// Package monitoring has the HTTP handlers that show what a node does. /metrics is for
// Prometheus and uses the names of Kafka's JMX exporter and kafka_exporter, which
// dashboards expect. pprof shows where time and memory are spent.
//
// Nothing here is on the request path. Metrics are gathered on demand. Only the lag of
// groups is sampled all the time, for its history (lag_history.go).
//
// Start reading at scrape.go, then collector.go. lag.go (time lags) and contention.go
// (contention profiles) are self-contained.
package monitoring

import (
	"log/slog"
	"net/http"
	"net/http/pprof"
	"net/netip"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// MetricsHandler serves the metrics of the process, and those of the node whenever
// node returns one.
func MetricsHandler(node func() *Node, log *slog.Logger) (http.Handler, error) {
	process := []prometheus.Collector{collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})}
	return newScrapes(process, &Collector{Node: node}, log)
}

// ProfilesHandler serves Go's profiles under /debug/pprof/, to local callers only.
func ProfilesHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/debug/pprof/", local(http.HandlerFunc(pprof.Index)))
	mux.Handle("/debug/pprof/cmdline", http.NotFoundHandler()) // X5: the command line may contain secrets
	mux.Handle("/debug/pprof/mutex", local(&mutexContention))
	mux.Handle("/debug/pprof/block", local(&blockContention))
	mux.Handle("/debug/pprof/profile", local(http.HandlerFunc(pprof.Profile)))
	mux.Handle("/debug/pprof/symbol", local(http.HandlerFunc(pprof.Symbol)))
	mux.Handle("/debug/pprof/trace", local(http.HandlerFunc(pprof.Trace)))
	return mux
}

// local accepts only loopback callers, because a profile exposes memory contents.
func local(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer, err := netip.ParseAddrPort(r.RemoteAddr)
		if err != nil || !peer.Addr().Unmap().IsLoopback() {
			http.Error(w, "profiles are shown to callers on the node itself only", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}
