package broker

import (
	"errors"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"syscall"
)

// trialListen returns an Env.Listen that binds an address only for a moment. The process that
// still serves the node may have it, or need it for a restart.
func trialListen(env Env) func(network, addr string) (net.Listener, error) {
	return func(network, addr string) (net.Listener, error) {
		l, err := env.Listen(network, addr)
		switch {
		case err == nil:
			return &trialListener{addr: l.Addr(), closed: make(chan struct{})}, l.Close()
		case !isInUse(err):
			return nil, err
		}
		env.Log.Warn("the address " + addr + " is in use; the stop of the running node must free it")
		return &trialListener{addr: net.TCPAddrFromAddrPort(netip.AddrPort{}), closed: make(chan struct{})}, nil
	}
}

func isInUse(err error) bool {
	const inUseOnWindows = syscall.Errno(10048)
	return errors.Is(err, syscall.EADDRINUSE) || runtime.GOOS == "windows" && errors.Is(err, inUseOnWindows)
}

// trialListener accepts nothing.
type trialListener struct {
	addr    net.Addr
	closed  chan struct{}
	closing sync.Once
}

func (l *trialListener) Addr() net.Addr { return l.addr }

func (l *trialListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l *trialListener) Close() error {
	l.closing.Do(func() { close(l.closed) })
	return nil
}
