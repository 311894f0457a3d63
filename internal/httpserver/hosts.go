package httpserver

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
)

// hosts accepts requests whose Host header is one of names, localhost or an IP
// address. This blocks DNS rebinding. If evil.example resolves to the node's address,
// its page can send requests from a browser on the node's machine, but only with Host:
// evil.example. Browsers never omit the header.
func hosts(names []string, next http.Handler) http.Handler {
	known := map[string]bool{"": true, "localhost": true}
	for _, name := range names {
		known[hostKey(name)] = true
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		host = hostKey(host)
		if _, err := netip.ParseAddr(host); err != nil && !known[host] && !known["*"] && !isScraper(r) {
			http.Error(w, "this is not a name of the node: ask by its address, or add the name to ottla.http.hosts", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isScraper tells whether a program other than a browser asks for metrics. It may know
// the node by any name. Some browsers let a page replace User-Agent, so Accept-Language
// counts too.
func isScraper(r *http.Request) bool {
	return r.URL.Path == "/metrics" && !strings.HasPrefix(r.UserAgent(), "Mozilla/") && r.Header["Accept-Language"] == nil
}

// hostKey normalizes a host for comparison.
func hostKey(host string) string {
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}
