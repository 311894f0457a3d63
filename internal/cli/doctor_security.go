package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/protocol"
	"ottla/internal/security"
)

// handshake starts TLS if the settings ask for it. It returns nil after a finding.
func (d *examination) handshake(ctx context.Context, subject, address string, conn net.Conn) net.Conn {
	if d.security.TLS == nil {
		return conn
	}
	secure, err := d.security.Handshake(ctx, conn, address)
	if err != nil {
		d.bad(subject, tlsAdvice(err), "no TLS connection: %s", err)
		return nil
	}
	state := secure.ConnectionState()
	for _, c := range state.PeerCertificates {
		if security.ExpiresSoon(c, time.Now()) {
			d.bad(subject, "renew it. A node reloads its key store without a restart", "the certificate of %s expires on %s", c.Subject, c.NotAfter.Format(time.DateOnly))
		}
	}
	d.ok(subject, "%s with %s", tls.VersionName(state.Version), state.PeerCertificates[0].Subject)
	return secure
}

func tlsAdvice(err error) string {
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.Is(err, security.ErrSHA1):
		return "replace that certificate in the node's key store"
	case errors.As(err, &name):
		return "add " + name.Host + " to the node's certificate, or use and advertise one of its names: " + strings.Join(security.Hosts(name.Certificate), ", ")
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "renew the certificate of " + invalid.Cert.Subject.String() + ", or correct the clock of this machine"
	case errors.As(err, new(x509.UnknownAuthorityError)), errors.As(err, new(*tls.CertificateVerificationError)):
		return "set ssl.truststore.location (for librdkafka and kcat: ssl.ca.location) to the certificate of the cluster's authority"
	case isAlert(err):
		return "set ssl.keystore.location to a valid certificate that the node trusts, and compare ssl.enabled.protocols"
	}
	return client.NoTLS + ". Behind a load balancer, the listener may instead lack its header of the PROXY protocol: the node's log then says so"
}

// isAlert reports whether the server has refused the handshake. With TLS 1.3 a client
// learns of a refused certificate only at its first read.
func isAlert(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error"
}

// login compares the SASL settings with what the listener wants, and tries them.
func (d *examination) login(ctx context.Context, subject, address string, conn net.Conn) bool {
	if d.security.SASL == nil {
		offered, err := security.Offered(ctx, conn)
		if err != nil && ctx.Err() != nil { // a listener without SASL may close the connection, but it does not hang
			d.bad(subject, "look at the node's log", "it does not say in time whether it requires a login")
			return false
		}
		if len(offered) > 0 {
			d.bad(subject, "set security.protocol to SASL_SSL or SASL_PLAINTEXT, and sasl.mechanism, sasl.username and sasl.password",
				"the listener requires a login by %s", strings.Join(offered, " or "))
		}
		return len(offered) == 0
	}
	if _, err := d.security.Login(ctx, conn, address); err != nil {
		d.bad(subject, d.loginAdvice(ctx, err), "no login: %s", err)
		return false
	}
	d.ok(subject, "logged in by %s", d.security.SASL.Name())
	return true
}

func (d *examination) loginAdvice(ctx context.Context, err error) string {
	switch code := protocol.CodeOf(err); {
	case code == protocol.UnsupportedSaslMechanism:
		return "set sasl.mechanism to one that the listener offers"
	case code == protocol.IllegalSaslState:
		return "the listener has no SASL: set security.protocol to SSL or PLAINTEXT"
	case errors.As(err, new(noTokenError)):
		return "check that the identity provider answers, and run ottla login"
	case errors.As(err, new(security.TicketError)):
		return "try the same principal with kinit and kvno"
	case d.security.SASL.Name() == security.GSSAPI:
		return "check the clocks, the node's keytab and sasl.kerberos.principal.to.local.rules. The node's log has the reason"
	case d.security.SASL.Name() != security.OAuthBearer:
		return "check the user name and password. A SCRAM user needs a password for this particular mechanism"
	}
	return tokenAdvice(d.security.BearerToken(ctx), err)
}

// tokenAdvice also serves brokers that give no reason.
func tokenAdvice(token string, err error) string {
	claims := security.UnverifiedClaims(token)
	switch issued, expires := security.Validity(token); {
	case token == "":
		return "check that the identity provider answers, and the client's id and secret"
	case claims == nil:
		return "the token is opaque, and brokers need a JWT. Ask the provider for an audience, or let the cluster take the ID token of ottla login: see docs/single-sign-on.md#which-token-the-cluster-gets"
	case time.Until(issued) > 10*time.Second || !expires.IsZero() && time.Until(expires) < 0:
		return "the token is valid from " + issued.Format(time.RFC3339) + " until " + expires.Format(time.RFC3339) + ": get a new one, or correct the clocks"
	case errors.As(err, new(security.TokenRefusal)):
		return "correct that at the identity provider or in the nodes' settings, and get a new token"
	}
	return fmt.Sprintf("check the token's audience %.200q and issuer %.200q, and the node's clock. The node's log has the reason", fmt.Sprint(claims["aud"]), fmt.Sprint(claims["iss"]))
}

// identity shows what the cluster has made of a token.
func (d *examination) identity(ctx context.Context, cl *kgo.Client) {
	if d.security.SASL == nil || d.security.SASL.Name() != security.OAuthBearer {
		return
	}
	who, _ := client.WhoAmI(ctx, cl) // the other checks report a broker that fails
	if who == nil {
		return
	}
	d.ok("login", "principal %s, groups: %s", who.Principal, groupsText(who))
	for _, doubt := range doubtsOf(who, d.isPerson) {
		d.bad("login", doubt, "ACLs may not apply to this login as you intend")
	}
}
