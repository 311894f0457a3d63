package server

import (
	"cmp"
	"errors"
	"math"
	"net"
	"syscall"
)

// setListening stops a socket from listening, or lets it listen again.
func setListening(l net.Listener, on bool) error {
	socket, ok := l.(*net.TCPListener)
	if !ok {
		return errors.ErrUnsupported
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) {
		if on {
			err = syscall.Listen(int(fd), math.MaxInt32) // the kernel lowers the backlog to somaxconn
		} else {
			err = syscall.Shutdown(int(fd), syscall.SHUT_RD)
		}
	})
	return cmp.Or(closed, err)
}
