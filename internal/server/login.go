package server

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/api"
	"ottla/internal/protocol"
	"ottla/internal/security"
	"ottla/internal/xsync"
)

// login is the SASL state of a connection (KIP-43, KIP-152, KIP-368).
//
//  1. A client may send one ApiVersions. Then SaslHandshake chooses a mechanism.
//  2. SaslAuthenticate carries the messages of the exchange. After version 0 of the
//     handshake they come as bare frames. No other request is handled meanwhile.
//  3. A failure is answered after a delay, and closes the connection.
//  4. A session ends with its credential, or after connections.max.reauth.ms. A
//     request after that closes the connection.
//  5. SaslHandshake renews such a session, with the same mechanism and principal.
//  6. The deletion of the credential closes the connection at once: see CloseRevoked.
type login struct {
	greeted   bool // ApiVersions was answered
	mechanism string
	exchange  security.Exchange // nil outside of step 2
	failure   error             // of an exchange that waits for its last message
	expires   time.Time         // zero: never
	renewed   time.Time         // start of the last renewal
}

// minRenewal is the shortest time between two renewals.
const minRenewal = time.Second

// authenticate sees each request of a SASL listener. If it does not take the
// request, the handler gets it.
func (c *conn) authenticate(r *api.Request) (taken bool, err error) {
	l, key := c.login, r.Header.Key
	if c.principal == "" {
		c.begun.Store(true)
	}
	switch {
	case l.exchange != nil:
		return true, c.continueLogin(r)
	case key == saslHandshake && (c.principal == "" || !l.expires.IsZero() && r.Received.Sub(l.renewed).Abs() >= minRenewal):
		return true, c.beginLogin(r)
	case c.principal == "" && (key != apiVersions || l.greeted):
		return true, violation("%s instead of SaslHandshake", protocol.APIName(key))
	case c.principal == "":
		l.greeted = c.frame.endpoint.Serves(r.Header.Version)
	case !l.expires.IsZero() && r.Received.After(l.expires):
		c.listener.security.Expired.Add(1)
		return true, violation("the session of %s has expired", c.principal)
	}
	return false, nil
}

func (c *conn) beginLogin(r *api.Request) error {
	decoded, err := protocol.Decode(saslHandshake, r.Header.Version, r.Body)
	if err != nil {
		return blame(saslHandshake, r.Header.Version, err)
	}
	l, mechanism := c.login, decoded.(*kmsg.SASLHandshakeRequest).Mechanism
	resp := &kmsg.SASLHandshakeResponse{SupportedMechanisms: c.listener.security.Mechanisms()}
	if c.principal != "" {
		if mechanism != l.mechanism {
			return c.refuseLogin(errors.New("re-authentication with another mechanism"), resp)
		}
		l.renewed = r.Received
		c.allowForLogin(saslTimeout)
	}
	if l.exchange = c.listener.security.Begin(mechanism); l.exchange == nil {
		resp.ErrorCode = int16(protocol.UnsupportedSaslMechanism)
		return c.refuseLogin(fmt.Errorf("the mechanism %.20q is not in sasl.enabled.mechanisms", mechanism), resp)
	}
	l.mechanism = strings.Clone(mechanism)
	if err := c.reply(api.Respond(r, resp)); err != nil || r.Header.Version > 0 {
		return err
	}
	return c.bareLogin()
}

func (c *conn) continueLogin(r *api.Request) error {
	if r.Header.Key != saslAuthenticate {
		reason := c.refuseLogin(fmt.Errorf("%s during the exchange", protocol.APIName(r.Header.Key)), nil)
		if reply, err := api.Refuse(r, protocol.IllegalSaslState); err == nil {
			_ = c.reply(reply) // the connection ends in any case
		}
		return reason
	}
	decoded, err := protocol.Decode(saslAuthenticate, r.Header.Version, r.Body)
	if err != nil {
		return blame(saslAuthenticate, r.Header.Version, err)
	}
	answer, lifetime, err := c.step(decoded.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes)
	if errors.As(err, new(security.Retriable)) || errors.Is(err, errTooManyLogins) {
		return c.refuseLogin(err, nil)
	}
	if err != nil {
		return c.refuseLogin(err, &kmsg.SASLAuthenticateResponse{ErrorCode: int16(protocol.SaslAuthenticationFailed), ErrorMessage: new(c.login.excuse(err, r.Header.ClientID))})
	}
	return c.reply(api.Respond(r, &kmsg.SASLAuthenticateResponse{ErrorMessage: new(string), SASLAuthBytes: answer, SessionLifetimeMillis: lifetime.Milliseconds()}))
}

// excuse is what the client is told about an error, in Kafka's words. Ottla's commands also get the
// reason for a refused token. That is no secret, but other programs compare the text.
func (l *login) excuse(err error, clientID string) string {
	var public *protocol.Error
	switch {
	case errors.As(err, &public):
		return public.Message
	case l.failure != nil && clientID == security.CommandID:
		return security.InvalidToken + " " + err.Error()
	case l.failure != nil:
		return security.InvalidToken
	case l.mechanism == security.Plain:
		return "Authentication failed: Invalid username or password"
	}
	return "Authentication failed during authentication due to invalid credentials with SASL mechanism " + l.mechanism
}

// step passes a message to the exchange. If that completes it, the session begins.
func (c *conn) step(message []byte) (answer []byte, lifetime time.Duration, err error) {
	l := c.login
	answer, who, err := l.exchange(c.ctx, message)
	switch {
	case errors.As(err, new(security.Pending)):
		l.failure = c.loginFailed("SASL", err)
		return answer, 0, nil
	case who == nil:
		return answer, 0, err
	case c.principal != "" && who.Principal != c.principal:
		return nil, 0, protocol.Errorf(protocol.SaslAuthenticationFailed, "Cannot change principals during re-authentication from %s: %s",
			strings.Replace(c.principal, ":", ".", 1), strings.Replace(who.Principal, ":", ".", 1))
	}
	c.identity.Store(who)
	if c.listener.security.Revoked(who) { // during the exchange, when CloseRevoked could not know the user
		return nil, 0, errRevoked
	}
	if err := c.countLogin(*who); err != nil {
		l.failure = err
		return nil, 0, errTooManyLogins
	}
	now := c.server.options.Now()
	l.exchange, l.expires = nil, who.Expires
	if limit := c.listener.security.Lifetime(l.mechanism); limit > 0 && (l.expires.IsZero() || limit < l.expires.Sub(now)) {
		l.expires = now.Add(limit)
	}
	if !l.expires.IsZero() {
		lifetime = min(max(l.expires.Sub(now), time.Millisecond), maxLifetime)
	}
	c.loggedIn(*who)
	return answer, lifetime, nil
}

var errRevoked = errors.New("the password or the delegation token of the login has been deleted")

// CloseRevoked closes the connections whose credential has been deleted. Call it after security.Node.Publish.
func (s *Server) CloseRevoked() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if who := c.identity.Load(); who != nil && c.listener.security.Revoked(who) {
			c.kill(errRevoked)
		}
	}
}

// maxLifetime is the most that a client is told. Clients convert it to nanoseconds.
const maxLifetime = 10 * 365 * 24 * time.Hour

// bareLogin runs the exchange with frames that have no header.
func (c *conn) bareLogin() error {
	c.release()
	if err := c.out.flush(); err != nil {
		return err
	}
	for c.login.exchange != nil {
		if err := c.fill(4); err != nil {
			return c.ended(err, false)
		}
		size := int32(binary.BigEndian.Uint32(c.unread()))
		if size < 0 || size > c.maxLoginBytes() {
			return violation("a SASL message of %d bytes; see sasl.server.max.receive.size", size)
		}
		if err := c.readUncharged(int(size)); err != nil {
			return err
		}
		answer, _, err := c.step(c.frame.bytes)
		if err != nil {
			return c.refuseLogin(err, nil)
		}
		if c.login.exchange == nil && c.login.mechanism == security.GSSAPI {
			break // its last message has no answer, not even an empty one
		}
		if err := c.write(append(binary.BigEndian.AppendUint32(nil, uint32(len(answer))), answer...)); err != nil {
			return err
		}
	}
	return nil
}

// readUncharged reads a frame of a login. It takes nothing from the budget, so that
// unauthenticated clients cannot make the requests of others wait. The memory grows only as bytes
// arrive.
func (c *conn) readUncharged(size int) error {
	arrived := c.unread()[4:]
	parts := [][]byte{bytes.Clone(arrived[:min(size, len(arrived))])}
	left := size - len(parts[0])
	if c.in.r += 4 + len(parts[0]); left > 0 {
		c.dropInput()
	}
	for left > 0 {
		part := make([]byte, min(left, inputSize/2))
		if _, err := io.ReadFull(c.nc, part); err != nil {
			return c.ended(err, true)
		}
		parts, left = append(parts, part), left-len(part)
	}
	c.frame.bytes = slices.Concat(parts...)
	return nil
}

// refuseLogin is step 3. resp may be nil.
func (c *conn) refuseLogin(err error, resp kmsg.Response) error {
	if c.login.failure == nil {
		c.login.failure = c.loginFailed("SASL", err)
	}
	xsync.Sleep(c.ctx, c.server.options.Config.Security.FailedLoginDelay)
	if resp != nil {
		_ = c.reply(api.Respond(&c.request, resp)) // the connection ends in any case
	}
	return c.login.failure
}

// reply answers the current request. No reply may be parked.
func (c *conn) reply(reply api.Reply) error {
	return c.out.append(&parked{reply: reply, key: c.header.Key, version: c.header.Version, correlation: c.header.CorrelationID, received: c.request.Received})
}

// maxLoginBytes is the largest frame of a login. A Kerberos ticket may list the user's groups.
func (c *conn) maxLoginBytes() int32 {
	withGroups := c.login.mechanism == security.OAuthBearer && c.server.options.Config.Security.GroupsClaim != ""
	if c.login.exchange != nil && (c.login.mechanism == security.GSSAPI || withGroups) {
		return c.server.options.Config.Security.TicketMaxBytes
	}
	return c.server.options.Config.Security.LoginMaxBytes
}

// loggingIn reports whether the limits before authentication apply.
func (c *conn) loggingIn() bool {
	return c.login != nil && (c.principal == "" || c.login.exchange != nil)
}
