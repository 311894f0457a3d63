package security

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla/internal/dial"
	"ottla/internal/interbroker"
	"ottla/internal/protocol"
)

// Client is how a node or a command connects to a listener. Any goroutine may use
// it.
type Client struct {
	// TLS and SASL are nil if the security protocol does not have them.
	TLS  *tls.Config
	SASL sasl.Mechanism
	// User is the name in a login with a password.
	User string

	env Env
}

// NewClient reads the settings of a Java client: security.protocol, ssl.* and
// sasl.*. librdkafka's sasl.username and sasl.password can replace
// sasl.jaas.config.
func NewClient(s Settings, env Env) (c *Client, err error) {
	c = &Client{env: env}
	kind := strings.ToUpper(s("security.protocol"))
	if !slices.Contains([]string{"", "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, kind) {
		return nil, fmt.Errorf("security.protocol is %q, not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", kind)
	}
	if usesTLS(kind) {
		if c.TLS, err = clientTLS(s, env.ReadFile, env.Now); err != nil {
			return nil, err
		}
	}
	if !usesSASL(kind) {
		return c, nil
	}
	m := module{options: map[string]string{}}
	if text := s("sasl.jaas.config"); text != "" {
		if m, err = parseJAAS(text); err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
	}
	for _, name := range []string{"username", "password"} {
		if value := s("sasl." + name); value != "" {
			m.options[name] = value
		}
	}
	c.User = m.options["username"]
	if name := strings.ToUpper(s("sasl.mechanism")); name == GSSAPI || name == "" {
		c.SASL, err = commandKerberos(s, m, env)
	} else if name == MSKIAM {
		c.SASL, err = iamMechanism(m.options, env)
	} else {
		c.SASL, err = clientMechanism("sasl.mechanism", name, s, m.options, env)
	}
	return c, err
}

// clientMechanism returns the mechanism that a key names, other than GSSAPI.
func clientMechanism(key, name string, s Settings, options map[string]string, env Env) (sasl.Mechanism, error) {
	user := scram.Auth{User: options["username"], Pass: options["password"], IsToken: strings.EqualFold(options["tokenauth"], "true")}
	switch {
	case loginModules[name] == "":
		return nil, unsupportedMechanism(key, name)
	case name == OAuthBearer:
		return bearerMechanism(s, options, env)
	case user.User == "" || user.Pass == "":
		return nil, fmt.Errorf("%s is %s, which needs a username and a password in sasl.jaas.config", key, name)
	case name == Plain:
		return plain.Auth{User: user.User, Pass: user.Pass}.AsMechanism(), nil
	case name == SCRAMSHA256:
		return user.AsSha256Mechanism(), nil
	}
	return user.AsSha512Mechanism(), nil
}

// loginTimeout bounds a TLS handshake, and a login.
const loginTimeout = 30 * time.Second

// Dial connects to host:port and logs in. If the session has a lifetime, the caller
// must send each request with one Write, after it has read the last response.
func (c *Client) Dial(ctx context.Context, addr string) (net.Conn, error) {
	plain, err := c.Connect(ctx, addr)
	if err != nil || c.TLS == nil && c.SASL == nil {
		return plain, err
	}
	conn := &clientConn{Conn: plain, socket: plain, client: c, addr: addr}
	if secure, ok := plain.(*tls.Conn); ok && c.TLS != nil {
		conn.socket = secure.NetConn()
	}
	if c.SASL != nil {
		if err := conn.login(ctx); err != nil {
			_ = conn.Close() // the first error counts
			return nil, &dial.Error{Step: dial.Login, Addr: addr, Err: err}
		}
	}
	return conn, nil
}

// Connect is Dial without the login, for a Kafka client that logs in by itself.
func (c *Client) Connect(ctx context.Context, addr string) (net.Conn, error) {
	if c.TLS == nil {
		return dial.Broker(ctx, c.env.Dial, addr, nil)
	}
	return dial.Broker(ctx, c.env.Dial, addr, func(ctx context.Context, socket net.Conn) (net.Conn, error) {
		return c.Handshake(ctx, socket, addr)
	})
}

// Handshake starts TLS on a connection to host:port.
func (c *Client) Handshake(ctx context.Context, socket net.Conn, addr string) (*tls.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	config := c.TLS.Clone()
	config.ServerName, _, _ = net.SplitHostPort(addr) // an empty name fails the handshake
	conn := tls.Client(socket, config)
	return conn, Explain(conn.HandshakeContext(ctx))
}

// clientConn logs in again before its session ends (KIP-368). It cannot while
// another goroutine reads, as on a one-way stream. The server then closes it.
type clientConn struct {
	net.Conn
	socket  net.Conn
	client  *Client
	addr    string
	renew   time.Time // zero: never
	reading atomic.Bool
}

// Close does not wait for the peer, as tls.Conn would.
func (c *clientConn) Close() error { return c.socket.Close() }

func (c *clientConn) Read(b []byte) (int, error) {
	c.reading.Store(true)
	defer c.reading.Store(false)
	return c.Conn.Read(b)
}

func (c *clientConn) Write(b []byte) (int, error) {
	if !c.renew.IsZero() && !c.reading.Load() && c.client.env.Now().After(c.renew) {
		if err := c.login(context.Background()); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(b)
}

func (c *clientConn) login(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	began := c.client.env.Now()
	lifetime, err := c.client.Login(ctx, c.Conn, c.addr)
	if c.renew = (time.Time{}); lifetime > 0 {
		c.renew = began.Add(lifetime / 5 * 4)
	}
	return err
}

// Offered returns the SASL mechanisms of a listener, none if it has no SASL.
// The connection cannot be used afterwards.
func Offered(ctx context.Context, nc net.Conn) ([]string, error) {
	resp, err := (&kmsg.SASLHandshakeRequest{Version: 1}).RequestWith(ctx, interbroker.New(nc, "ottla"))
	if err != nil {
		return nil, err
	}
	return resp.SupportedMechanisms, nil
}

// CommandID is the client id to which a node explains a refused token.
const CommandID = "ottla"

// TokenRefusal is that explanation.
type TokenRefusal string

func (r TokenRefusal) Error() string { return string(r) }

func (c *Client) refusal(message *string) error {
	err := protocol.Errorf(protocol.SaslAuthenticationFailed, "the credentials for %s are refused", c.SASL.Name())
	if message != nil {
		if reason, found := strings.CutPrefix(*message, InvalidToken+" "); found {
			return fmt.Errorf("%w: %w", err, TokenRefusal(reason))
		}
	}
	return err
}

// Login runs the SASL exchange and returns the lifetime of the session, 0 if it has
// none. A refusal by the server is a *protocol.Error.
func (c *Client) Login(ctx context.Context, nc net.Conn, addr string) (time.Duration, error) {
	conn := interbroker.New(nc, CommandID)
	session, message, err := c.SASL.Authenticate(ctx, addr)
	if err != nil {
		return 0, err
	}
	offer, err := (&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: c.SASL.Name()}).RequestWith(ctx, conn)
	if err != nil {
		return 0, err
	}
	if offer.ErrorCode != 0 {
		return 0, protocol.Errorf(protocol.Code(offer.ErrorCode), "%s is refused; the listener offers %v", c.SASL.Name(), offer.SupportedMechanisms)
	}
	var done bool
	for range 2 { // no mechanism has more rounds
		resp, err := (&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}).RequestWith(ctx, conn)
		if err != nil {
			return 0, err
		}
		if resp.ErrorCode != 0 {
			return 0, c.refusal(resp.ErrorMessage)
		}
		if message = nil; !done { // GSSAPI is done before its last message
			done, message, err = session.Challenge(resp.SASLAuthBytes)
		}
		if done && len(message) == 0 || err != nil {
			return time.Duration(resp.SessionLifetimeMillis) * time.Millisecond, err
		}
	}
	return 0, errors.New("the SASL login is not complete after two rounds, although no mechanism needs more")
}
