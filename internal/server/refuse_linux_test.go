package server

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"ottla/internal/config"
)

// listenOnFixedPort names the port, as a broker's settings do.
func listenOnFixedPort(t *testing.T, controller bool) *listener {
	for range 100 {
		probe, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		probe.Close()
		if l, err := net.Listen("tcp", probe.Addr().String()); err == nil {
			t.Cleanup(func() { l.Close() })
			return &listener{Listener: l, config: config.Listener{Port: int32(addrPort(l.Addr()).Port()), Controller: controller}}
		}
	}
	t.Fatal("no port stays free")
	return nil
}

func connectTo(l *listener) error {
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return err
	}
	defer near.Close()
	far, err := l.Accept()
	if err != nil {
		return err
	}
	return far.Close()
}

func TestRefuseClients(t *testing.T) {
	clients, quorum := listenOnFixedPort(t, false), listenOnFixedPort(t, true)
	s := &Server{listeners: []*listener{clients, quorum}}
	resume := s.RefuseClients(time.Hour)
	if err := connectTo(clients); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a client gets %v", err)
	}
	if err := errors.Join(connectTo(quorum), resume(), connectTo(clients)); err != nil {
		t.Fatal(err)
	}

	resume = s.RefuseClients(time.Millisecond)
	for tick := time.Tick(time.Millisecond); connectTo(clients) != nil; { // the limit ends the refusal
		<-tick
	}
	if err := resume(); err != nil {
		t.Error(err)
	}
}
