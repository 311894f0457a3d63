package httpserver

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestHosts: health answers to every name, the rest to the node's own.
func TestHosts(t *testing.T) {
	h := testHandler(t, nil, "Node1.example", "")
	anybody := testHandler(t, nil, "*")
	ask := func(h http.Handler, path, host string) int {
		r := httptest.NewRequest(http.MethodGet, path, nil)
		r.RemoteAddr, r.Host = "127.0.0.1:5", host
		r.Header.Set("User-Agent", "Mozilla/5.0")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		return w.Code
	}
	for host, ok := range map[string]bool{
		"": true, "localhost": true, "localhost:9644": true, "LOCALHOST.": true, "127.0.0.1:9644": true, "[::1]:9644": true, "[::1]": true,
		"10.1.2.3": true, "node1.example:9644": true, "evil.example": false, "evil.example:9644": false, "127.0.0.1.evil.example": false,
		"localhost.evil.example": false, "*": false, "[evil.example]": false, ":::": false,
	} {
		for _, path := range []string{"/metrics", "/debug/pprof/symbol"} {
			want := http.StatusOK
			if !ok {
				want = http.StatusForbidden
			}
			if got := ask(h, path, host); got != want {
				t.Errorf("%s of %q: %d, want %d", path, host, got, want)
			}
			if got := ask(anybody, path, host); got != http.StatusOK {
				t.Errorf("%s of %q where any name is let in: %d", path, host, got)
			}
		}
		for _, path := range []string{"/livez", "/readyz", "/healthz", "/v1/status/ready"} {
			if got := ask(h, path, host); got != http.StatusOK {
				t.Errorf("%s of %q: %d", path, host, got)
			}
		}
	}
}

func TestScrapersMayUseAnyName(t *testing.T) {
	for _, c := range []struct {
		path, language string
		want           int
	}{{"/metrics", "", http.StatusOK}, {"/metrics", "en", http.StatusForbidden}, {"/debug/pprof/cmdline", "", http.StatusForbidden}} {
		r, w := httptest.NewRequest(http.MethodGet, "http://ottla.kafka.svc:9644"+c.path, nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:5"
		r.Header.Set("User-Agent", "Prometheus/3.5.0")
		if c.language != "" {
			r.Header.Set("Accept-Language", c.language)
		}
		testHandler(t, nil).ServeHTTP(w, r)
		if w.Code != c.want {
			t.Errorf("%+v: %d", c, w.Code)
		}
	}
}
