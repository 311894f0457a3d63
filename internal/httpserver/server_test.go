package httpserver

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ottla/internal/acl"
	"ottla/internal/health"
	"ottla/internal/monitoring"
)

// testOptions has the real handlers, of a node that has not started.
func testOptions(t *testing.T, checks []Check, names ...string) Options {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	metrics, err := monitoring.MetricsHandler(func() *monitoring.Node { return nil }, log)
	if err != nil {
		t.Fatal(err)
	}
	return Options{Ready: func() []Check { return checks }, Metrics: metrics, Profiles: monitoring.ProfilesHandler(), Hosts: names, Log: log, Now: time.Now}
}

// testHandler answers /metrics with an empty page.
func testHandler(t *testing.T, checks []Check, names ...string) http.Handler {
	o := testOptions(t, checks, names...)
	o.Metrics = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	return handler(o)
}

func serve(t *testing.T) *Server {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return Serve(l, testOptions(t, nil))
}

// get asks a handler as a caller at addr.
func get(h http.Handler, path, addr string) (int, string) {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	r.RemoteAddr, r.Host = addr, "127.0.0.1:9644"
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// TestPaths has a row for each path, of a node that is ready, and of one that is
// not.
func TestPaths(t *testing.T) {
	ready := testHandler(t, []Check{{"logs", nil}})
	starting := testHandler(t, []Check{{"logs", errors.New("recovering")}, {"dirs", nil}})
	const here, elsewhere = "127.0.0.1:5", "192.0.2.7:5"
	for _, c := range []struct {
		handler    http.Handler
		path, from string
		code       int
		body       string
	}{
		{ready, "/livez", elsewhere, 200, "ok\n"},
		{ready, "/healthz", elsewhere, 200, "ok\n"},
		{ready, "/readyz", elsewhere, 200, "ok\n"},
		{ready, "/readyz?verbose", elsewhere, 200, "logs: ok\nok\n"},
		{ready, "/v1/status/ready", elsewhere, 200, "{\"status\":\"ready\"}\n"},
		{ready, "/metrics", elsewhere, 200, ""},
		{starting, "/livez", elsewhere, 200, "ok\n"},
		{starting, "/readyz", elsewhere, 503, "not ready: recovering\n"},
		{starting, "/readyz?verbose", elsewhere, 503, "logs: not ready: recovering\ndirs: ok\nnot ready: recovering\n"},
		{starting, "/v1/status/ready", elsewhere, 503, "{\"status\":\"booting\",\"reason\":\"recovering\"}\n"},
		{ready, "/", here, 404, "404 page not found\n"},
		{ready, "/debug/pprof/cmdline", here, 404, "404 page not found\n"},
		{ready, "/debug/pprof/symbol", here, 200, "num_symbols: 1\n"},
		{ready, "/debug/pprof/symbol", "[::1]:5", 200, "num_symbols: 1\n"},
		{ready, "/debug/pprof/", elsewhere, 403, "profiles are shown to callers on the node itself only\n"},
		{ready, "/debug/pprof/heap", elsewhere, 403, "profiles are shown to callers on the node itself only\n"},
		{ready, "/debug/pprof/heap", "nonsense", 403, "profiles are shown to callers on the node itself only\n"},
	} {
		if code, body := get(c.handler, c.path, c.from); code != c.code || body != c.body {
			t.Errorf("%s from %s: %d %q, want %d %q", c.path, c.from, code, body, c.code, c.body)
		}
	}
}

// TestTooMany: more than maxRequests at once, and of them more than maxScrapes
// for /metrics, are told to come again.
func TestTooMany(t *testing.T) {
	for _, c := range []struct {
		name, path  string
		limit, code int
		// handler makes a handler that calls work for each request it lets in.
		handler func(work func()) http.Handler
	}{
		{"requests", "/", maxRequests, http.StatusTooManyRequests, func(work func()) http.Handler {
			return limited(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { work() }), maxRequests, http.StatusTooManyRequests, "")
		}},
		{"scrapes", "/metrics", maxScrapes, http.StatusServiceUnavailable, func(work func()) http.Handler {
			o := testOptions(t, nil)
			o.Metrics = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { work() })
			return handler(o)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			hold, held := make(chan struct{}), make(chan struct{}, c.limit+1)
			h := c.handler(func() {
				held <- struct{}{}
				<-hold
			})
			ask := func(n int) <-chan int {
				codes := make(chan int, n)
				for range n {
					go func() {
						code, _ := get(h, c.path, "127.0.0.1:5")
						codes <- code
					}()
				}
				return codes
			}
			first := ask(c.limit)
			for range c.limit {
				<-held
			}
			select {
			case code := <-ask(1):
				if code != c.code {
					t.Errorf("one more: %d, want %d", code, c.code)
				}
			case <-held:
				t.Error("one more is let in")
			}
			close(hold)
			for range c.limit {
				if code := <-first; code != http.StatusOK {
					t.Errorf("one of the first: %d", code)
				}
			}
			if code := <-ask(1); code != http.StatusOK {
				t.Errorf("afterwards: %d", code)
			}
		})
	}
}

// TestServe: a server answers on its listener until it is closed.
func TestServe(t *testing.T) {
	s := serve(t)
	url := "http://" + s.Addr().String()
	resp, err := http.Get(url + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(resp.Body)
	_ = resp.Body.Close()
	if err != nil || !strings.Contains(string(text), "go_goroutines ") || !strings.Contains(string(text), "process_resident_memory_bytes ") {
		t.Errorf("%v: %s", err, text)
	}
	if err := s.Close(context.Background()); err != nil {
		t.Error(err)
	}
	if resp, err := http.Get(url + "/livez"); err == nil {
		_ = resp.Body.Close()
		t.Error("a closed server answers")
	}
}

func TestSafeNamesTopicsOnlyToReadersOfMetrics(t *testing.T) {
	o := testOptions(t, nil)
	o.MayStop = func(context.Context) health.Report {
		found := []health.Finding{{Message: "no leader", Topics: []string{"orders"}}}
		return health.Report{Problems: found, Warnings: found}
	}
	want := func(path string, code int, named bool) {
		if got, body := get(handler(o), path, "192.0.2.1:1"); got != code || strings.Contains(body, "orders") != named {
			t.Errorf("%s: %d %s", path, got, body)
		}
	}
	want("/readyz?safe&verbose", http.StatusServiceUnavailable, true)
	o.Require = func(acl.Operation, http.Handler) http.Handler { return http.NotFoundHandler() }
	want("/readyz?safe&verbose", http.StatusNotFound, false)
	want("/readyz?safe", http.StatusServiceUnavailable, false)
	want("/readyz", http.StatusOK, false)
}

func TestSynced(t *testing.T) {
	o := testOptions(t, nil)
	o.Synced = func() error { return errors.New("catching up") }
	for path, want := range map[string]int{"/readyz": http.StatusOK, "/readyz?synced": http.StatusServiceUnavailable} {
		if code, body := get(handler(o), path, "10.0.0.1:5"); code != want {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
}
