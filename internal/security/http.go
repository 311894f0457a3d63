package security

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"ottla/internal/xsync"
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
		return n.https.Peer(*r.TLS)
	}
	return Identity{}, ErrNoCredentials
}

// Login checks the password of a SCRAM user, or of a PLAIN user of a listener for
// clients. If user is empty, secret is a bearer token. It is cheap to repeat a
// successful login. The error is for the log.
func (n *Node) Login(ctx context.Context, peer netip.Addr, user, secret string) (Identity, error) {
	if user != "" {
		// One password of an origin at a time, also against the cache. Otherwise
		// concurrent guesses would all pass the limit.
		defer n.logins.takeTurn(Origin(peer))()
	}
	key := loginKey{n.Stamp(user), user, string(scram256.mac([]byte(n.logins.salt), secret))}
	if who, err := n.logins.find(n.env.Now(), peer, key); err != nil || who.Principal != "" {
		return who, err
	}
	if user != "" {
		n.logins.deriving.Lock()
		defer n.logins.deriving.Unlock()
	}
	who, err := n.login(ctx, n.users.Load(), user, secret)
	n.logins.add(peer, key, who)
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

// recentLogins has the accepted credentials, and the failures of the current minute.
// HTTP clients log in with each request, and a password costs milliseconds.
type recentLogins struct {
	salt string
	// deriving is held while a password is hashed, so guesses take one processor at most.
	deriving xsync.Mutex

	mu       sync.Mutex
	turns    map[netip.Addr]*turn // by origin
	since    time.Time
	accepted map[loginKey]Identity
	failures map[netip.Addr]int
	byOrigin map[netip.Addr]int // failures
}

// turn is the lock of an origin. It exists while requests hold it or wait for it.
type turn struct {
	xsync.Mutex
	requests int
}

// takeTurn waits for the earlier logins of an origin.
func (r *recentLogins) takeTurn(origin netip.Addr) (end func()) {
	r.mu.Lock()
	if r.turns == nil {
		r.turns = map[netip.Addr]*turn{}
	}
	t := r.turns[origin]
	if t == nil {
		t = new(turn)
		r.turns[origin] = t
	}
	t.requests++
	r.mu.Unlock()
	t.Lock()
	return func() {
		t.Unlock()
		r.mu.Lock()
		defer r.mu.Unlock()
		if t.requests--; t.requests == 0 {
			delete(r.turns, origin)
		}
	}
}

// loginKey includes the user's Stamp, so that a changed password counts at once.
type loginKey struct{ stamp, user, digest string }

// The limits of one minute.
const (
	maxFailures       = 10     // of one address
	maxOriginFailures = 1000   // of one IPv6 network
	maxRemembered     = 10_000 // addresses; also accepted credentials
)

// find returns the zero Identity and no error if the credentials must be checked.
// An address with too many failures learns nothing, not even from the cache.
func (r *recentLogins) find(now time.Time, peer netip.Addr, key loginKey) (Identity, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failures == nil || now.Sub(r.since).Abs() >= time.Minute {
		r.since, r.failures, r.byOrigin = now, map[netip.Addr]int{}, map[netip.Addr]int{}
		// The key of a token may have been withdrawn. A password has its stamp.
		maps.DeleteFunc(r.accepted, func(key loginKey, _ Identity) bool { return key.user == "" })
	}
	if r.failures[r.countedAs(peer)] >= maxFailures || r.byOrigin[Origin(peer)] >= maxOriginFailures {
		return Identity{}, ErrTooManyLogins
	}
	if who := r.accepted[key]; who.Expires.IsZero() || now.Before(who.Expires) {
		return who, nil
	}
	return Identity{}, nil
}

func (r *recentLogins) add(peer netip.Addr, key loginKey, who Identity) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if who.Principal == "" {
		peer = r.countedAs(peer)
		r.failures[peer]++
		r.byOrigin[Origin(peer)]++
		return
	}
	if r.accepted == nil || len(r.accepted) >= maxRemembered {
		r.accepted = map[loginKey]Identity{}
	}
	r.accepted[key] = who
}

// countedAs returns the address under which the failures of a peer count. When
// there is no space for more addresses, it is the peer's /16 network. So the table
// has a bound, and no failure is forgotten.
func (r *recentLogins) countedAs(peer netip.Addr) netip.Addr {
	if len(r.failures) < maxRemembered || r.failures[peer] > 0 {
		return peer
	}
	return netip.PrefixFrom(peer.Unmap(), 16).Masked().Addr()
}
