package security

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/config"
	"ottla/internal/kerberos"
	"ottla/internal/xsync"
)

// The SASL mechanisms.
const (
	Plain       = "PLAIN"
	SCRAMSHA256 = "SCRAM-SHA-256"
	SCRAMSHA512 = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
	GSSAPI      = kerberos.Mechanism
)

func unsupportedMechanism(key, name string) error {
	return fmt.Errorf("%s is %q; Ottla has PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER and GSSAPI", key, name)
}

func usesTLS(protocol string) bool  { return strings.HasSuffix(protocol, "SSL") }
func usesSASL(protocol string) bool { return strings.HasPrefix(protocol, "SASL_") }

// Listener authenticates the clients of one listener. Any goroutine may use it.
type Listener struct {
	// The server counts logins, and the connections that it closes because their
	// session has ended.
	Logins, FailedLogins, Relogins, FailedRelogins, Expired atomic.Int64

	node    *Node
	config  config.Listener
	bound   bool // false: the node only connects to such listeners
	state   atomic.Pointer[state]
	refused atomic.Pointer[string] // why the present keys and files are not in force
	// asked tells whether a peer has asked for the node's certificate. A broker cannot see
	// that in its settings for the controllers' listener.
	asked atomic.Bool
	// noTicket is the minute of the last warning that the node gets no ticket.
	noTicket atomic.Int64
}

// state is what a listener has made of its keys and files. It is immutable. Each
// state has its own keys for session tickets, so no session outlives a reload.
type state struct {
	inputs *inputs

	// base is what tls and client.TLS are made from, so that both have the same certificate.
	base, tls *tls.Config
	trust     *store
	keyStore  string // its file or key, for messages
	rules     mappingRules

	mechanisms []string
	lifetimes  map[string]time.Duration // by mechanism
	plain      plainUsers
	bearer     *verifier
	kerberos   *kerberosServer
	// early is the node's own SCRAM user, on a controller listener.
	early *users
	nodes *nodeUser

	client   *Client
	noClient error // why client is nil
}

// Name returns the name of the listener.
func (l *Listener) Name() string { return l.config.Name }

// TLS returns the configuration for one new connection, nil without TLS. The
// caller must not change it.
func (l *Listener) TLS() *tls.Config { return l.state.Load().tls }

// SASL reports whether clients must log in by SASL.
func (l *Listener) SASL() bool { return usesSASL(l.config.Protocol) }

// Mechanisms returns sasl.enabled.mechanisms.
func (l *Listener) Mechanisms() []string { return l.state.Load().mechanisms }

// Lifetime returns connections.max.reauth.ms of a mechanism; 0 is no limit.
func (l *Listener) Lifetime(mechanism string) time.Duration {
	return l.state.Load().lifetimes[mechanism]
}

// Peer returns who has completed a TLS handshake: the subject of the verified
// certificate after ssl.principal.mapping.rules, or Anonymous without one.
func (l *Listener) Peer(s tls.ConnectionState) (Identity, error) {
	if len(s.VerifiedChains) == 0 {
		return Identity{Principal: Anonymous}, nil
	}
	principal, err := l.state.Load().principal(s.VerifiedChains[0][0])
	if err == nil {
		err = l.node.SSO.checkNoPerson(principal)
	}
	if err != nil {
		return Identity{}, err
	}
	return Identity{Principal: principal}, nil
}

func (s *state) principal(c *x509.Certificate) (string, error) {
	name, err := distinguishedName(c.RawSubject)
	if err == nil {
		name, err = s.rules.apply(name)
	}
	return userType + name, err
}

// Exchange is the server's side of one SASL login. It takes the client's next
// message and returns the answer, and the identity if the login is complete. It
// keeps no reference to the message. It must not be called after an identity or
// an error other than Pending. The error is for the log, not for the client, and
// has no secret.
type Exchange func(ctx context.Context, message []byte) (answer []byte, who *Identity, err error)

// Begin starts a login. It returns nil if the mechanism is not enabled.
func (l *Listener) Begin(mechanism string) Exchange {
	s := l.state.Load()
	switch {
	case !slices.Contains(s.mechanisms, mechanism):
		return nil
	case mechanism == Plain:
		return l.node.SSO.withoutPeople(s.plain.exchange)
	case mechanism == OAuthBearer:
		return s.bearer.begin()
	case mechanism == GSSAPI:
		return l.node.SSO.withoutPeople(s.kerberos.begin())
	}
	nonce := randomText()
	if l.config.Controller && s.nodes != nil {
		nonce += incarnationMark + hex.EncodeToString(l.node.incarnation.id[:])
	}
	server := &scramServer{mechanism: SCRAMByName(mechanism), users: l.users(), nodes: s.nodes, now: l.node.env.Now, nonce: nonce}
	return l.node.SSO.withoutPeople(server.exchange)
}

// users returns the SCRAM users. They are in the metadata log, which has no leader
// until the controllers have logged in to each other. So until then a controller
// listener knows one user: the one as which this node itself logs in.
func (l *Listener) users() *users {
	if u := l.node.users.Load(); u != nil {
		return u
	}
	return l.state.Load().early
}

// Revoked tells whether the SCRAM credential or the delegation token of a login has been deleted since. The user
// as which the nodes log in is an exception: without their connections, they could not create it again.
func (l *Listener) Revoked(who *Identity) bool {
	key, all, nodes := who.stored, l.users(), l.state.Load().nodes
	switch {
	case key == storedLogin{}:
		return false
	case who.ByToken:
		return all.tokens[key].who == nil
	case nodes != nil && key == storedLogin{nodes.mechanism, nodes.name}:
		return false
	}
	return all.SCRAMCredential(key.id, int8(key.mechanism)) == nil
}

func wrongPassword(user string) error {
	return fmt.Errorf("unknown user or wrong password: %.100q", user)
}

// Expiry returns when the first certificate of the key store expires; zero
// without TLS.
func (l *Listener) Expiry() time.Time {
	if c := l.TLS(); c != nil {
		return firstExpiry(c.Certificates)
	}
	return time.Time{}
}

// exposed reports whether other machines can use the listener without authentication.
func (l *Listener) exposed() bool {
	local := l.config.Host == "localhost" || net.ParseIP(l.config.Host).IsLoopback()
	certified := l.TLS() != nil && l.TLS().ClientAuth == tls.RequireAndVerifyClientCert
	return l.bound && !local && !certified && !l.SASL()
}

func (l *Listener) warn() {
	env := &l.node.env
	if l.config.Controller && l.exposed() && l.node.Secured() {
		env.Log.Warn("other machines can use the controller listener without authentication: give it SASL, or SSL with ssl.client.auth=required", "listener", l.Name())
	}
	for _, f := range l.certificateFaults() {
		env.Log.Warn(f.message, "listener", l.Name(), "reason", f.detail, "remedy", f.remedy)
	}
	s := l.state.Load()
	if s.tls != nil && s.client != nil && !s.client.TLS.InsecureSkipVerify && len(Hosts(s.tls.Certificates[0].Leaf)) == 0 {
		env.Log.Warn("other nodes of Ottla refuse a certificate that has only a common name: "+hostsRemedy, "listener", l.Name())
	}
	for _, err := range s.trust.skipped {
		env.Log.Warn("a certificate of the trust store is skipped", "listener", l.Name(), "error", err)
	}
}

func (l *Listener) reload(cfg *config.Broker) {
	if !l.state.Load().inputs.changed(cfg) {
		l.refused.Store(nil)
		return
	}
	next, err := l.load(cfg)
	if err != nil {
		if last := l.refused.Swap(new(err.Error())); last == nil || *last != err.Error() {
			l.node.env.Log.Error("new security settings are refused; the old ones stay in force", "error", l.named(err))
		}
		return
	}
	l.state.Store(next)
	l.refused.Store(nil)
	if next.client != nil && next.client.TLS != nil {
		xsync.Signal(l.node.renewed)
	}
	l.node.env.Log.Info("security settings reloaded", "listener", l.Name())
	l.warn()
}

func (l *Listener) named(err error) error { return fmt.Errorf("listener %s: %w", l.Name(), err) }

// load makes the state for a configuration.
func (l *Listener) load(cfg *config.Broker) (*state, error) {
	s := &state{early: new(users), trust: new(store), inputs: &inputs{
		node: l.node, config: cfg, prefix: "listener.name." + strings.ToLower(l.Name()) + ".",
		values: map[string]string{}, files: map[string][sha256.Size]byte{},
	}}
	for _, step := range []func(*state) error{l.loadTLS, l.loadSASL, l.loadClient, l.checkRenewal} {
		err := step(s)
		if s.inputs.unreadable != nil {
			err = s.inputs.unreadable
		}
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (l *Listener) loadTLS(s *state) (err error) {
	if !usesTLS(l.config.Protocol) {
		return nil
	}
	in := s.inputs
	settings := in.settings("")
	if l.SASL() || l == l.node.https { // only the listener's own key counts (KIP-684)
		auth, _ := in.value(in.prefix, "ssl.client.auth")
		settings = settings.with("ssl.client.auth", auth)
	}
	if s.rules, err = parseRules(settings("ssl.principal.mapping.rules")); err != nil && l.bound {
		return fmt.Errorf("ssl.principal.mapping.rules: %w", err)
	}
	s.keyStore = cmp.Or(settings("ssl.keystore.location"), "ssl.keystore.key")
	if s.base, s.trust, err = baseTLS(settings, in.readFile, l.node.env.Now); err != nil || !l.bound {
		return err
	}
	s.tls = s.base.Clone()
	return forServer(s.tls, settings, s.trust)
}

// ownTLS is the node's side of a connection to this listener of another node.
func (l *Listener) ownTLS(s *state) *tls.Config {
	c := forClient(s.base.Clone(), s.inputs.settings(""), s.trust)
	c.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		l.asked.Store(true)
		for i := range c.Certificates {
			if request.SupportsCertificate(&c.Certificates[i]) == nil {
				return &c.Certificates[i], nil
			}
		}
		return new(tls.Certificate), nil
	}
	return c
}

func (l *Listener) loadSASL(s *state) error {
	if !l.bound || !l.SASL() {
		return nil
	}
	const key = "sasl.enabled.mechanisms"
	s.mechanisms, s.lifetimes = s.inputs.settings("").list(key), map[string]time.Duration{}
	if len(s.mechanisms) == 0 {
		return unsupportedMechanism(key, "")
	}
	for _, name := range s.mechanisms {
		settings := s.inputs.settings(name)
		s.lifetimes[name] = settings.duration("connections.max.reauth.ms", time.Millisecond)
		options, err := s.inputs.jaas(name)
		switch {
		case err != nil, SCRAMByName(name) != 0:
		case name == Plain:
			if s.plain = newPlainUsers(options); len(s.plain) == 0 {
				err = fmt.Errorf(`%splain.sasl.jaas.config has no PlainLoginModule with user_NAME="password"`, s.inputs.prefix)
			}
		case name == OAuthBearer:
			s.bearer, err = l.newVerifier(settings, options, s.inputs.readFile)
		case name == GSSAPI:
			s.kerberos, err = newKerberosServer(s.inputs, key, options)
		default:
			err = unsupportedMechanism(key, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// loadClient prepares the node's own login at this listener of other nodes. A node
// that is alone needs none; it gets the error if it ever connects.
func (l *Listener) loadClient(s *state) error {
	static := l.node.static
	switch l.Name() {
	case static.InterBrokerListener:
		s.client, s.noClient = l.ownClient(s, "sasl.mechanism.inter.broker.protocol")
	case static.Security.Controller.Name:
		s.client, s.noClient = l.ownClient(s, "sasl.mechanism.controller.protocol")
	default:
		s.noClient = fmt.Errorf("nodes do not connect to the listener %s", l.Name())
		return nil
	}
	if static.Standalone() {
		return nil
	}
	return s.noClient
}

func (l *Listener) ownClient(s *state, key string) (c *Client, err error) {
	in := s.inputs
	c = &Client{env: l.node.env}
	if usesTLS(l.config.Protocol) {
		c.TLS = l.ownTLS(s)
	}
	if !l.SASL() {
		return c, nil
	}
	name := in.settings("")(key)
	if l.bound && !slices.Contains(s.mechanisms, name) {
		return nil, fmt.Errorf("%s is %s, which is not in sasl.enabled.mechanisms", key, name)
	}
	options, err := in.jaas(name)
	if err != nil {
		return nil, err
	}
	if name == GSSAPI {
		k, err := in.krb5Login(key, options)
		if err == nil {
			c.SASL, err = k.client()
		}
		if err != nil {
			return nil, err
		}
		return c, nil
	}
	if c.SASL, err = clientMechanism(key, name, in.settings(name), options, c.env); err != nil {
		return nil, err
	}
	m := SCRAMByName(name)
	if m == 0 || strings.EqualFold(options["tokenauth"], "true") {
		return c, nil
	}
	s.nodes = &nodeUser{node: l.node, mechanism: m, name: options["username"], password: options["password"]}
	c.SASL = s.nodes
	if l.config.Controller {
		s.early, err = onlyUser(m.derive(options["username"], options["password"], []byte(randomText()), MinIterations))
	}
	return c, err
}
