package server

import (
	"net"
	"time"

	"ottla/internal/xsync"
)

// mute sends the responses that are ready and then reads nothing for a throttle
// time (KIP-219). The connection holds no memory of the budget meanwhile. Parked
// replies still leave.
func (c *conn) mute(d time.Duration) error {
	if err := c.out.flush(); err != nil {
		return err
	}
	c.touch()
	c.enter(muted)
	xsync.Sleep(c.ctx, d)
	c.clock = time.Time{}
	if c.ctx.Err() != nil {
		return errShutdown // or it was killed, and has its reason
	}
	return nil
}

// throttle applies the connection rates to a connection that the limits have
// counted (KIP-612). The rates of broker and listener pause the listener. Above the
// rate of its address the connection is held unread and then closed, and refused is
// true.
func (l *listener) throttle(accepted net.Conn, p *permit) (refused bool) {
	quotas := l.server.options.Quotas
	if quotas == nil {
		return false
	}
	var hold time.Duration
	if l.kind == clients {
		hold = quotas.Connect(p.address)
	}
	if hold > 0 {
		l.server.running.Go(func() {
			xsync.Sleep(l.server.ctx, hold)
			_ = accepted.Close() // the error has no receiver
			l.limits.give(p)
		})
		return true
	}
	xsync.Sleep(l.server.ctx, quotas.Accept(l.config.Name, l.protected || l.kind != clients))
	return false
}
