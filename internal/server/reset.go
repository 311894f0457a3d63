package server

import (
	"errors"
	"net"
	"sync/atomic"

	"ottla/internal/api"
)

// fresh is a connection of a client that has had no answer but to ApiVersions. It ends with a TCP
// reset, also if the process dies. franz-go takes an orderly end of such a connection for a missing
// login or missing TLS, and fails its records. All clients retry after a reset.
//
// The end is orderly if trying again would not help, so that the client says what is wrong.
//
// Rejected: a reset for every connection. It discards the answers that are still on their way.
type fresh struct {
	socket lingerer
	is     atomic.Bool
}

type lingerer interface{ SetLinger(seconds int) error }

// resetOnClose is called for each accepted connection, so it also covers those that a limit refuses.
func (l *listener) resetOnClose(accepted net.Conn) {
	if socket, ok := accepted.(lingerer); ok && l.kind != api.OnController {
		_ = socket.SetLinger(0) // a failure means it is closed
	}
}

func (f *fresh) init(accepted net.Conn) {
	f.socket, _ = accepted.(lingerer)
	f.is.Store(f.socket != nil)
}

// end makes the close orderly. Any goroutine may call it.
func (f *fresh) end() {
	if f.is.Load() && f.is.Swap(false) {
		_ = f.socket.SetLinger(-1) // a failure means it is closed
	}
}

// resets tells whether the connection is to end with a reset.
func (c *conn) resets(reason error) bool {
	if !c.fresh.is.Load() || c.listener.kind == api.OnController {
		return false
	}
	var f *fault
	if errors.As(reason, &f) {
		return f.passing
	}
	return c.server.closing.Load() || errors.Is(reason, errSentAway) || errors.Is(reason, errNoRoom)
}

// crowding returns a fault for a connection that has to make room for others.
func crowding(reason string) error { return &fault{reason: reason, kind: reason, passing: true} }
