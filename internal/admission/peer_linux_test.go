package admission

import (
	"errors"
	"net"
	"testing"
	"time"
)

func TestNoHandshakeBeginsForAClientThatLeaves(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	now := time.Unix(1e9, 0)
	h := NewHandshakes(make(Processors, 1), func() time.Time { return now })
	begin := func(waited time.Duration, leaves bool) error {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		s := h.Wrap(server)
		defer s.Close()
		defer s.EndHandshake()
		s.delay = waited
		client.Write([]byte("hello"))
		if leaves {
			client.Close()
		}
		for _, left := peerState(server); left != leaves; _, left = peerState(server) {
		}
		_, err = s.Read(make([]byte, 5))
		return err
	}
	for i, step := range []struct {
		pause, waited  time.Duration
		leaves, begins bool
	}{
		{0, 0, true, false},
		{0, time.Minute, false, true}, // a probe that left at once says nothing about the queue
		{0, time.Minute, true, false},
		{0, time.Minute, false, false},
		{longWait, time.Minute, false, true},
	} {
		now = now.Add(step.pause)
		if err := begin(step.waited, step.leaves); (err == nil) != step.begins {
			t.Errorf("step %d: %v", i, err)
		}
	}
	wantProblem := func(when string, want bool) {
		if w := h.Warnings(1, "SSL"); len(w) != 1 || w[0].RefusesWrites != want {
			t.Errorf("%s: %+v", when, w)
		}
	}
	wantProblem("after one client has given up", false)
	for range manyAbandoned {
		begin(time.Minute, true)
	}
	wantProblem("while clients give up", true)
	now = now.Add(stillAbandoning)
	wantProblem("afterwards", false)
}

func TestWaitForTheStartIsNoOverload(t *testing.T) {
	now := time.Unix(1e9, 0)
	h := NewHandshakes(make(Processors, 1), func() time.Time { return now })
	for _, left := range []bool{true, false} {
		if err := h.admit(h.Wrap(nil), time.Minute, left); errors.Is(err, ErrOverloaded) || h.Warnings(1, "SSL") != nil {
			t.Errorf("a client from before the start: %v, %v", err, h.Warnings(1, "SSL"))
		}
	}
	now = now.Add(longWait)
	if err := h.admit(h.Wrap(nil), time.Minute, true); !errors.Is(err, ErrOverloaded) {
		t.Errorf("a client that has waited after the start: %v", err)
	}
}
