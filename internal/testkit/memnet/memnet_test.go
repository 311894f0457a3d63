package memnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// pair is a connection from host a to the listener of host b.
type pair struct {
	*testing.T
	*Network
	a, b      *Host
	listener  net.Listener
	near, far net.Conn
}

func (p *pair) is(err, want error) {
	p.Helper()
	if !errors.Is(err, want) {
		p.Fatalf("error %v, want %v", err, want)
	}
}

func (p *pair) dial(want error) net.Conn {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.Context(), time.Minute)
	defer cancel()
	c, err := p.a.Dial(ctx, "tcp", "b:1")
	p.is(err, want)
	return c
}

func (p *pair) connect() (near, far net.Conn) {
	p.Helper()
	near = p.dial(nil)
	far, err := p.listener.Accept()
	p.is(err, nil)
	return near, far
}

func (p *pair) write(c net.Conn, text string, want error) {
	p.Helper()
	c.SetWriteDeadline(time.Now().Add(time.Minute))
	_, err := io.WriteString(c, text)
	p.is(err, want)
}

func (p *pair) read(c net.Conn, text string, want error) {
	p.Helper()
	c.SetReadDeadline(time.Now().Add(time.Minute))
	buf := make([]byte, 100)
	n, err := c.Read(buf)
	p.is(err, want)
	if string(buf[:n]) != text {
		p.Fatalf("read %q, want %q", buf[:n], text)
	}
}

func TestNetwork(t *testing.T) {
	silence := os.ErrDeadlineExceeded
	for name, test := range map[string]func(p *pair){
		"close delivers what was written": func(p *pair) {
			p.write(p.near, "x", nil)
			p.near.Close()
			p.read(p.far, "x", nil)
			p.read(p.far, "", io.EOF)
			p.write(p.far, "y", syscall.EPIPE)
			p.read(p.near, "", net.ErrClosed)
		},
		"ports": func(p *pair) {
			_, err := p.b.Listen("tcp", "10.0.0.2:1")
			p.is(err, syscall.EADDRINUSE)
			_, err = p.a.Listen("tcp", "b:2")
			p.is(err, syscall.EADDRNOTAVAIL)
			waiting := p.dial(nil)
			p.listener.Close()
			p.read(waiting, "", io.EOF)
			p.dial(syscall.ECONNREFUSED)
		},
		"latency keeps the order": func(p *pair) {
			start, delay := time.Now(), 3*time.Second
			p.SetLatency(func(_, _ string) time.Duration { delay -= time.Second; return delay })
			p.write(p.near, "x", nil)
			p.write(p.near, "y", nil)
			p.read(p.far, "xy", nil)
			if took := time.Since(start); took != 2*time.Second {
				p.Fatalf("took %v", took)
			}
		},
		"a full window blocks": func(p *pair) {
			p.write(p.near, string(make([]byte, Window)), nil)
			p.write(p.near, "x", silence)
		},
		"concurrent writes stay whole": func(p *pair) {
			const size = 3 * Window
			go p.near.Write(bytes.Repeat([]byte{1}, size))
			go p.near.Write(bytes.Repeat([]byte{2}, size))
			for range 2 {
				got := make([]byte, size)
				io.ReadFull(p.far, got)
				if bytes.Count(got, got[:1]) != size {
					p.Error("the writes are mixed")
				}
			}
		},
		"a new deadline wakes a read": func(p *pair) {
			time.AfterFunc(time.Second, func() { p.far.SetDeadline(time.Unix(1, 0)) })
			_, err := p.far.Read(make([]byte, 1))
			p.is(err, silence)
		},
		"a cut has one direction": func(p *pair) {
			p.Cut("b", "a")
			p.write(p.near, "x", nil)
			p.read(p.far, "x", nil)
			p.write(p.far, "y", nil)
			p.read(p.near, "", silence)
			p.dial(context.DeadlineExceeded)
			time.AfterFunc(time.Second, p.HealAll)
			p.dial(nil)
			p.read(p.near, "y", nil)
		},
		"a new connection overtakes a stalled one": func(p *pair) {
			p.Stall("a", "b")
			p.write(p.near, "old", nil)
			p.near.Close()
			near, far := p.connect()
			p.write(near, "new", nil)
			p.read(far, "new", nil)
			p.read(p.far, "", silence)
			p.Heal("a", "b")
			p.read(p.far, "old", nil)
		},
		"a large write stalls only its connection": func(p *pair) {
			p.DropLarge("a", "b", 3)
			p.write(p.near, "big", nil)
			p.read(p.far, "big", nil)
			p.write(p.near, "large", nil)
			p.write(p.near, "x", nil)
			p.read(p.far, "", silence)
			near, far := p.connect()
			p.write(near, "new", nil)
			p.read(far, "new", nil)
			p.write(far, "large", nil)
			p.read(near, "large", nil)
			p.Heal("a", "b")
			p.write(p.near, "large", nil)
			p.read(p.far, "largexlarge", nil)
		},
		"connections share a rate": func(p *pair) {
			near, far := p.connect()
			p.SetRate("a", 1)
			start := time.Now()
			p.write(p.near, "0123456789", nil)
			p.write(near, "x", nil)
			p.read(far, "x", nil)
			small := time.Since(start)
			p.read(p.far, "0123456789", nil)
			if large := time.Since(start); small != 2*time.Second || large != 10*time.Second {
				p.Fatalf("took %v and %v", small, large)
			}
		},
		"reset": func(p *pair) {
			p.write(p.near, "x", nil)
			p.Reset("b", "a")
			p.read(p.far, "", syscall.ECONNRESET)
			p.read(p.near, "", syscall.ECONNRESET)
		},
		"pause": func(p *pair) {
			p.b.Pause()
			p.dial(nil)
			go p.far.Write([]byte("x"))
			p.read(p.near, "", silence)
			p.b.Resume()
			p.read(p.near, "x", nil)
		},
		"kill": func(p *pair) {
			p.b.Kill()
			p.read(p.near, "", io.EOF)
			p.dial(syscall.ECONNREFUSED)
			_, err := p.Host("b").Listen("tcp", ":1")
			p.is(err, nil)
			p.listener.Close()
			p.dial(nil)
			_, err = p.b.Dial(p.Context(), "tcp", "b:1")
			p.is(err, net.ErrClosed)
		},
		"power loss": func(p *pair) {
			p.Isolate("b")
			p.write(p.far, "lost", nil)
			p.b.PowerOff()
			p.HealAll()
			p.read(p.near, "", silence)
			p.dial(context.DeadlineExceeded)
			p.Host("b")
			p.read(p.near, "", syscall.ECONNRESET)
			p.dial(syscall.ECONNREFUSED)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := New()
				p := &pair{T: t, Network: n, a: n.Host("a"), b: n.Host("b")}
				var err error
				p.listener, err = p.b.Listen("tcp", ":1")
				p.is(err, nil)
				p.near, p.far = p.connect()
				test(p)
			})
		})
	}
}
