package admission

import (
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestGraceFollowsTheClients(t *testing.T) {
	const places = 100
	var g Grace
	now := time.Unix(1e9, 0)
	want := func(what string, length time.Duration) {
		t.Helper()
		if got := g.Length(now, false); got != length {
			t.Errorf("%s: %v, want %v", what, got, length)
		}
	}
	g.Passed(time.Hour)
	want("while no connection is closed", UsualGrace)
	for range 3 * places {
		g.Closed(now, false, places)
	}
	want("in a flood", minGrace)
	if got := g.Length(now, true); got != UsualGrace {
		t.Errorf("silent connections have left %v for a login", got)
	}
	g.Passed(2 * time.Second)
	g.Passed(time.Millisecond)
	want("after a slow client", 4*time.Second)
	g.Passed(time.Hour)
	want("after a very slow client", maxGrace)
	now = now.Add(forgetGrace)
	want("after the flood", UsualGrace)
}

// arrive returns a socket whose client has sent a byte for each step, and reads all answers.
func arrive(t *testing.T, h *Handshakes, steps int) *Socket {
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close() })
	go client.Write(make([]byte, steps))
	go io.Copy(io.Discard, client)
	return h.Wrap(server)
}

func TestBegunHandshakesGoFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 20
		h := NewHandshakes(make(Processors, 1), time.Now)
		var all sync.WaitGroup
		took := make([]time.Duration, n)
		for i := range n {
			s := arrive(t, h, 2)
			all.Go(func() {
				defer s.EndHandshake()
				s.Read(make([]byte, 1))
				time.Sleep(time.Second)
				s.Write([]byte("signed"))
				signed := time.Now()
				s.Read(make([]byte, 1))
				took[i] = time.Since(signed)
			})
		}
		all.Wait()
		if longest := slices.Max(took); longest > time.Second {
			t.Errorf("a second step has waited for %v of first steps", longest)
		}
		if w := h.Warnings(1, "SSL"); len(w) != 1 || w[0].RefusesWrites {
			t.Errorf("after the burst: %+v", w)
		}
		time.Sleep(keepLate)
		if w := h.Warnings(1, "SSL"); w != nil {
			t.Errorf("a minute later: %+v", w)
		}
	})
}

func TestDelayIsOnlyTheNodesTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := NewHandshakes(make(Processors, 1), time.Now)
		h.processors <- struct{}{}
		s, result := arrive(t, h, 1), make(chan error)
		time.Sleep(time.Minute)
		go func() {
			_, err := s.Read(make([]byte, 1))
			result <- err
		}()
		time.Sleep(time.Second)
		if got := s.Delay(); got != time.Second {
			t.Errorf("in the queue: %v", got)
		}
		s.Close()
		if err := <-result; !errors.Is(err, net.ErrClosed) || len(h.firstSteps) != 0 {
			t.Errorf("after the close: %v, %d slots", err, len(h.firstSteps))
		}
	})
}
