//go:build unix

package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// largeBytes take longer to handle than the monitor takes to wake.
const largeBytes = 128 << 10

// Wrap returns a connection with the same methods, and any other than a TCP connection as it is.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	wrapped := &conn{TCPConn: tcp, raw: raw}
	wrapped.reading.try, wrapped.writing.try = wrapped.reading.read, wrapped.writing.write
	return wrapped
}

type conn struct {
	*net.TCPConn
	raw              syscall.RawConn
	reading, writing call
}

// call is the running read or write of a connection. Its fields take the place of a closure, which would be allocated each time.
type call struct {
	mu sync.Mutex
	// try returns false if it must wait for the socket.
	try func(fd uintptr) bool
	b   []byte
	n   int
	err error
}

func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	return c.run("read", &c.reading, b, c.raw.Read)
}

func (c *conn) Write(b []byte) (int, error) {
	if len(b) > largeBytes {
		return c.TCPConn.Write(b)
	}
	return c.run("write", &c.writing, b, c.raw.Write)
}

// run gives its errors the form that those of a net.TCPConn have.
func (c *conn) run(op string, call *call, b []byte, repeat func(try func(uintptr) bool) error) (int, error) {
	call.mu.Lock()
	defer call.mu.Unlock()
	call.b, call.n, call.err = b, 0, nil
	err := repeat(call.try)
	call.b = nil
	switch {
	case err != nil: // a deadline, or Close
		err = errors.Unwrap(err)
	case call.err == nil || errors.Is(call.err, io.EOF):
		return call.n, call.err
	default:
		err = os.NewSyscallError(op, call.err)
	}
	return call.n, &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

func (c *call) read(fd uintptr) bool {
	var again bool
	c.n, again, c.err = Read(fd, c.b)
	return !again
}

func (c *call) write(fd uintptr) bool {
	for c.n < len(c.b) && c.err == nil {
		switch n, err := write(fd, c.b[c.n:]); {
		case err == nil:
			c.n += n
		case errors.Is(err, syscall.EAGAIN):
			return false
		case !errors.Is(err, syscall.EINTR):
			c.err = err
		}
	}
	return true
}

// CanRead tells whether this system has Read.
const CanRead = true

// Read reads from the descriptor of a socket, and does not wait. again is true if there are no bytes yet.
func Read(fd uintptr, b []byte) (n int, again bool, err error) {
	for {
		switch n, err = read(fd, b); {
		case err == nil && n == 0:
			return 0, false, io.EOF
		case err == nil:
			if n > largeBytes {
				WakeMonitor()
			}
			return n, false, nil
		case errors.Is(err, syscall.EAGAIN):
			return 0, true, nil
		case !errors.Is(err, syscall.EINTR):
			return 0, false, err
		}
	}
}
