package server

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"ottla/internal/admission"
	"ottla/internal/config"
	"ottla/internal/logging"
)

// balancers is the part of a listener for the PROXY protocol. The address of a peer decides whether
// its connection begins with a header. The bytes never do, or a client could send the header that a
// balancer has left out.
//
// A connection of a balancer holds one of a few places, and a goroutine, until it is admitted under
// its client's address. While all places are taken, further connections wait in the kernel's backlog.
type balancers struct {
	networks []netip.Prefix
	places   chan struct{}
	// crowded ends the connection that has been waiting longest for its header, beyond headerGrace.
	crowded chan struct{}
}

const (
	// headerTimeout is that of an idle connection, because AWS sends the header only with the client's first bytes.
	headerTimeout = 10 * time.Minute
	// headerGrace is short because most clients send their first request as soon as they have connected.
	headerGrace = 250 * time.Millisecond
)

func newBalancers(c *config.Broker, listener string) balancers {
	// No limit of connections counts these, so their number follows the spare descriptors.
	places := max(cmp.Or(c.Network.ExtraConnections, config.MaxExtraConnections)/4, 4)
	return balancers{c.ProxyNetworks(listener), make(chan struct{}, places), make(chan struct{})}
}

func (b *balancers) contain(peer netip.AddrPort) bool {
	return slices.ContainsFunc(b.networks, func(network netip.Prefix) bool { return network.Contains(peer.Addr().WithZone("")) })
}

func (b *balancers) takePlace() {
	select {
	case b.places <- struct{}{}:
		return
	default:
	}
	select {
	case b.places <- struct{}{}:
	case b.crowded <- struct{}{}:
		b.places <- struct{}{}
	}
}

// admitProxied admits a connection of a balancer when its header has arrived.
func (l *listener) admitProxied(accepted net.Conn, balancer netip.AddrPort) {
	l.balancers.takePlace()
	l.server.running.Go(func() {
		defer func() { <-l.balancers.places }()
		client, err := l.awaitHeader(accepted, balancer)
		if err == nil {
			l.admit(accepted, client)
			return
		}
		level := slog.LevelWarn
		if errors.Is(err, admission.ErrNothingSent) || l.server.closing.Load() { // a health check, or the shutdown
			level = slog.LevelDebug
		}
		l.server.log.Log(logging.CausedBy(balancer.Addr().String(), ""), level, "connection refused",
			"listener", l.config.Name, "peer", balancer.String(), "reason", logging.Reason{Text: err.Error(), Kind: "PROXY protocol"},
			"remedy", "have the balancer send a header of version 1 or 2, or take this address out of "+config.ProxyNetworksKey(l.config.Name))
		_ = accepted.Close() // the error has no receiver
	})
}

func (l *listener) awaitHeader(accepted net.Conn, balancer netip.AddrPort) (netip.AddrPort, error) {
	ctx, cancel := context.WithTimeout(l.server.ctx, headerTimeout)
	defer cancel()
	defer time.AfterFunc(headerGrace, func() {
		select {
		case <-l.balancers.crowded:
			cancel()
		case <-ctx.Done():
		}
	}).Stop()
	stop := context.AfterFunc(ctx, func() { _ = accepted.SetReadDeadline(longAgo) }) // a failure means it is closed
	client, err := admission.ReadProxyHeader(accepted, balancer)
	if !stop() && err == nil {
		err = errors.New("the header of the PROXY protocol has come too late")
	}
	return client, err
}

// unexpectedHeader returns the fault of a connection that has a header of the PROXY protocol in place of TLS or a request.
func (c *conn) unexpectedHeader() error {
	l := c.listener
	if l.balancers.contain(addrPort(c.nc.RemoteAddr())) {
		return exceeded("let only one balancer add a header; a client cannot name its own address", "a second header of the PROXY protocol")
	}
	remedy := "turn the PROXY protocol off in the balancer"
	if !l.config.Controller {
		remedy += ", or add its address to " + config.ProxyNetworksKey(l.config.Name)
	}
	return exceeded(remedy, "a header of the PROXY protocol, which this listener does not accept from this address")
}
