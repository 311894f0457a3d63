// Package httpserver is the HTTP listener of a node. It answers health checks, limits
// connections and requests, and routes the rest to the handlers that it is given:
// metrics, profiles and mounted services.
//
// Start reading at Server.
package httpserver

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"ottla/internal/acl"
	"ottla/internal/health"
)

// Server serves the HTTP listener of a node.
//
//	/metrics          Options.Metrics
//	/livez            200 while the process can answer at all
//	/readyz           200 while the node serves clients, else 503; ?verbose says why
//	/readyz?synced    200 if its replicas are also in sync
//	/readyz?safe      200 if it also may stop now; &verbose names topics, guarded as /metrics
//	/healthz          the same as /livez
//	/v1/status/ready  the same as /readyz, as JSON
//	/debug/pprof/     Options.Profiles
//
// Every other path belongs to a service (Mount), or is 404.
//
// Health checks are answered under any load. They are exempt from the concurrency
// limits (maxRequests in total, maxScrapes of them for /metrics), and a new connection
// can evict an idle one. All other requests are rejected if the Host header is not a
// name of the node; see hosts.
type Server struct {
	http *http.Server
	addr net.Addr
	done chan struct{}
	services
}

// Options configures a Server.
type Options struct {
	// Ready returns the results of the readiness checks. It is also called during startup.
	Ready func() []Check
	// Synced tells whether the replicas of the node have caught up.
	Synced func() error
	// MayStop tells whether the node may stop now. It must bound its own work.
	MayStop func(context.Context) health.Report
	// Metrics serves /metrics, and Profiles /debug/pprof/. Both are required.
	Metrics, Profiles http.Handler
	// Require returns a handler that requires an operation on the cluster. If it is
	// nil, nothing is required.
	Require func(acl.Operation, http.Handler) http.Handler
	// Hosts lists the accepted host names, in addition to localhost and IP addresses. "*"
	// accepts any name.
	Hosts []string
	Log   *slog.Logger

	services http.Handler // answers all other paths; set by Serve
}

// The limits of the listener.
const (
	maxConnections = 64 // more would take descriptors from the logs
	maxRequests    = 16
	maxScrapes     = 4 // each of them has all series in memory
	readTimeout    = 10 * time.Second
	writeTimeout   = 2 * time.Minute // profiles take a long time
	maxHeaderSize  = 16 << 10
)

// Serve serves l until Close.
func Serve(l net.Listener, o Options) *Server {
	s := &Server{addr: l.Addr(), done: make(chan struct{})}
	s.services.init()
	o.services = &s.services
	s.http = &http.Server{
		Handler:           handler(o),
		ReadHeaderTimeout: readTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout, MaxHeaderBytes: maxHeaderSize,
		ConnContext: s.conns.opened, ConnState: s.conns.changed, ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug),
	}
	go func() {
		defer close(s.done)
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			o.Log.Error("the HTTP listener ended", "error", err)
		}
	}()
	return s
}

// Addr is where the server listens.
func (s *Server) Addr() net.Addr { return s.addr }

// Close stops the server. In-flight requests may run until ctx is done.
func (s *Server) Close(ctx context.Context) error {
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close()
	}
	<-s.done
	return err
}

// handler routes all paths. Health checks are answered immediately. Other requests
// count as work.
func handler(o Options) http.Handler {
	work := http.NewServeMux()
	work.Handle("GET /metrics", limited(o.Metrics, maxScrapes, http.StatusServiceUnavailable, "too many scrapes at once"))
	work.Handle("/debug/pprof/", o.Profiles)
	work.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) { safe(w, o.MayStop(r.Context())) })

	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", live)
	mux.HandleFunc("GET /healthz", live)
	mux.HandleFunc("GET /v1/status/ready", func(w http.ResponseWriter, _ *http.Request) { readyJSON(w, o.Ready()) })
	own := hosts(o.Hosts, limited(working(work), maxRequests, http.StatusTooManyRequests, "too many requests at once"))
	metrics, profiles := own, own
	if o.Require != nil {
		metrics, profiles = o.Require(acl.Describe, own), o.Require(acl.Alter, own)
	}
	mux.Handle("GET /readyz", readiness(o, metrics))
	mux.Handle("/metrics", metrics)
	mux.Handle("/debug/", profiles)
	mux.Handle("/", hosts(o.Hosts, cmp.Or(o.services, http.NotFoundHandler())))
	return mux
}

// limited caps concurrent requests at limit, and rejects the rest so that they retry.
func limited(next http.Handler, limit, code int, why string) http.Handler {
	slots := make(chan struct{}, limit)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			next.ServeHTTP(w, r)
		default:
			http.Error(w, why, code)
		}
	})
}
