package httpserver

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/budgets"
	"ottla/internal/config"
	"ottla/internal/health"
	"ottla/internal/testkit/budgettest"
	"ottla/internal/testkit/memnet"
)

const (
	probe   = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"
	scrape  = "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n"
	request = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"
)

// rig is a server with 64 connections, on a simulated network and clock.
type rig struct {
	*testing.T
	*Server
	host *memnet.Host
}

// simulate runs a test with a service that reads its body, and then works for so long.
func simulate(t *testing.T, work time.Duration, test func(rig)) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New().Host("node")
		l, err := host.Listen("tcp", "node:80")
		if err != nil {
			t.Fatal(err)
		}
		service := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, err := io.ReadAll(r.Body); err != nil {
				w.WriteHeader(http.StatusBadRequest)
			}
			select {
			case <-time.After(work):
			case <-r.Context().Done():
			}
		})
		o := testOptions(t, nil)
		o.Config, o.Metrics = config.HTTP{PossibleConnections: 64, BorrowedConnections: 10}, service
		s := Serve(l, o)
		s.Mount("/", service, func() {})
		test(rig{t, s, host})
		s.Unmount()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s.Close(ctx)
	})
}

func (r rig) dial(sent string) net.Conn {
	c, err := r.host.Dial(r.Context(), "tcp", "node:80")
	if err != nil {
		r.Fatal(err)
	}
	io.WriteString(c, sent)
	return c
}

// status sends more, and returns 0 if no response comes in time.
func status(c net.Conn, more string, timeout time.Duration) int {
	c.SetDeadline(time.Now().Add(timeout))
	io.WriteString(c, more)
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

func (r rig) want(c net.Conn, more string, timeout time.Duration, want int) {
	r.Helper()
	if got := status(c, more, timeout); got != want {
		r.Errorf("status %d, want %d", got, want)
	}
}

func TestEachRequestOfABurstIsAnswered(t *testing.T) {
	simulate(t, 100*time.Millisecond, func(r rig) {
		var all sync.WaitGroup
		for range 1000 {
			c := r.dial("")
			all.Go(func() {
				<-time.After(time.Second) // as for a handshake
				if got := status(c, request, 10*time.Second); got != http.StatusOK && got != http.StatusServiceUnavailable {
					r.Errorf("status %d", got)
				}
			})
		}
		all.Wait()
	})
}

func TestDescriptorsAreBorrowedOnlyWhileNeeded(t *testing.T) {
	simulate(t, 0, func(r rig) {
		var open []net.Conn
		for range 56 {
			open = append(open, r.dial(""))
		}
		for i, want := range []int64{2, 1, 0, 0} {
			synctest.Wait()
			if got := r.conns.borrowed.Load(); got != want {
				r.Errorf("%d connections borrow %d descriptors, want %d", len(open)-i, got, want)
			}
			open[i].Close()
		}
	})
}

func TestHealthNamesEvictedClients(t *testing.T) {
	simulate(t, 0, func(r rig) {
		monitor := budgettest.Monitor(r.Budgets)
		for range 64 {
			r.dial("")
		}
		r.want(r.dial(""), probe, time.Minute, http.StatusOK)
		budgettest.Want(r, monitor, budgets.HTTPConnections, health.StateProblem, "")
	})
}

// The chart gives a probe 10 s.
func TestHealthHasItsPlace(t *testing.T) {
	for name, sent := range map[string]string{
		"nothing":            "",
		"half a request":     "GET /metrics HTTP/1.1\r\nHost: x\r\nX-Slow: ",
		"half a body":        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n",
		"a finished request": probe,
		"many requests":      strings.Repeat(probe, 10),
		"slow requests":      request,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, time.Minute, func(r rig) {
				for range maxScrapes {
					r.dial(scrape)
				}
				for range 300 { // fills the backlog
					r.dial(sent)
				}
				r.want(r.dial(""), probe, 9*time.Second, http.StatusOK)
			})
		})
	}
}

// Requests keep their connections while they wait or run, and get new time for their bodies.
func TestWorkIsKept(t *testing.T) {
	simulate(t, 2*bodyTimeout, func(r rig) {
		var held []net.Conn
		for range defaultRequests + 1 {
			held = append(held, r.dial("POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9000\r\n\r\n"+strings.Repeat("x", 9000)))
		}
		for range 200 {
			r.dial("")
		}
		for _, c := range held {
			r.want(c, "", time.Minute, http.StatusOK)
		}
	})
}

func TestFullQueue(t *testing.T) {
	simulate(t, time.Minute, func(r rig) {
		var last net.Conn
		for range cap(r.queue.admitted) {
			last = r.dial(request)
			synctest.Wait()
		}
		monitor := budgettest.Monitor(r.Budgets)
		budgettest.Want(r, monitor, budgets.HTTPConnections, health.StateWarning, "")
		r.want(r.dial(""), request, time.Second, http.StatusServiceUnavailable)
		budgettest.Want(r, monitor, budgets.HTTPConnections, health.StateProblem, "")
		metrics := r.dial(scrape)
		r.want(last, "", maxWait+time.Second, http.StatusServiceUnavailable)
		budgettest.Want(r, monitor, budgets.HTTPServiceRequests, health.StateProblem, "")
		r.want(metrics, "", time.Minute, http.StatusOK)
	})
}

func TestOnlyTheBodyMustComeSoon(t *testing.T) {
	simulate(t, 0, func(r rig) {
		c := r.dial("")
		<-time.After(30 * time.Second)
		r.want(c, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n", bodyTimeout+time.Second, http.StatusBadRequest)
	})
}

func TestIdleConnectionOutlivesPools(t *testing.T) {
	simulate(t, 0, func(r rig) {
		c := r.dial("")
		r.want(c, request, time.Second, http.StatusOK)
		<-time.After(10 * time.Minute)
		r.want(c, request, time.Second, http.StatusOK)
		<-time.After(defaultIdle + time.Second)
		r.want(c, request, time.Second, 0)
	})
}

func TestFailedHandshakesAreReported(t *testing.T) {
	for sent, want := range map[string]bool{"": false, probe: true} {
		client, server := net.Pipe()
		go func() {
			io.WriteString(client, sent)
			client.Close()
		}()
		reported := false
		o := Options{LoginFailed: func(netip.Addr, string, error) { reported = true }}
		o.reportHandshake(tls.Server(server, new(tls.Config)))
		if reported != want {
			t.Errorf("%q is reported: %t", sent, reported)
		}
	}
}
