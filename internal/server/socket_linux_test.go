package server

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ottla/internal/api"
)

// countedSocket counts its writes.
type countedSocket struct {
	*net.TCPConn
	writes atomic.Int32
}

func (s *countedSocket) Write(b []byte) (int, error) {
	s.writes.Add(1)
	return s.TCPConn.Write(b)
}

// connectAfter gives the server a socket in which these bytes have already arrived.
func (x *test) connectAfter(sent []byte) (*client, *countedSocket) {
	x.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		x.Fatal(err)
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		x.Fatal(err)
	}
	x.Cleanup(func() { near.Close() })
	far, err := l.AcceptTCP()
	if err != nil {
		x.Fatal(err)
	}
	c, counted := &client{x, near}, &countedSocket{TCPConn: far}
	c.write(sent)
	raw, err := far.SyscallConn()
	if err := errors.Join(err, near.SetDeadline(time.Now().Add(time.Minute)), raw.Read(func(fd uintptr) bool {
		n, err := unix.IoctlGetInt(int(fd), unix.SIOCINQ)
		return err != nil || n == len(sent)
	})); err != nil {
		x.Fatal(err)
	}
	x.pipe.accepted <- counted
	return c, counted
}

// Requests that are larger than the connection's buffer share a write if they have
// arrived. A reply waits neither for the client nor for memory.
func TestLargerRequestsShareAWrite(t *testing.T) {
	for name, c := range map[string]struct {
		sizes             []int
		replyBytes, later int // later: the last bytes follow the earlier replies
		scarce            bool
		writes            int32
	}{
		"all have arrived": {sizes: []int{5000, 10_000, 10, 5000}, writes: 1},
		"a byte is late":   {sizes: []int{5000, 5000, 5000}, later: 1, writes: 2},
		"too large":        {sizes: []int{5000, maxAwaited}, writes: 2},
		"too many replies": {sizes: []int{5000, 5000, 5000, 5000}, replyBytes: maxAwaiting / 2, writes: 2},
		"memory is scarce": {sizes: []int{5000, 5000, 5000}, scarce: true, writes: 3},
	} {
		t.Run(name, func(t *testing.T) {
			x, answer := newTest(t), strings.Repeat("a", c.replyBytes)
			body := func(i int32) []byte { return bytes.Repeat([]byte{byte(i + 1)}, c.sizes[i]) }
			x.produce = func(_ context.Context, r *api.Request) (api.Reply, error) {
				if !bytes.Equal(r.Body, body(r.Header.CorrelationID)) {
					t.Errorf("request %d has other bytes than were sent", r.Header.CorrelationID)
				}
				return reply([]byte(answer)), nil
			}
			x.start()
			if other := (share{budget: x.server.budget}); c.scarce && other.tryTake(other.budget.capacity/2) {
				defer other.give(other.held)
			}
			var all []byte
			last := int32(len(c.sizes) - 1)
			for i := range last + 1 {
				all = append(all, request(testProduce, 3, i, body(i))...)
			}
			client, socket := x.connectAfter(all[:len(all)-c.later])
			for i := range last {
				client.expect(i, answer)
			}
			client.write(all[len(all)-c.later:])
			client.expect(last, answer)
			if got := socket.writes.Load(); got != c.writes {
				t.Errorf("%d writes, want %d", got, c.writes)
			}
		})
	}
}
