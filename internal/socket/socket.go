// Package socket has TCP connections whose reads and short writes bypass Go's scheduler.
//
// Go's monitor thread sleeps while a process is idle. Each ordinary system call wakes it, in case that the call
// blocks. It then polls until the process is idle again, which costs more than a small request does. A call on a
// socket never blocks, so it needs no monitor.
//
// But the monitor also preempts a goroutine that runs for long, and polls the network meanwhile. So a large read
// wakes it, and so must a caller who may compute for long after a small one. Otherwise the next timer does.
//
// Start reading at Wrap in conn_unix.go.
package socket

import (
	"context"
	"net"
)

// Dial is net.Dialer.DialContext with Wrap.
func Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	return Wrap(conn), err
}
