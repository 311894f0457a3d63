package server

import (
	"errors"
	"net"
	"strings"
	"time"

	"ottla/internal/acl"
	"ottla/internal/security"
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

// errTooManyLogins gets no answer. Clients give up for good after a refused login, but try again after a closed connection.
var errTooManyLogins = errors.New("a user has reached its quota of connections")

// countLogin applies the user's quota of connections at its first login. A default quota spares
// other nodes, and whoever may change quotas.
func (c *conn) countLogin(who security.Identity) error {
	o := &c.server.options
	user, isUser := strings.CutPrefix(who.Principal, "User:")
	if o.Quotas == nil || !isUser || user == "" || c.principal != "" || c.listener.kind != clients {
		return nil
	}
	a, caller := o.Handler.Authorizer, acl.Caller{Principal: who.Principal, Groups: who.Groups, Host: c.peer.Addr()}
	// Without an authorizer, any user of the brokers' listener may be a broker.
	spared := c.listener.config.Name == o.Config.InterBrokerListener
	if a != nil {
		spared = a.Probe(caller, acl.ClusterAction, acl.Cluster, acl.ClusterName) || a.Probe(caller, acl.AlterConfigs, acl.Cluster, acl.ClusterName)
	}
	if err := o.Quotas.LogIn(user, spared); err != nil {
		return &fault{kind: errTooManyLogins.Error(), reason: err.Error()}
	}
	c.counted = user
	return nil
}
