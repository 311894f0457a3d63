package server

import (
	"crypto/tls"
	"errors"
	"io"

	"ottla/internal/admission"
	"ottla/internal/config"
	"ottla/internal/security"
	"ottla/internal/xsync"
)

// tlsConn is a connection with TLS. It is no syscall.Conn, so that neither sendfile
// nor a direct read can bypass the encryption.
type tlsConn struct {
	*tls.Conn
	socket *tlsSocket
}

// Close does not wait for a client that does not read, as tls.Conn would.
func (t tlsConn) Close() error { return t.socket.Close() }

// tlsConnBytes is the memory of an idle connection with TLS.
const tlsConnBytes = 32 << 10

// lacksTLSMemory reports whether one more connection would exceed the share of TLS.
// Those of a listener for other nodes count, but are never refused.
func (l *listener) lacksTLSMemory() bool {
	if !l.hasTLS() || l.protected || l.config.Controller {
		return false
	}
	return l.server.tlsConns.Load() >= l.server.tlsMemory()/tlsConnBytes
}

func (l *listener) hasTLS() bool { return l.security != nil && l.security.TLS() != nil }

func (s *Server) tlsMemory() int64 { return config.MemoryTLS.Of(s.options.Config.Ottla.MemoryMax) }

// maxRecord is the most plaintext of a TLS record, in bytes.
const maxRecord = 16 << 10

// Write collects the records of a large b, because crypto/tls makes one system call
// for each. It does not if memory is short.
func (t tlsConn) Write(b []byte) (int, error) {
	server := t.socket.conn.server
	memory := share{budget: t.socket.conn.listener.leaving}
	if len(b) <= maxRecord || !memory.tryTake(staging) {
		return t.Conn.Write(b)
	}
	defer memory.give(staging)
	records := server.buffers.get(staging)
	defer server.buffers.put(records)
	_ = t.socket.collect(records.b[:0]) // nothing is collected yet, so nothing is written
	n, err := t.Conn.Write(b)
	return n, errors.Join(err, t.socket.collect(nil))
}

// tlsSocket is the connection below TLS.
type tlsSocket struct {
	*admission.Socket
	conn *conn

	shaking  bool
	received int // bytes of the handshake

	mu        xsync.Mutex // a Read of tls.Conn may write, too
	collected []byte      // nil: write at once
}

// maxHandshake bounds what a client may send during the handshake, in bytes. Java has
// this limit for each message. crypto/tls would hold 256 KiB before a login.
const maxHandshake = 32 << 10

func (s *tlsSocket) Read(b []byte) (int, error) {
	if !s.shaking {
		return s.Socket.Read(b)
	}
	if s.received == maxHandshake {
		return 0, errors.New("the client's handshake has more than 32 KiB")
	}
	n, err := s.Socket.Read(b[:min(len(b), maxHandshake-s.received)])
	s.received += n
	return n, err
}

func (s *tlsSocket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.collected == nil {
		return s.Socket.Write(b)
	}
	if len(s.collected)+len(b) > cap(s.collected) {
		if err := s.flush(); err != nil {
			return 0, err
		}
	}
	s.collected = append(s.collected, b...)
	return len(b), nil
}

// collect writes what was collected. Later writes are collected in buffer.
func (s *tlsSocket) collect(buffer []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.flush()
	s.collected = buffer
	return err
}

func (s *tlsSocket) flush() (err error) {
	if len(s.collected) > 0 {
		_, err = s.Socket.Write(s.collected)
		s.collected = s.collected[:0]
	}
	return err
}

// unexpectedMessage is a fatal TLS alert. Kafka sends it to a client without TLS,
// and librdkafka and franz-go then tell their user what is wrong.
const unexpectedMessage = "\x15\x03\x03\x00\x02\x02\x0a"

// handshake runs the TLS handshake, if the connection has TLS. Without SASL it is
// the whole login.
func (c *conn) handshake() error {
	t, ok := c.nc.(tlsConn)
	if !ok {
		return nil
	}
	defer t.socket.EndHandshake() // after a panic
	err := t.Handshake()
	t.socket.EndHandshake()
	t.socket.shaking = false
	var header tls.RecordHeaderError
	switch {
	case errors.Is(err, admission.ErrOverloaded):
		return crowding(admission.ErrOverloaded.Error())
	case err != nil && (t.socket.received == 0 || c.ctx.Err() != nil): // a health check, or the shutdown
		return c.ended(err, false)
	case errors.As(err, &header) && admission.IsProxyHeader(header.RecordHeader[:]):
		return c.unexpectedHeader()
	case errors.As(err, &header) && header.Conn != nil:
		_, _ = io.WriteString(t.socket, unexpectedMessage) // the connection ends in any case
		return c.loginFailed("TLS", errors.New("the client does not speak TLS; check its security.protocol"))
	case err != nil:
		return c.loginFailed("TLS", security.Explain(err))
	case c.login != nil:
		c.allowForLogin(saslTimeout)
		return nil
	}
	who, err := c.listener.security.Peer(t.ConnectionState())
	if err != nil {
		return c.loginFailed("TLS", err)
	}
	if err := c.countLogin(who); err != nil {
		return err
	}
	c.loggedIn(who)
	return nil
}
