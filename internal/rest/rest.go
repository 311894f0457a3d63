// Package rest serves records over HTTP: the API of Confluent's REST Proxy, a read without
// a session, server-sent events, and queues. It is a Kafka client that connects as its
// caller, so the brokers apply ACLs and quotas.
//
// Start reading at routes and Service.serve. Records are written by call.produce and read
// by cursor. A queue's are taken by receiver.
package rest

import (
	"context"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/acl"
	"ottla/internal/client"
	"ottla/internal/metrics"
)

// Caller is a principal at an address.
type Caller struct {
	Principal string
	Groups    acl.Groups
	Addr      netip.Addr
}

// Login is an authenticated caller.
type Login struct {
	Caller
	// Revoked reports whether the credentials were changed or deleted since.
	Revoked func() bool
	// Expires is the end of a token, or zero.
	Expires time.Time
}

// Options configures a Service. All fields are required.
type Options struct {
	Authenticate func(*http.Request) (Login, error)
	// Connect returns the cluster with the rights of a caller.
	Connect func(Caller) client.Cluster
	// MetadataOffset changes with the metadata of the node.
	MetadataOffset func() int64
	ClusterID      string
	Limits         Limits
	Metrics        *metrics.REST
}

// Service is the handler of all paths in Patterns. It does nothing until it is used.
type Service struct {
	options Options
	mux     func() *http.ServeMux

	admitted                        chan struct{} // a slot for each request, also before its login
	requests, streams, memory       *budget
	writers, readers, acknowledgers throttles
	converting                      sync.Mutex // see lockLarge
	clients                         pool
	instances                       instances
}

// New returns a Service. The caller closes it.
func New(o Options) *Service {
	l, m := o.Limits, o.Metrics
	s := &Service{
		options: o, admitted: make(chan struct{}, l.Requests),
		requests: newBudget(int64(l.Requests), "requests at once", &m.Requests),
		streams:  newBudget(int64(l.Requests/2), "open streams", &m.Streams),
		memory:   newBudget(l.Bytes, "bytes of memory for requests", &m.Bytes),
		clients:  pool{connect: o.Connect, most: l.Requests / 4},
	}
	s.instances.init(newBudget(int64(l.Requests), "consumer instances", &m.Instances), l.IdleInstance)
	s.mux = sync.OnceValue(s.newMux)
	return s
}

// Close ends all consumer instances and clients. Requests end with their contexts.
func (s *Service) Close() {
	s.instances.close()
	s.clients.close()
}

// Disabled answers in place of a Service that is turned off.
func Disabled(remedy string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		newCall(nil, w, r).respond(nil, notFound.errorf("records over HTTP are turned off on this node: %s", remedy))
	})
}

func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.mux().ServeHTTP(w, r) }

// newMux serves each path also with a final slash, and v3 also below /kafka.
func (s *Service) newMux() *http.ServeMux {
	mux, byPath := http.NewServeMux(), map[string]map[string]route{}
	for _, r := range routes() {
		if byPath[r.path] == nil {
			byPath[r.path] = map[string]route{}
		}
		byPath[r.path][r.method] = r
	}
	for path, methods := range byPath {
		for _, path := range []string{path, path + "/{$}"} {
			mux.Handle(path, s.handler(methods))
			if strings.HasPrefix(path, clustersPath) {
				mux.Handle(embeddedPrefix+path, s.handler(methods))
			}
		}
	}
	mux.Handle("/", s.handler(nil))
	return mux
}

func (s *Service) handler(methods map[string]route) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := newCall(s, w, r)
		defer c.finish()
		defer context.AfterFunc(r.Context(), c.interrupt)()
		switch route, ok := methods[r.Method]; {
		case ok:
			c.respond(s.serve(c, route))
		case methods == nil:
			c.respond(nil, notFound.errorf("HTTP 404 Not Found: %s lists the paths", openAPIPath))
		default:
			w.Header().Set("Allow", strings.Join(slices.Sorted(maps.Keys(methods)), ", "))
			c.respond(nil, methodNotAllowed.errorf("HTTP 405 Method Not Allowed"))
		}
		s.options.Metrics.Responses[c.status].Add(1)
	}
}

// serve admits a request and runs its route.
func (s *Service) serve(c *call, r route) (_ any, err error) {
	if err := checkOrigin(c.r); err != nil {
		return nil, err
	}
	select {
	case s.admitted <- struct{}{}:
		c.atEnd(func() { <-s.admitted })
	default:
		return nil, s.requests.refuse()
	}
	if c.login, err = s.options.Authenticate(c.r); err != nil {
		return nil, loginError(err)
	}
	if err := c.hold(s.requests); err != nil {
		return nil, err
	}
	if id := c.r.PathValue("cluster"); id != "" && id != s.options.ClusterID {
		return nil, notFound.errorf("this is the cluster %s, not %.100q", s.options.ClusterID, id)
	}
	if c.kafka, err = s.clients.take(c.ctx, c.login.Caller); err != nil {
		return nil, err
	}
	defer func() { s.clients.put(c.kafka) }() // before the response, so that the next request finds it
	c.renew()
	return r.serve(c)
}
