// Package httpserver is the HTTP listener of a node. It answers health checks, limits
// connections and requests, and routes the rest to the handlers that it is given:
// metrics, profiles and mounted services.
//
// Start reading at Server.
package httpserver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"ottla/internal/acl"
	"ottla/internal/admission"
	"ottla/internal/budgets"
	"ottla/internal/config"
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
// Health checks are answered under any load: they wait for no other request, and find
// room among the connections. All other requests are rejected if the Host header is not a
// name of the node; see hosts.
type Server struct {
	http          *http.Server
	addr          net.Addr
	done          chan struct{}
	stopAccepting context.CancelFunc
	handshakes    *admission.Handshakes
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

	// Config has the limits and the proxies. Limits of 0 are the defaults.
	Config config.HTTP
	// MemoryMax is ottla.memory.max, or 0.
	MemoryMax int64
	// Borrowed, which may be nil, is set to the number of Config.BorrowedConnections that are open.
	Borrowed *atomic.Int64
	// Now is required. Only its differences count.
	Now func() time.Time
	// TLS is nil for plain HTTP.
	TLS *tls.Config
	// LoginFailed is told of failed TLS handshakes. It is required with TLS.
	LoginFailed func(peer netip.Addr, method string, err error)

	// Serve sets these.
	services http.Handler // answers all other paths
	conns    *connections
}

// The limits of the listener.
const (
	defaultRequests = 32
	defaultIdle     = 620 * time.Second

	maxRequests   = 16               // for metrics and profiles
	maxScrapes    = 4                // each of them has all series in memory
	readTimeout   = time.Minute      // also of the TLS handshake, which is slow in a burst
	bodyTimeout   = 10 * time.Second // shorter, because the request has a slot
	writeTimeout  = 2 * time.Minute  // profiles take a long time
	maxHeaderSize = 16 << 10
)

// Serve serves l until Close.
func Serve(l net.Listener, o Options) *Server {
	closing, cancel := context.WithCancel(context.Background())
	s := &Server{addr: l.Addr(), done: make(chan struct{}), stopAccepting: cancel}
	s.handshakes = admission.NewHandshakes(admission.NewProcessors(), o.Now)
	l = skippingListener{l}
	if o.TLS != nil {
		l = secureListener{l, o.TLS, s.handshakes}
	}
	o.services, o.conns = &s.services, newConnections(closing, o)
	s.services.init(o.conns, cmp.Or(int(o.Config.Requests), defaultRequests))
	s.http = &http.Server{
		Handler: s.conns.limitKeepAlive(handler(o)), IdleTimeout: cmp.Or(o.Config.MaxIdle, defaultIdle),
		ReadHeaderTimeout: readTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout, MaxHeaderBytes: maxHeaderSize,
		ConnContext: s.conns.opened, ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug),
		ConnState: func(c net.Conn, state http.ConnState) {
			s.conns.changed(c, state)
			if secure, ok := c.(*tls.Conn); ok && state == http.StateClosed {
				o.reportHandshake(secure)
			}
		},
	}
	go func() {
		defer close(s.done)
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			o.Log.Error("the HTTP listener ended", "error", err)
		}
	}()
	return s
}

// Warnings returns the findings about the TLS handshakes of a node.
func (s *Server) Warnings(node int32) []health.Finding { return s.handshakes.Warnings(node, "HTTP") }

// Budgets is a budgets.Source.
func (s *Server) Budgets(u *budgets.Uses) {
	u[budgets.HTTPConnections], u[budgets.HTTPServiceRequests] = s.conns.use(), s.queue.use()
}

// Addr is where the server listens.
func (s *Server) Addr() net.Addr { return s.addr }

// Close stops the server. In-flight requests may run until ctx is done.
func (s *Server) Close(ctx context.Context) error {
	s.stopAccepting()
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
	own := hosts(o.Hosts, limited(work, maxRequests, http.StatusTooManyRequests, "too many requests at once"))
	metrics, profiles := own, own
	if o.Require != nil {
		metrics, profiles = o.Require(acl.Describe, own), o.Require(acl.Alter, own)
	}
	metrics, profiles = o.conns.admit(metrics), o.conns.admit(profiles)
	mux.Handle("GET /readyz", readiness(o, metrics))
	mux.Handle("/metrics", metrics)
	mux.Handle("/debug/", profiles)
	mux.Handle("/", o.conns.admit(hosts(o.Hosts, cmp.Or(o.services, http.NotFoundHandler()))))
	return proxies(o.Config.TrustedProxies).handler(mux)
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
