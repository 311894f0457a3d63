package httpserver

import (
	"bytes"
	"io"
	"net"
	"net/netip"

	"ottla/internal/admission"
)

// skippingListener passes over a header of the PROXY protocol. The balancers of AWS and Azure send one with
// each health check as soon as the protocol is on for Kafka's port. Nothing in the header is believed.
type skippingListener struct{ net.Listener }

func (l skippingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if socket, ok := c.(*net.TCPConn); ok {
		return &skippingConn{TCPConn: socket}, err
	}
	return c, err
}

type skippingConn struct {
	*net.TCPConn
	// rest is nil until the first read.
	rest io.Reader
}

func (c *skippingConn) Read(b []byte) (int, error) {
	if c.rest == nil {
		begin := make([]byte, admission.ProxyMark)
		n, err := io.ReadFull(c.TCPConn, begin)
		if n == 0 {
			return 0, err
		}
		if c.rest = io.MultiReader(bytes.NewReader(begin[:n]), c.TCPConn); admission.IsProxyHeader(begin) {
			if _, err := admission.ReadProxyHeader(c.rest, netip.AddrPort{}); err != nil {
				return 0, err
			}
		}
	}
	return c.rest.Read(b)
}
