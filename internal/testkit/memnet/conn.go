package memnet

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

// Window is how many bytes one direction of a connection holds that were
// written and not read. A write waits while the window is full.
const Window = 256 << 10

// limitedSegment is the most bytes that arrive at once from a host with a limited rate.
const limitedSegment = 16 << 10

var errReset = os.NewSyscallError("read", syscall.ECONNRESET)

// segment is the bytes of one write, or the end of a stream.
type segment struct {
	data    []byte
	err     error     // io.EOF or errReset in the last segment
	arrival time.Time // zero while the link holds the segment back
}

// stream is one direction of a connection.
type stream struct {
	from, to *Host
	back     *stream // the other direction
	queue    []segment
	size     int       // bytes in queue
	busyTo   time.Time // when its last byte leaves a host with a limited rate
	stalled  bool
	closed   bool // by the reader
	readable signal
	writable signal
}

func (s *stream) link() link { return link{s.from.name, s.to.name} }

// notify wakes all calls on the reader's end of the connection.
func (s *stream) notify() {
	s.readable.notify()
	s.back.writable.notify()
}

// last returns the segment that ends the stream, or the zero segment.
func (s *stream) last() segment {
	if n := len(s.queue); n > 0 && s.queue[n-1].err != nil {
		return s.queue[n-1]
	}
	return segment{}
}

func (s *stream) send(seg segment) {
	if s.last().err == nil {
		s.queue = append(s.queue, seg)
		s.size += len(seg.data)
		if mtu, ok := s.from.network.mtu[s.link()]; ok && len(seg.data) > mtu {
			s.stalled = true
		}
		s.transmit()
	}
}

// transmit gives the segments that were held back their time of arrival, if the
// link works.
func (s *stream) transmit() {
	n := s.from.network
	if s.stalled || n.cut[s.link()] {
		return
	}
	arrival := time.Now().Add(n.delay(s.link()))
	first := len(s.queue)
	for first > 0 && s.queue[first-1].arrival.IsZero() {
		first--
	}
	for i := first; i < len(s.queue); i++ {
		s.queue[i].arrival = arrival.Add(s.occupy(len(s.queue[i].data)))
	}
	s.readable.notifyAt(arrival)
	s.back.writable.notifyAt(arrival)
}

// occupy returns the time until so many more bytes have left the sender.
func (s *stream) occupy(size int) time.Duration {
	n := s.from.network
	rate := n.rate[s.from.name]
	if rate == 0 {
		return 0
	}
	now, busy := time.Now(), 1
	for _, other := range n.streams {
		if other != s && other.from == s.from && other.busyTo.After(now) {
			busy++
		}
	}
	wait := max(0, s.busyTo.Sub(now)) + time.Duration(size*busy)*time.Second/time.Duration(rate)
	s.busyTo = now.Add(wait)
	return wait
}

// receive moves bytes that have arrived into p.
func (s *stream) receive(p []byte) (n int) {
	for n < len(p) && len(s.queue) > 0 && s.queue[0].err == nil && passed(s.queue[0].arrival) {
		first := &s.queue[0]
		copied := copy(p[n:], first.data)
		n += copied
		if first.data = first.data[copied:]; len(first.data) == 0 {
			s.queue = slices.Delete(s.queue, 0, 1)
		}
	}
	s.size -= n
	s.writable.notify()
	return n
}

func (s *stream) dropUnsent() {
	s.queue = slices.DeleteFunc(s.queue, func(seg segment) bool { return seg.arrival.IsZero() })
}

func (s *stream) reset() {
	s.queue, s.size = []segment{{err: errReset, arrival: time.Now()}}, 0
	s.notify()
}

// closeReader closes the reader's end of the connection.
func (s *stream) closeReader() {
	if s.closed {
		return
	}
	s.closed = true
	n := s.to.network
	n.streams = slices.DeleteFunc(n.streams, func(other *stream) bool { return other == s })
	if !s.to.off {
		s.back.send(segment{err: io.EOF})
	}
	s.notify()
}

// conn is one end of a connection. It is a net.Conn.
type conn struct {
	network       *Network
	in, out       *stream
	local, remote netip.AddrPort
	readDeadline  time.Time
	writeDeadline time.Time
	writing       bool // concurrent writes must not interleave
}

func (c *conn) Read(p []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for s := c.in; ; {
		until := c.readDeadline
		switch {
		case s.closed:
			return 0, c.fail("read", net.ErrClosed)
		case s.to.paused:
			until = time.Time{}
		case passed(c.readDeadline):
			return 0, c.fail("read", os.ErrDeadlineExceeded)
		case len(p) == 0:
			return 0, nil
		case len(s.queue) == 0:
		case !passed(s.queue[0].arrival):
			until = earlier(until, s.queue[0].arrival)
		case errors.Is(s.queue[0].err, io.EOF):
			return 0, io.EOF
		case s.queue[0].err != nil:
			return 0, c.fail("read", s.queue[0].err)
		default:
			return s.receive(p), nil
		}
		c.network.wait(&s.readable, until, nil)
	}
}

func (c *conn) Write(p []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for c.writing {
		c.network.wait(&c.out.writable, time.Time{}, nil)
	}
	c.writing = true
	n, err := c.write(p)
	c.writing = false
	c.out.writable.notify()
	return n, err
}

func (c *conn) write(p []byte) (n int, _ error) {
	for s := c.out; ; {
		peerGone := c.in.last().arrival
		until := earlier(c.writeDeadline, peerGone)
		switch {
		case c.in.closed:
			return n, c.fail("write", net.ErrClosed)
		case s.from.paused:
			until = time.Time{}
		case passed(c.writeDeadline):
			return n, c.fail("write", os.ErrDeadlineExceeded)
		case passed(peerGone):
			return n, c.fail("write", os.NewSyscallError("write", syscall.EPIPE))
		case len(p) == 0:
			return 0, nil
		case s.size < Window:
			part := p[n:min(len(p), n+Window-s.size)]
			if c.network.rate[s.from.name] > 0 {
				part = part[:min(len(part), limitedSegment)]
			}
			s.send(segment{data: bytes.Clone(part)})
			if n += len(part); n == len(p) {
				return n, nil
			}
			continue
		}
		c.network.wait(&s.writable, until, nil)
	}
}

func (c *conn) fail(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.in.closeReader()
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.readDeadline = t
	c.in.readable.notifyAt(t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	c.writeDeadline = t
	c.out.writable.notifyAt(t)
	return nil
}
