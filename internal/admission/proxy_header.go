package admission

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"

	"github.com/pires/go-proxyproto"
)

// The sizes in a header of the PROXY protocol, in bytes.
const (
	// ProxyMark tells both versions from each other, and from TLS and Kafka's protocol.
	ProxyMark = 4
	// maxProxyLine is the longest header of version 1.
	maxProxyLine = 107
	// proxyFixed is the part of version 2 that ends with the length of the rest.
	proxyFixed = 16
)

// Errors of ReadProxyHeader.
var (
	ErrNothingSent   = errors.New("the peer has sent nothing")
	ErrNoProxyHeader = errors.New("the connection does not begin with a header of the PROXY protocol")
)

// proxiedUnspec begins a header of version 2 for a client whose address is unknown. The specification
// asks receivers to accept it, but the library does not.
var proxiedUnspec = slices.Concat(proxyproto.SIGV2, []byte{byte(proxyproto.PROXY), byte(proxyproto.UNSPEC)})

// IsProxyHeader reports whether the first four bytes of a connection are those of the PROXY protocol.
func IsProxyHeader(begin []byte) bool {
	return bytes.HasPrefix(begin, proxyproto.SIGV1[:ProxyMark]) || bytes.HasPrefix(begin, proxyproto.SIGV2[:ProxyMark])
}

// ReadProxyHeader reads the header that a balancer has sent, and returns the address of its client.
//
// It reads no byte beyond the header. So the caller goes on with the socket itself, and not with the
// library's buffered connection, which would cost it sendfile and its direct reads.
func ReadProxyHeader(r io.Reader, balancer netip.AddrPort) (netip.AddrPort, error) {
	raw, err := proxyHeaderBytes(r)
	if err != nil {
		return netip.AddrPort{}, err
	}
	unknown := netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	if bytes.HasPrefix(raw, proxiedUnspec) {
		return unknown, nil
	}
	header, err := proxyproto.Read(bufio.NewReaderSize(bytes.NewReader(raw), len(raw)))
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("an invalid header of the PROXY protocol: %w", err)
	}
	source, _, isTCP := header.TCPAddrs()
	switch {
	case header.Version == 2 && header.Command.IsLocal(): // the balancer speaks for itself
		return balancer, nil
	case !isTCP: // an unknown client must not get the rights of the balancer's address
		return unknown, nil
	case source.IP.IsLoopback() && !balancer.Addr().IsLoopback(): // on the balancer's machine, not on the node's
		return balancer, nil
	}
	client := source.AddrPort()
	return netip.AddrPortFrom(client.Addr().Unmap(), client.Port()), nil
}

func proxyHeaderBytes(r io.Reader) (raw []byte, err error) {
	more := func(n int) {
		got := make([]byte, n)
		n, err = io.ReadFull(r, got)
		raw = append(raw, got[:n]...)
	}
	more(ProxyMark)
	switch {
	case len(raw) == 0:
		return nil, ErrNothingSent
	case !IsProxyHeader(raw):
		return nil, ErrNoProxyHeader
	case raw[0] == proxyproto.SIGV1[0]:
		for err == nil && raw[len(raw)-1] != '\n' && len(raw) < maxProxyLine {
			more(1)
		}
	default:
		more(proxyFixed - ProxyMark)
		if err != nil {
			break
		}
		rest := binary.BigEndian.Uint16(raw[proxyFixed-2:])
		if rest > proxyproto.MaxV2HeaderSize {
			return nil, fmt.Errorf("a header of the PROXY protocol with %d bytes, at most %d are taken", rest, proxyproto.MaxV2HeaderSize)
		}
		more(int(rest))
	}
	if err != nil {
		return nil, fmt.Errorf("the end of the header of the PROXY protocol has not arrived: %w", err)
	}
	return raw, nil
}
