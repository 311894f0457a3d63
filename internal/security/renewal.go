package security

import (
	"bytes"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// chain is the certificate of a key, followed by its issuers.
type chain []*x509.Certificate

// certificates are the key store and the trust store of a listener, and what they are used for.
type certificates struct {
	*state
	chains []chain // at least one
	now    time.Time

	// forPeers means that other nodes verify the certificate. logsIn means that they also ask for
	// it when this node calls them.
	forPeers, logsIn bool
	// superUsers is nil unless the certificate gives the node its rights.
	superUsers []string
}

// certificates returns nil if the listener shows none.
func (l *Listener) certificates(s *state) *certificates {
	n := l.node
	c := &certificates{state: s, now: n.env.Now()}
	c.forPeers = s.client != nil && (!n.static.Standalone() || n.env.HasPeers != nil && n.env.HasPeers())
	var keys []tls.Certificate
	switch {
	case s.tls != nil: // the peers are taken to have the same settings
		keys, c.logsIn = s.tls.Certificates, c.forPeers && s.tls.ClientAuth != tls.NoClientCert
	case s.client != nil && l.asked.Load():
		keys, c.logsIn = s.client.TLS.Certificates, true
	}
	if len(keys) == 0 {
		return nil
	}
	for _, key := range keys {
		parsed, _ := x509.ParseCertificates(slices.Concat(key.Certificate...)) // the store has parsed them before
		c.chains = append(c.chains, parsed)
	}
	if c.logsIn && !l.SASL() && n.Authorizer != nil {
		c.superUsers = n.Authorizer.SuperUsers
	}
	return c
}

// Renewed gets a value when the TLS settings for other nodes have changed. It has one receiver.
func (n *Node) Renewed() <-chan struct{} { return n.renewed }

// OwnPrincipal returns what a listener between nodes makes of this node's certificate, if that decides its rights.
func (n *Node) OwnPrincipal() (principal string, ok bool) {
	for _, l := range n.listeners {
		if s := l.state.Load(); n.Authorizer != nil && s.tls != nil && s.client != nil && !l.SASL() {
			if c := l.certificates(s); c != nil && c.logsIn {
				principal, _ = c.principal(c.ofNode()[0]) // one that no rule matches has no rights
				return principal, true
			}
		}
	}
	return "", false
}

// checkRenewal refuses stores that fail a check which the present ones pass. So a certificate
// that is already expired or untrusted can always be replaced.
func (l *Listener) checkRenewal(s *state) error {
	present := l.state.Load()
	if present == nil {
		return nil
	}
	old, next := l.certificates(present), l.certificates(s)
	if old == nil {
		return nil
	}
	if next == nil {
		return errors.New("the controllers ask for a certificate: set ssl.keystore.location")
	}
	checks := []func(*certificates) error{
		(*certificates).checkPeriod, (*certificates).checkIssuerPeriods, (*certificates).checkServerAuth, (*certificates).checkClientAuth,
		(*certificates).checkKey, (*certificates).checkStrength, (*certificates).checkPeersTrust, (*certificates).checkSuperUser,
	}
	// A node that is still starting may have begun with a wrong certificate, which no client knows.
	if l.node.started && !slices.EqualFunc(slices.Concat(old.chains...), slices.Concat(next.chains...), (*x509.Certificate).Equal) {
		if err := next.checkNames(old); err != nil {
			return err
		}
		checks = append(checks, (*certificates).checkNotRevoked, func(c *certificates) error { return c.checkKnownAuthority(old) })
	}
	for _, check := range checks {
		if err := check(next); err != nil && check(old) == nil {
			return fmt.Errorf("%s: %w", s.keyStore, err)
		}
	}
	return nil
}

// checkNames refuses certificates that would change the node's principal or lock out clients (KIP-978).
func (c *certificates) checkNames(old *certificates) error {
	settings := c.inputs.settings("")
	var subjects, hosts []string
	for _, ch := range c.chains {
		subjects, hosts = append(subjects, ch[0].Subject.String()), append(hosts, Hosts(ch[0])...)
	}
	for _, ch := range old.chains {
		if !slices.Contains(subjects, ch[0].Subject.String()) && !settings.enabled("ssl.allow.dn.changes") {
			return fmt.Errorf("%s has no certificate of %q; see ssl.allow.dn.changes", c.keyStore, ch[0].Subject)
		}
		for _, host := range Hosts(ch[0]) {
			if !slices.Contains(hosts, host) && !settings.enabled("ssl.allow.san.changes") {
				return fmt.Errorf("%s is not valid for %s; see ssl.allow.san.changes", c.keyStore, host)
			}
		}
	}
	return nil
}

func (c *certificates) checkPeriod() error {
	return c.each(func(ch chain) error { return ch[:1].validAt(c.now) })
}

func (c *certificates) checkIssuerPeriods() error {
	return c.each(func(ch chain) error { return ch[1:].validAt(c.now) })
}

func (c *certificates) checkServerAuth() error {
	if c.tls != nil && !slices.ContainsFunc(c.chains, func(ch chain) bool { return ch.allows(x509.ExtKeyUsageServerAuth) }) {
		return errors.New("the certificate or its issuer lacks the extended key usage serverAuth; issue it again with that usage")
	}
	return nil
}

func (c *certificates) checkClientAuth() error {
	if c.logsIn && !c.ofNode().allows(x509.ExtKeyUsageClientAuth) {
		return errors.New("the certificate or its issuer lacks the extended key usage clientAuth, so the node cannot log in to its peers; " +
			"give the listeners between nodes a certificate of a private authority with that usage")
	}
	return nil
}

// checkKey tells whether each key can sign a handshake.
func (c *certificates) checkKey() error {
	return c.each(func(ch chain) error {
		if usage := ch[0].KeyUsage; usage != 0 && usage&x509.KeyUsageDigitalSignature == 0 {
			return errors.New("the certificate lacks the key usage digitalSignature; issue it again with that usage")
		}
		algorithm := ch[0].PublicKeyAlgorithm
		fits := func(suite uint16) bool {
			return strings.Contains(tls.CipherSuiteName(suite), "_RSA_") == (algorithm == x509.RSA)
		}
		if c.tls != nil && len(c.tls.CipherSuites) > 0 && !slices.ContainsFunc(c.tls.CipherSuites, fits) {
			return fmt.Errorf("ssl.cipher.suites has no suite of TLSv1.2 for an %s key; add one, or keep the type of the key", algorithm)
		}
		return nil
	})
}

// checkStrength refuses what OpenSSL and browsers refuse by default.
func (c *certificates) checkStrength() error {
	return c.each(func(ch chain) error {
		key, isRSA := ch[0].PublicKey.(*rsa.PublicKey)
		if isRSA && key.N.BitLen() < 2048 || slices.Contains([]x509.SignatureAlgorithm{x509.MD5WithRSA, x509.SHA1WithRSA, x509.ECDSAWithSHA1}, ch[0].SignatureAlgorithm) {
			return errors.New("the certificate is too weak for many clients; issue it with SHA-256, and with at least 2048 bits for RSA")
		}
		return nil
	})
}

func (c *certificates) checkPeersTrust() error {
	if !c.forPeers {
		return nil
	}
	if err := c.ofNode().verify(c.trust.pool(), c.now); err != nil {
		return fmt.Errorf("nodes with this trust store would refuse this certificate. If you are changing the authority, first add it to all trust stores: %w", err)
	}
	return nil
}

// checkKnownAuthority stands in for the trust stores of the clients, which the node does not have.
// They are taken to have the authority at which an old chain ends, unless that has expired or signs itself.
func (c *certificates) checkKnownAuthority(old *certificates) error {
	return c.each(func(ch chain) error {
		for _, was := range old.chains {
			selfSigned := bytes.Equal(was[0].RawIssuer, was[0].RawSubject)
			if !selfSigned && was.validAt(c.now) == nil && was.verify(old.trust.pool(), c.now) != nil && ch.leadsTo(was[len(was)-1]) {
				return nil
			}
		}
		if err := ch.verify(c.trust.pool(), c.now); err != nil && ch.verify(nil, c.now) != nil {
			return fmt.Errorf("the certificate comes from a new authority, which is neither in the trust store nor known to the system. "+
				"Add missing issuers to the file, or add the authority to the trust store: %w", err)
		}
		return nil
	})
}

func (c *certificates) checkNotRevoked() error {
	return c.each(func(ch chain) error { return c.trust.checkRevoked([][]*x509.Certificate{ch}) })
}

func (c *certificates) checkSuperUser() error {
	if c.superUsers == nil {
		return nil
	}
	principal, err := c.principal(c.ofNode()[0])
	if err == nil && !slices.Contains(c.superUsers, principal) {
		return fmt.Errorf("the node would log in to its peers as %s; add that to super.users first", principal)
	}
	return err
}

// ofNode returns the chain that peers get: of several, the first that they trust.
func (c *certificates) ofNode() chain {
	if len(c.chains) == 1 {
		return c.chains[0]
	}
	return c.chains[max(0, slices.IndexFunc(c.chains, func(ch chain) bool { return ch.verify(c.trust.pool(), c.now) == nil }))]
}

func (c *certificates) each(check func(chain) error) error {
	for _, ch := range c.chains {
		if err := check(ch); err != nil {
			return err
		}
	}
	return nil
}

// verify ignores names and usages. Nil roots are those of the system.
func (ch chain) verify(roots *x509.CertPool, now time.Time) error {
	_, err := verifyChain(ch, roots, now, x509.ExtKeyUsageAny)
	return err
}

// leadsTo tells whether signatures lead from the first certificate to one with the issuer of top.
func (ch chain) leadsTo(top *x509.Certificate) bool {
	for i, c := range ch {
		if i > 0 && !issuedBy(ch[i-1], c) {
			return false
		}
		otherKey := len(c.AuthorityKeyId) > 0 && len(top.AuthorityKeyId) > 0 && !bytes.Equal(c.AuthorityKeyId, top.AuthorityKeyId)
		if bytes.Equal(c.RawIssuer, top.RawIssuer) && !otherKey {
			return true
		}
	}
	return false
}

func (ch chain) validAt(now time.Time) error {
	for _, c := range ch {
		if now.Before(c.NotBefore) || now.After(c.NotAfter) {
			return fmt.Errorf("the certificate of %q is valid only from %s to %s", c.Subject, c.NotBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339))
		}
	}
	return nil
}

// allows tells whether no certificate excludes a usage. One that names no usage has all.
func (ch chain) allows(usage x509.ExtKeyUsage) bool {
	return !slices.ContainsFunc(ch, func(c *x509.Certificate) bool {
		limited := len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) > 0
		return limited && !slices.Contains(c.ExtKeyUsage, usage) && !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
	})
}

func issuedBy(c, issuer *x509.Certificate) bool {
	return bytes.Equal(issuer.RawSubject, c.RawIssuer) && c.CheckSignatureFrom(issuer) == nil
}
