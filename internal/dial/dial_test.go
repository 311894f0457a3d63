package dial

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// world is a resolver with one answer for all names, and a network in which the last part of an
// address says what it does: 1 to 9 answer with their address, 10 refuses, 11 accepts and says
// nothing, and all others are silent.
type world struct {
	*testing.T
	dialer *Dialer

	mu      sync.Mutex
	ips     []string
	delay   time.Duration
	failure error
	lookUps int
	open    map[net.Conn]bool
}

var errNoServer = &net.DNSError{Err: "i/o timeout", Name: "n", IsTimeout: true}

func inWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, open: map[net.Conn]bool{}}
		w.dialer = New(w.lookUp, w.connect)
		test(w)
		<-time.After(lookUpTimeout)
		if len(w.open) > 0 {
			t.Errorf("%d connections are left open", len(w.open))
		}
	})
}

func (w *world) resolves(delay time.Duration, failure error, ips ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.delay, w.failure, w.ips = delay, failure, ips
}

func (w *world) lookUp(ctx context.Context, _ string) (found []net.IPAddr, _ error) {
	w.mu.Lock()
	delay, failure, ips := w.delay, w.failure, w.ips
	w.lookUps++
	w.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return nil, errNoServer
	}
	for _, ip := range ips {
		found = append(found, net.IPAddr{IP: net.ParseIP(ip)})
	}
	return found, failure
}

type testConn struct {
	net.Conn
	w *world
}

func (c testConn) Close() error {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	delete(c.w.open, c.Conn)
	return c.Conn.Close()
}

func (w *world) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	at, _ := net.ResolveTCPAddr(network, addr)
	kind := at.IP[len(at.IP)-1]
	switch {
	case kind == 10:
		return nil, &net.OpError{Op: "dial", Net: network, Addr: at, Err: syscall.ECONNREFUSED}
	case kind > 11:
		<-ctx.Done()
		return nil, &net.OpError{Op: "dial", Net: network, Addr: at, Err: os.ErrDeadlineExceeded}
	}
	near, far := net.Pipe()
	if kind < 10 {
		go io.WriteString(far, at.IP.String())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open[near] = true
	return testConn{near, w}, nil
}

func hear(ctx context.Context, conn net.Conn) (string, error) {
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Now()) })()
	b := make([]byte, 64)
	n, err := conn.Read(b)
	return string(b[:n]), err
}

// attempt has the deadline of a voter, and returns who has answered.
func (w *world) attempt() (string, error) {
	ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second)
	defer cancel()
	conn, err := w.dialer.Dial(ctx, "tcp", "n:9092")
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return hear(ctx, conn)
}

func (w *world) reaches(want string, attempts int) {
	w.Helper()
	var got string
	var err error
	for range attempts {
		if got, err = w.attempt(); got == want {
			return
		}
	}
	w.Fatalf("after %d attempts: %q, %v; want %s", attempts, got, err, want)
}

func TestASlowLookUpServesALaterAttempt(t *testing.T) {
	inWorld(t, func(w *world) {
		w.resolves(5*time.Second, nil, "10.0.0.1")
		if _, err := w.attempt(); StepOf(err) != LookUp || !errors.Is(err, ErrNoAnswerYet) || !errors.Is(err, context.DeadlineExceeded) {
			w.Fatalf("the first attempt: %v", err)
		}
		w.reaches("10.0.0.1", 2)
		if w.lookUps != 1 {
			w.Errorf("%d look-ups for one answer", w.lookUps)
		}
		w.reaches("10.0.0.1", 1)
	})
}

func TestASlowLookUpDoesNotUseUpTheOnlyAttempt(t *testing.T) {
	inWorld(t, func(w *world) {
		open := func(ctx context.Context) (net.Conn, error) { return w.dialer.Dial(ctx, "tcp", "n:9092") }
		w.resolves(time.Hour, nil)
		if _, err := Within(w.Context(), 7*time.Second, open); StepOf(err) != LookUp {
			w.Errorf("without name servers: %v", err)
		}
		w.resolves(5*time.Second, nil, "10.0.0.1")
		conn, err := Within(w.Context(), 2501*time.Millisecond, func(ctx context.Context) (net.Conn, error) {
			return Broker(ctx, w.dialer.Dial, "n:9092", func(ctx context.Context, socket net.Conn) (net.Conn, error) {
				<-time.After(10 * time.Millisecond) // more than the answer leaves of the second attempt
				return socket, ctx.Err()
			})
		})
		if err != nil {
			w.Fatal(err)
		}
		conn.Close()
	})
}

func TestEachAddressIsTried(t *testing.T) {
	var many []string
	for i := range 20 {
		many = append(many, fmt.Sprintf("2001:db8::%x", 20+i))
	}
	for name, c := range map[string]struct {
		first    []string
		attempts int
	}{
		"silent":                       {[]string{"10.0.0.12"}, 1},
		"refusing":                     {[]string{"10.0.0.10"}, 1},
		"IPv6 is silent":               {many[:2], 1},
		"more than one attempt can do": {many, 3},
		"accepts and says nothing":     {[]string{"10.0.0.11"}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.resolves(0, nil, append(c.first[:len(c.first):len(c.first)], "10.0.0.1")...)
				w.reaches("10.0.0.1", c.attempts)
				w.reaches("10.0.0.1", 1)
			})
		})
	}
}

func TestAddressFamiliesTakeTurns(t *testing.T) {
	inWorld(t, func(w *world) {
		var silent []string
		for i := range 9 { // their head starts are longer than the attempt
			silent = append(silent, "2001:db8::"+string(rune('1'+i))+"f")
		}
		w.resolves(0, nil, append(silent, "10.0.0.1")...)
		w.reaches("10.0.0.1", 1)
	})
}

func TestTheHandshakeIsPartOfTheRace(t *testing.T) {
	inWorld(t, func(w *world) {
		handshake := func(ctx context.Context, socket net.Conn) (net.Conn, error) {
			who, err := hear(ctx, socket)
			if err == nil && who != "10.0.0.1" {
				err = errors.New("a wrong certificate")
			}
			return socket, err
		}
		connect := func(addr string) error {
			ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second)
			defer cancel()
			conn, err := Broker(ctx, w.dialer.Dial, addr, handshake)
			if err == nil {
				conn.Close()
			}
			return err
		}
		w.resolves(0, nil, "10.0.0.11", "10.0.0.2", "10.0.0.1")
		if err := connect("n:9092"); err != nil {
			w.Error(err)
		}
		w.resolves(0, nil, "10.0.0.10", "10.0.0.11")
		for _, addr := range []string{"n:9092", "10.0.0.11:9092"} {
			if err := connect(addr); StepOf(err) != TLS || !strings.Contains(err.Error(), "10.0.0.11:9092") {
				w.Errorf("%s: %v", addr, err)
			}
		}
	})
}

func TestANameMoves(t *testing.T) {
	inWorld(t, func(w *world) {
		w.resolves(0, nil, "10.0.0.1")
		w.reaches("10.0.0.1", 1)
		w.resolves(10*time.Millisecond, nil, "10.0.0.2")
		w.reaches("10.0.0.2", 1)
		w.resolves(0, nil, "10.0.0.12")
		w.attempt()
		w.resolves(time.Second, nil, "10.0.0.3")
		w.reaches("10.0.0.3", 1)
		w.resolves(0, &net.DNSError{Err: "no such host", IsNotFound: true})
		if _, err := w.attempt(); StepOf(err) != LookUp {
			w.Errorf("a name that is gone: %v", err)
		}
	})
}

func TestTheLastAddressServesUntilANameServerDeniesIt(t *testing.T) {
	for now, closed := range map[string]bool{"10.0.0.1": false, "10.0.0.2": true} {
		inWorld(t, func(w *world) {
			w.resolves(0, nil, "10.0.0.1")
			w.reaches("10.0.0.1", 1)
			w.resolves(10*time.Second, errNoServer)
			w.reaches("10.0.0.1", 1)
			conn, err := Broker(w.Context(), w.dialer.Dial, "n:9092", nil)
			if err != nil {
				w.Fatal(err)
			}
			defer conn.Close()
			<-time.After(time.Hour)
			if _, err := hear(w.Context(), conn); err != nil {
				w.Fatalf("without name servers: %v", err)
			}
			w.resolves(0, nil, now)
			ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
			defer cancel()
			if _, err := hear(ctx, conn); errors.Is(err, io.ErrClosedPipe) != closed {
				w.Errorf("the name has %s: %v", now, err)
			}
		})
	}
}

func TestOnlyACertainRefusalCounts(t *testing.T) {
	inWorld(t, func(w *world) {
		want := func(refused bool, step Step) {
			w.Helper()
			_, err := w.attempt()
			if errors.Is(err, syscall.ECONNREFUSED) != refused || Blocked(err) == refused || StepOf(err) != step || !strings.Contains(err.Error(), "10.0.0.10:9092") {
				w.Errorf("want refused=%t at the %s: %v", refused, step, err)
			}
		}
		w.resolves(0, nil, "10.0.0.10", "10.0.0.12")
		want(false, Connection)
		w.resolves(0, nil, "10.0.0.10")
		want(true, Connection)
		w.resolves(0, errNoServer)
		want(false, LookUp)
		w.resolves(time.Minute, nil, "10.0.0.1")
		want(false, LookUp)
	})
}

func TestNamesHaveALimit(t *testing.T) {
	d := New(nil, nil)
	for i := range 2 * maxNames {
		d.find("kept")
		d.find(fmt.Sprint(i))
	}
	if len(d.names) != maxNames || d.names["0"] != nil || d.names["kept"] == nil {
		t.Errorf("%d names, or the wrong ones", len(d.names))
	}
}

func TestPeers(t *testing.T) {
	inWorld(t, func(w *world) {
		var log bytes.Buffer
		start := time.Now()
		p := &Peers{Elapsed: func() time.Duration { return time.Since(start) }, Log: slog.New(slog.NewTextHandler(&log, nil))}
		attempts := func(n int, ip string) {
			w.resolves(0, nil, ip)
			for range n {
				ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second)
				if conn, err := p.Dial("n:9092", func() (net.Conn, error) { return w.dialer.Dial(ctx, "tcp", "n:9092") }); err == nil {
					hear(ctx, conn)
					conn.Close()
				}
				cancel()
			}
		}
		want := func(text string, lines int) {
			w.Helper()
			if got := fmt.Sprint(p.Failures(true)); !strings.Contains(got, text) || strings.Count(log.String(), "\n") != lines {
				w.Errorf("want %q and %d lines: %s\n%s", text, lines, got, &log)
			}
		}
		attempts(2, "10.0.0.12")
		want("[]", 0)
		attempts(10, "10.0.0.12")
		want("the connection for n:9092 fails: dial tcp 10.0.0.12:9092", 1)
		attempts(1, "10.0.0.11")
		want("nothing answers", 1)
		attempts(1, "10.0.0.1")
		want("[]", 2)
		attempts(10, "10.0.0.12")
		<-time.After(time.Minute) // the node no longer needs this peer
		want("[]", 3)
	})
}
