package security

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"ottla/internal/logging"
)

// httpListener is the name of the HTTP listener in keys: listener.name.http.ssl.….
const httpListener = "HTTP"

// The errors of Authenticate and Login, beside wrong credentials.
var (
	ErrNoCredentials = errors.New("a login is required")
	ErrTooManyLogins = errors.New("too many failed logins from this address; wait a minute")
)

// Secured reports whether the node has an authorizer, single sign-on, or a listener for clients
// that asks who they are.
func (n *Node) Secured() bool {
	return n.Authorizer != nil || n.SSO != nil || slices.ContainsFunc(n.listeners, func(l *Listener) bool {
		return !l.config.Controller && (l.SASL() || l.TLS() != nil && l.TLS().ClientAuth != tls.NoClientCert)
	})
}

// HTTPS returns the configuration of the HTTP listener, nil without ottla.http.tls.
// It follows reloads.
func (n *Node) HTTPS() *tls.Config {
	if n.https == nil {
		return nil
	}
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return n.https.TLS(), nil }}
}

// Authenticate returns who has sent an HTTP request: by the header Authorization
// (Basic or Bearer), or else by the client's certificate.
func (n *Node) Authenticate(r *http.Request) (Identity, error) {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // all unknown peers count as one
	if user, password, ok := r.BasicAuth(); ok {
		return n.Login(r.Context(), peer.Addr(), user, password)
	}
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return n.Login(r.Context(), peer.Addr(), "", token)
	}
	if n.https != nil && r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		who, err := n.https.Peer(*r.TLS)
		if err != nil {
			n.HTTPLoginFailed(peer.Addr(), "TLS", err)
		}
		return who, err
	}
	return Identity{}, ErrNoCredentials
}

// Login checks the password of a SCRAM user, or of a PLAIN user of a listener for
// clients. If user is empty, secret is a bearer token. It is cheap to repeat a
// login. Failures are limited, logged and counted.
func (n *Node) Login(ctx context.Context, peer netip.Addr, user, secret string) (Identity, error) {
	who, err := n.limitedLogin(ctx, peer.Unmap(), user, secret)
	switch {
	case err == nil:
	case user == "":
		n.HTTPLoginFailed(peer, "token", err)
	case errors.Is(err, ErrTooManyLogins):
		n.HTTPLoginFailed(peer, "password", fmt.Errorf("%w: %.100q", err, user))
	default:
		n.HTTPLoginFailed(peer, "password", err)
	}
	return who, err
}

// HTTPLoginFailed logs and counts a failed login. The log limits the lines of each method.
func (n *Node) HTTPLoginFailed(peer netip.Addr, method string, err error) {
	n.FailedHTTPLogins().Add(1)
	n.env.Log.Warn("a login over HTTP was refused", "listener", httpListener, "peer", peer.Unmap().String(),
		"reason", logging.Reason{Kind: method, Text: method + " authentication failed: " + Explain(err).Error()})
}

// FailedHTTPLogins returns the counter of HTTPLoginFailed. With ottla.http.tls it is that of a Listener.
func (n *Node) FailedHTTPLogins() *atomic.Int64 {
	if n.https != nil {
		return &n.https.FailedLogins
	}
	return &n.logins.failed
}

func (n *Node) limitedLogin(ctx context.Context, peer netip.Addr, user, secret string) (Identity, error) {
	if user != "" {
		// One password of an origin at a time, also against the cache. Otherwise
		// concurrent guesses would all pass the limit.
		defer n.logins.takeTurn(Origin(peer))()
	}
	a := n.logins.newAttempt(peer, user, n.Stamp(user), secret)
	if who, err := n.logins.find(n.env.Now(), a, int(n.static.HTTP.LoginFailures)); err != nil || who.Principal != "" {
		return who, err
	}
	if user != "" {
		n.logins.deriving.Lock()
		defer n.logins.deriving.Unlock()
	}
	who, err := n.login(ctx, n.users.Load(), user, secret)
	n.logins.add(a, who)
	return who, err
}

func (n *Node) login(ctx context.Context, scram *users, user, secret string) (who Identity, err error) {
	if err := n.SSO.checkNoPerson(userType + user); err != nil {
		return who, err
	}
	err = wrongPassword(user)
	known := user != "" && scram != nil && scram.check(user, secret)
	for _, l := range n.listeners {
		switch s := l.state.Load(); {
		case l.config.Controller:
		case user != "":
			known = s.plain.check(user, secret) || known
		case s.bearer != nil && err != nil:
			who, err = s.bearer.verify(ctx, secret)
		}
	}
	if known {
		return Identity{Principal: userType + user}, nil
	}
	return who, err
}

// Origin returns the address under which the limits before a login count a peer. For
// IPv6 that is its /64 network, because one host can use all of those addresses.
func Origin(peer netip.Addr) netip.Addr {
	if peer = peer.Unmap(); peer.Is6() {
		return netip.PrefixFrom(peer, 64).Masked().Addr()
	}
	return peer
}
