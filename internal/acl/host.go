package acl

import (
	"net/netip"
	"strconv"
	"strings"
)

// IsNetwork reports whether the host of a binding is meant as a network in CIDR notation (KIP-1276).
func IsNetwork(host string) bool { return strings.Contains(host, "/") }

// ValidHost reports whether the host of a binding can match a client.
func ValidHost(host string) bool { return host == Wildcard || Network(host).IsValid() }

// Network returns the clients that an address or a network stands for. For other text it
// returns the zero Prefix, which contains nobody.
func Network(host string) netip.Prefix {
	text, length, isNetwork := strings.Cut(host, "/")
	if !isNetwork {
		addr, _ := netip.ParseAddr(plainAddress(host))
		addr = canonical(addr)
		return netip.PrefixFrom(addr, addr.BitLen())
	}
	addr, _ := netip.ParseAddr(plainAddress(text))
	bits, err := strconv.Atoi(length)
	if err != nil || addr.Is4In6() { // Kafka does not match these either
		return netip.Prefix{}
	}
	return netip.PrefixFrom(addr, bits).Masked()
}

// plainAddress removes what Kafka allows in an address and package netip does not:
// brackets, and leading zeros. Otherwise such a denial would be ignored.
func plainAddress(text string) string {
	if strings.Contains(text, ":") {
		return strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
	}
	octets := strings.SplitN(text, ".", 4)
	for i, octet := range octets {
		if n, err := strconv.ParseUint(octet, 10, 8); err == nil {
			octets[i] = strconv.FormatUint(n, 10)
		}
	}
	return strings.Join(octets, ".")
}

// canonical makes the forms of one address equal. Kafka compares text, so that
// its denial of ::1 never matches.
func canonical(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }
