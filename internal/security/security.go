// Package security finds out who is at the other end of a connection: TLS, SASL
// and delegation tokens, for servers and for clients, configured by Kafka's keys.
// Package acl decides what that principal may do. Package server has the framing
// of a login.
//
// Start reading at Node, then listener.go. The other files have one subject each:
//
//	TLS      tls.go renewal.go findings.go stores.go jks.go pkcs8.go pkcs12*.go names.go authority.go
//	SASL     jaas.go plain.go scram.go users.go node_user.go incarnation.go oauth.go jwks.go
//	GSSAPI   kerberos.go kerberos_names.go
//	ACLs     bindings.go
//	configs  settings.go secrets.go
//	HTTP     http.go
//	people   sso.go sso_people.go sso_bearer.go sso_userinfo.go sso_findings.go groups.go proxy.go
//	clients  client.go client_oauth.go
package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"ottla/internal/acl"
	"ottla/internal/config"
	"ottla/internal/kerberos"
	"ottla/internal/metadata"
	"ottla/internal/xsync"
)

// Env is the package's access to the outside.
type Env struct {
	// ReadFile reads key stores and other files that the settings name.
	ReadFile func(name string) ([]byte, error)
	// ReadDir and DNS serve Kerberos. They may be nil.
	ReadDir func(name string) ([]fs.DirEntry, error)
	DNS     kerberos.DNS
	// Variables is the environment of a command, each NAME=value. A node has none.
	Variables []string
	// Dial reaches nodes, identity providers and KDCs.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// IAM gives the keys for MSKIAM. If it is nil, the login must have one.
	IAM func(IAMLogin) (IAMKeys, error)
	// Token, if set, gives a Client its token for OAUTHBEARER.
	Token func(context.Context) (string, error)
	// Now is the wall clock, for the expiry of certificates and tokens.
	Now func() time.Time
	// Log gets reloads and warnings. A Client does not use it.
	Log *slog.Logger
	// Registered reports whether a broker or controller has this incarnation id in the
	// metadata. A Client does not use it.
	Registered func(incarnation metadata.UUID) bool
	// HasPeers reports whether other nodes have joined a lone voter. It may be nil.
	HasPeers func() bool
}

// Anonymous is the principal of a client that has not proved who it is.
const Anonymous = userType + "ANONYMOUS"

const userType = "User:"

// Identity is the result of a login.
type Identity struct {
	// Principal is type:name, such as User:alice.
	Principal string
	Groups    acl.Groups
	// ByToken means that the client used a delegation token of the principal.
	ByToken bool
	// Expires is the end of the credential; zero if it has none.
	Expires time.Time
	// stored names the SCRAM credential or the delegation token of the login. It is zero for other logins.
	stored storedLogin
}

// At returns the user as the sender of requests from an address.
func (who Identity) At(peer netip.Addr) acl.Caller {
	return acl.Caller{Principal: who.Principal, Groups: who.Groups, Host: peer}
}

// Node is the security of one node. Any goroutine may use it.
type Node struct {
	// Authorizer is nil unless authorizer.class.name is set.
	Authorizer *acl.Authorizer
	// SSO is nil unless ottla.sso.issuer is set.
	SSO *SSO

	env       Env
	static    *config.Broker
	listeners []*Listener
	https     *Listener // nil without ottla.http.tls
	logins    recentLogins
	replays   kerberos.Replays
	users     atomic.Pointer[users] // nil before Publish

	clusterUsesGroups atomic.Bool

	incarnation *incarnation // nil without SASL

	reloading xsync.Mutex
	config    *config.Broker // of the last Reload
	started   bool           // Reload has been given the altered configs
	renewed   chan struct{}  // see Renewed
}

// New reads the keys and certificates of all listeners. An error is a
// *config.Error that names the key to change.
func New(cfg *config.Broker, env Env) (*Node, error) {
	if err := checkEncryptionKeys(cfg.Security.EncryptionKeys); err != nil {
		return nil, err
	}
	n := &Node{env: env, static: cfg, config: cfg, logins: recentLogins{salt: randomText()}}
	n.replays.Since = env.Now()
	if s := &cfg.Security; s.Authorizer {
		if len(s.SuperUsers) == 0 && cfg.ControllerRole && len(cfg.Voters) > 1 {
			return nil, &config.Error{Name: "super.users", Message: "super.users must have the principals of the nodes: the controllers need rights to elect the leader that has the ACLs"}
		}
		n.Authorizer = &acl.Authorizer{SuperUsers: s.SuperUsers, AllowIfNoACL: s.AllowIfNoACL}
	}
	if err := n.openSSO(); err != nil {
		return nil, err
	}
	for _, l := range cfg.Listeners {
		n.listeners = append(n.listeners, &Listener{node: n, config: l, bound: true})
	}
	if l := cfg.Security.Controller; l.Name != "" && n.Listener(l.Name) == nil {
		n.listeners = append(n.listeners, &Listener{node: n, config: l})
	}
	if cfg.Security.HTTPS {
		n.https = &Listener{node: n, config: config.Listener{Name: httpListener, Protocol: "SSL"}, bound: true}
		n.listeners = append(n.listeners, n.https)
	}
	if slices.ContainsFunc(n.listeners, (*Listener).SASL) {
		n.incarnation = newIncarnation(env.Registered)
	}
	n.renewed = make(chan struct{}, 1)
	for _, l := range n.listeners {
		s, err := l.load(cfg)
		if err != nil {
			return nil, &config.Error{Message: l.named(err).Error()}
		}
		l.state.Store(s)
	}
	for _, l := range n.listeners {
		l.warn() // reads the state of all listeners
	}
	return n, nil
}

// Listener returns the listener with a name in upper case. It returns nil if
// there is none, or if n is nil.
func (n *Node) Listener(name string) *Listener {
	for _, l := range n.Listeners() {
		if l.config.Name == name {
			return l
		}
	}
	return nil
}

// Listeners returns the node's listeners, and the controllers' listener of a node
// that is only a broker.
func (n *Node) Listeners() []*Listener {
	if n == nil {
		return nil
	}
	return n.listeners
}

// Publish puts the ACLs, SCRAM users and delegation tokens of an Image in force.
// The first call must wait until the node has caught up: a replay passes through
// rights that were revoked long ago. Only one goroutine at a time may call Publish.
func (n *Node) Publish(img *metadata.Image) {
	old := n.users.Swap(newUsers(img, n.static.Security.TokenKey, n.unreadGroups()))
	if n.Authorizer == nil {
		return
	}
	changed := map[string][]acl.Binding{}
	for _, principal := range img.ChangedPrincipals(&cmp.Or(old, new(users)).Access) {
		changed[principal] = Bindings(img.ACLsOf(principal))
	}
	if len(changed) > 0 || old == nil {
		n.Authorizer.Update(changed)
	}
}

// Check returns why Reload would keep the old settings of a listener.
func (n *Node) Check(cfg *config.Broker) error {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	var errs []error
	for _, l := range n.listeners {
		if _, err := l.load(cfg); err != nil {
			errs = append(errs, l.named(err))
		}
	}
	return errors.Join(errs...)
}

// Reload puts changed settings and files in force for new connections. Open
// connections stay. A listener whose new settings are invalid keeps its old ones,
// and Findings says so. With a nil cfg only the files are compared. The first call with
// a cfg ends the node's start.
func (n *Node) Reload(cfg *config.Broker) {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	if cfg != nil {
		n.config = cfg
	}
	for _, l := range n.listeners {
		l.reload(n.config)
	}
	n.started = n.started || cfg != nil
}

const (
	// pollInterval is the time between two comparisons of the files.
	pollInterval = 10 * time.Second
	// warnInterval is the time between two warnings about one listener.
	warnInterval = 24 * time.Hour
)

// Run watches the files, the expiry of certificates, and the keys of identity
// providers until ctx ends. It returns at once if all listeners are PLAINTEXT.
func (n *Node) Run(ctx context.Context) {
	if !slices.ContainsFunc(n.listeners, func(l *Listener) bool { return l.TLS() != nil || l.SASL() }) {
		return
	}
	poll, daily := time.NewTicker(pollInterval), time.NewTicker(warnInterval)
	defer poll.Stop()
	defer daily.Stop()
	for {
		for _, l := range n.listeners {
			if v := l.state.Load().bearer; v != nil {
				v.keys.refresh(ctx, ctx.Done(), v.refresh)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
			n.Reload(nil)
		case <-daily.C:
			for _, l := range n.listeners {
				l.warn()
			}
		}
	}
}

// Dial connects to a listener of another node and logs in as this node. The
// listener is the inter-broker listener or the first controller listener.
func (n *Node) Dial(ctx context.Context, listener, addr string) (net.Conn, error) {
	l := n.Listener(listener)
	if l == nil {
		return nil, fmt.Errorf("this node has no settings for the listener %q", listener)
	}
	s := l.state.Load()
	if s.client == nil {
		return nil, s.noClient
	}
	conn, err := s.client.Dial(ctx, addr)
	if errors.As(err, new(TicketError)) && !errors.Is(ctx.Err(), context.Canceled) {
		l.warnOfTicket(err)
	}
	return conn, err
}
