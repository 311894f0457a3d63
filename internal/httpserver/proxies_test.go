package httpserver

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

func TestForwardedAddress(t *testing.T) {
	var got string
	o := testOptions(t, nil)
	o.Config.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24"), netip.MustParsePrefix("127.0.0.1/32")}
	o.Metrics = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got = netip.MustParseAddrPort(r.RemoteAddr).Addr().String()
	})
	for name, c := range map[string]struct{ peer, lines, want string }{
		"no proxy":             {"192.0.2.1", "192.0.2.9", "192.0.2.1"},
		"no header":            {"10.0.0.1", "", "10.0.0.1"},
		"one proxy":            {"[::ffff:10.0.0.1]", "192.0.2.1", "192.0.2.1"},
		"two proxies":          {"127.0.0.1", "192.0.2.1, 10.0.0.2", "192.0.2.1"},
		"only proxies":         {"10.0.0.1", "10.0.0.3,10.0.0.2", "10.0.0.3"},
		"prepended entries":    {"10.0.0.1", "192.0.2.9, 10.0.0.2, 192.0.2.1", "192.0.2.1"},
		"a prepended line":     {"10.0.0.1", "192.0.2.9\n192.0.2.1", "192.0.2.1"},
		"ports":                {"10.0.0.1", "[2001:db8::1]:7, 10.0.0.2:8", "2001:db8::1"},
		"no address":           {"127.0.0.1", "192.0.2.9, unknown", "0.0.0.0"},
		"the proxy's loopback": {"10.0.0.1", "192.0.2.9, ::ffff:127.0.0.1", "10.0.0.1"},
		"the node's loopback":  {"127.0.0.1", "::1", "::1"},
	} {
		r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
		r.RemoteAddr = c.peer + ":5"
		for line := range strings.Lines(c.lines) {
			r.Header.Add("X-Forwarded-For", line)
		}
		handler(o).ServeHTTP(httptest.NewRecorder(), r)
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
