package operations

import (
	"context"
	"math/rand/v2"
	"net"
	"sync/atomic"

	"ottla/internal/testkit/memnet"
)

// interruption ends a command early. The zero value lets it run.
type interruption struct {
	// requests is the number of those that it sends before, including the ones of its logins.
	requests int64
	// kill is SIGKILL in place of SIGINT: the command cannot clean up.
	kill bool
}

// drawInterruption prefers small numbers, because most commands send few requests.
func drawInterruption(r *rand.Rand) interruption {
	if r.IntN(2) == 0 {
		return interruption{}
	}
	return interruption{requests: 8 + r.Int64N(16<<r.IntN(5)), kill: r.IntN(2) == 0}
}

// dialer counts the requests of one command.
func (i interruption) dialer(host *memnet.Host, cancel func()) func(context.Context, string, string) (net.Conn, error) {
	var sent atomic.Int64
	count := func() {
		if sent.Add(1) == i.requests {
			cancel()
			if i.kill {
				host.Kill()
			}
		}
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := host.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &countedConn{conn, count}, nil
	}
}

type countedConn struct {
	net.Conn
	count func()
}

func (c *countedConn) Write(p []byte) (int, error) {
	defer c.count()
	return c.Conn.Write(p)
}
