//go:build unix

package socket

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"ottla/internal/testkit/race"
)

// pair returns both ends of a connection. wrap is applied to the first.
func pair(t *testing.T, wrap func(net.Conn) net.Conn) (net.Conn, *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ours, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	peer, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ours.Close(); peer.Close() })
	return wrap(ours), peer.(*net.TCPConn)
}

func TestBytesArriveThroughAFullSocket(t *testing.T) {
	ours, theirs := pair(t, Wrap)
	ours.(*conn).SetWriteBuffer(16 << 10)
	sent := make([]byte, 4<<20)
	rand.NewChaCha8([32]byte{}).Read(sent)
	go func() {
		for part := range slices.Chunk(sent, 1<<20) {
			for piece := range slices.Chunk(part, largeBytes-1) {
				ours.Write(piece)
			}
		}
		ours.Write(sent)
		ours.Close()
	}()
	if got, err := io.ReadAll(Wrap(theirs)); err != nil || !bytes.Equal(got, slices.Concat(sent, sent)) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	read := func(c net.Conn) error { _, err := c.Read(make([]byte, 1)); return err }
	write := func(c net.Conn) error { _, err := c.Write(make([]byte, 1)); return err }
	reset := func(c net.Conn, peer *net.TCPConn) error { peer.SetLinger(0); peer.Close(); return read(c) }
	ports := regexp.MustCompile(`:\d+`)
	for want, fail := range map[error]func(net.Conn, *net.TCPConn) error{
		io.EOF:                 func(c net.Conn, peer *net.TCPConn) error { peer.Close(); return read(c) },
		net.ErrClosed:          func(c net.Conn, _ *net.TCPConn) error { go c.Close(); return read(c) },
		os.ErrDeadlineExceeded: func(c net.Conn, _ *net.TCPConn) error { c.SetDeadline(time.Unix(1, 0)); return write(c) },
		syscall.ECONNRESET:     reset,
		syscall.EPIPE:          func(c net.Conn, peer *net.TCPConn) error { reset(c, peer); return write(c) },
	} {
		plain, got := fail(pair(t, func(c net.Conn) net.Conn { return c })), fail(pair(t, Wrap))
		if !errors.Is(got, want) || ports.ReplaceAllString(got.Error(), "") != ports.ReplaceAllString(plain.Error(), "") || os.IsTimeout(got) != os.IsTimeout(plain) {
			t.Errorf("%v, want %v", got, plain)
		}
	}
}

func TestCallsAllocateNothing(t *testing.T) {
	ours, peer := pair(t, Wrap)
	race.Skip(t)
	theirs, b := Wrap(peer), make([]byte, 1)
	if n := testing.AllocsPerRun(100, func() { ours.Write(b); theirs.Read(b) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
