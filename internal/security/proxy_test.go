package security

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestProviderIsReachedDirectlyOnlyIfTheProxyRefuses(t *testing.T) {
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) })
	plain, secure := httptest.NewServer(echo), httptest.NewTLSServer(echo)
	defer plain.Close()
	defer secure.Close()
	answers := func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "proxied") }
	refuses := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }
	hangsUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	for i, c := range []struct {
		url   string
		proxy http.HandlerFunc
		want  string
	}{{plain.URL, answers, "proxied"}, {plain.URL, refuses, "direct"}, {secure.URL, refuses, "direct"}, {plain.URL, hangsUp, ""}} {
		proxy := httptest.NewServer(c.proxy)
		transport := newProxyTransport(Env{Dial: new(net.Dialer).DialContext}, &tls.Config{InsecureSkipVerify: true})
		transport.proxied.Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(proxy.URL) }
		var got []byte
		resp, err := (&http.Client{Transport: transport}).Post(c.url, "text/plain", strings.NewReader("direct"))
		if err == nil {
			got, _ = io.ReadAll(resp.Body)
			resp.Body.Close()
		}
		proxy.Close()
		if string(got) != c.want {
			t.Errorf("case %d: got %q, %v; want %q", i, got, err, c.want)
		}
	}
}
