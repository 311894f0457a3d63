package httpserver

import (
	"crypto/tls"
	"errors"
	"io"
	"net"

	"ottla/internal/admission"
)

// secureListener is like tls.NewListener, but its handshakes wait for a processor.
type secureListener struct {
	net.Listener
	settings   *tls.Config
	handshakes *admission.Handshakes
}

func (l secureListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tls.Server(l.handshakes.Wrap(c), l.settings), nil
}

// belowTLS returns nil for a connection without TLS.
func belowTLS(c net.Conn) *admission.Socket {
	secure, ok := c.(*tls.Conn)
	if !ok {
		return nil
	}
	return secure.NetConn().(*admission.Socket)
}

// reportHandshake reports why the handshake of a closed connection has failed. A peer that
// just leaves, as the health check of a load balancer does, has tried no login.
func (o *Options) reportHandshake(c *tls.Conn) {
	err := c.Handshake() // repeats its result
	broken, ok := errors.AsType[*net.OpError](err)
	left := errors.Is(err, io.EOF) || ok && (broken.Op == "read" || broken.Op == "write")
	closedHere := errors.Is(err, admission.ErrOverloaded) || errors.Is(err, net.ErrClosed)
	if err != nil && !left && !closedHere {
		o.LoginFailed(parseHop(c.RemoteAddr().String()), "TLS", err)
	}
}
