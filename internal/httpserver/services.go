package httpserver

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
)

// services are the handlers that share the listener with metrics and health: the
// console, the schema registry and records over HTTP.
type services struct {
	mux     http.ServeMux
	conns   *connections
	queue   *queue
	started atomic.Bool
	// mounted ends with Unmount, and with it the requests in progress.
	mounted context.Context
	cancel  context.CancelFunc

	mu    sync.Mutex
	stops []func()
}

func (s *services) init(conns *connections, requests int) {
	s.conns, s.queue = conns, newQueue(conns, requests)
	s.mounted, s.cancel = context.WithCancel(context.Background())
}

// Mount serves handler for an http.ServeMux pattern until Unmount, which calls
// stop. Before the first call all paths of services answer 503.
func (s *services) Mount(pattern string, handler http.Handler, stop func()) {
	s.mux.Handle(pattern, s.queue.handler(limitBodyTime(s.run(handler))))
	s.started.Store(true)
	s.onUnmount(stop)
}

// MountLimited is Mount for a handler that itself refuses more than so many requests at
// once, and limits the time for bodies.
// The listener gets as many more connections. So long
// requests take nothing from health checks or other services. It does not end the 503.
func (s *services) MountLimited(patterns []string, handler http.Handler, requests int, stop func()) {
	s.conns.raiseLimit(requests)
	for _, pattern := range patterns {
		s.mux.Handle(pattern, s.run(handler))
	}
	s.onUnmount(stop)
}

func (s *services) onUnmount(stop func()) {
	s.mu.Lock()
	s.stops = append(s.stops, stop)
	s.mu.Unlock()
	if s.mounted.Err() != nil {
		s.Unmount()
	}
}

// Unmount cancels the requests of all services and stops the services.
func (s *services) Unmount() {
	s.cancel()
	s.mu.Lock()
	stops := s.stops
	s.stops = nil
	s.mu.Unlock()
	for _, stop := range stops {
		stop()
	}
}

func (s *services) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.mounted, cancel)()
	if s.mounted.Err() != nil || !s.started.Load() {
		unavailable(w)
		return
	}
	s.mux.ServeHTTP(w, r.WithContext(ctx))
}

// run starts a request whose turn has come.
func (s *services) run(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Context().Err() != nil || s.mounted.Err() != nil {
			unavailable(w)
			return
		}
		unpackBody(r)
		next.ServeHTTP(w, r)
	}
}

// unavailable is not 404: a serializer would take that for an unknown schema and give up.
func unavailable(w http.ResponseWriter) {
	http.Error(w, "the node is starting or shutting down", http.StatusServiceUnavailable)
}
