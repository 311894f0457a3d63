package config

import (
	"cmp"
	"net/netip"
	"time"
)

// HTTP has the limits of the HTTP listener, and its proxies.
type HTTP struct {
	Connections int32 // ottla.http.connections.max; 0: see MaxConnections
	// PossibleConnections is what the process's limit of open files allows. The program
	// sets it at the start; 0 is no limit.
	PossibleConnections int32
	// BorrowedConnections are those of them that use descriptors of segments while they are open.
	BorrowedConnections int32
	Requests            int32          // ottla.http.requests.max
	MaxIdle             time.Duration  // ottla.http.idle.max.ms
	LoginFailures       int32          // ottla.http.login.failures.max
	TrustedProxies      []netip.Prefix // ottla.http.trusted.proxies
}

// The least number of HTTP connections, and the most that a node chooses by itself.
const (
	MinHTTPConnections     = 64
	DefaultHTTPConnections = 2048
)

// MaxConnections returns the limit of connections for a value of ottla.memory.max.
func (h HTTP) MaxConnections(memory int64) int {
	const connectionBytes = 64 << 10
	possible := int64(cmp.Or(h.PossibleConnections, DefaultHTTPConnections))
	fitting := min(possible, MemoryTLS.Of(memory)/2/connectionBytes)
	return max(cmp.Or(int(h.Connections), int(fitting)), MinHTTPConnections)
}

func (v *values) http() HTTP {
	h := HTTP{
		Connections: v.int32("ottla.http.connections.max"), Requests: v.int32("ottla.http.requests.max"),
		MaxIdle: v.ms("ottla.http.idle.max.ms"), LoginFailures: v.int32("ottla.http.login.failures.max"),
	}
	for _, entry := range v.list("ottla.http.trusted.proxies") {
		h.TrustedProxies = append(h.TrustedProxies, parseNetwork(entry))
	}
	return h
}

// parseNetwork reads an address or a CIDR block. Anything else gives the zero Prefix.
func parseNetwork(text string) netip.Prefix {
	network, _ := netip.ParsePrefix(text)
	if addr, err := netip.ParseAddr(text); err == nil {
		network = netip.PrefixFrom(addr, addr.BitLen())
	}
	if addr := network.Addr(); addr.Is4In6() { // peers are compared as IPv4
		network = netip.PrefixFrom(addr.Unmap(), network.Bits()-96)
	}
	return network.Masked()
}

// networks is a list of addresses and CIDR blocks.
type networks struct{}

func (networks) Check(name string, value any) string {
	for _, entry := range value.([]string) {
		if !parseNetwork(entry).IsValid() {
			return invalid(name, entry, "Each entry must be an IP address or a CIDR block, such as 10.0.0.7 or 10.1.0.0/24")
		}
	}
	return ""
}

func (networks) String() string { return "IP addresses and CIDR blocks" }

func networkList(k *Key) { k.Valid = networks{} }
