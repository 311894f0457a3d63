package httpserver

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// proxies are the networks whose X-Forwarded-For is believed.
type proxies []netip.Prefix

// handler puts the client's address into RemoteAddr, where logins, ACLs and logs read it.
func (p proxies) handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if header := r.Header["X-Forwarded-For"]; header != nil && p.contain(parseHop(r.RemoteAddr)) {
			forwarded := *r
			forwarded.RemoteAddr = netip.AddrPortFrom(p.client(parseHop(r.RemoteAddr), header), 0).String()
			r = &forwarded
		}
		next.ServeHTTP(w, r)
	})
}

// client reads the header from its end, where each proxy appends its peer. The first address that
// is no proxy is the client, who may have written all that stands before it.
func (p proxies) client(peer netip.Addr, header []string) netip.Addr {
	for _, entry := range slices.Backward(strings.Split(strings.Join(header, ","), ",")) {
		switch hop := parseHop(entry); {
		case !hop.IsValid(): // an unknown client must not get the rights of the proxy's address
			return netip.IPv4Unspecified()
		case hop.IsLoopback() && !peer.IsLoopback(): // on the proxy's machine, not on the node's
			return peer
		case !p.contain(hop):
			return hop
		default:
			peer = hop
		}
	}
	return peer
}

func (p proxies) contain(addr netip.Addr) bool {
	return slices.ContainsFunc(p, func(network netip.Prefix) bool { return network.Contains(addr) })
}

// parseHop reads an address with or without a port. Anything else gives the zero Addr.
func parseHop(text string) netip.Addr {
	text = strings.TrimSpace(text)
	addr, _ := netip.ParseAddr(strings.Trim(text, "[]"))
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		addr = withPort.Addr()
	}
	return addr.Unmap().WithZone("")
}
