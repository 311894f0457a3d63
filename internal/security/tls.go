package security

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// baseTLS returns what servers and clients have in common, and the trust store.
func baseTLS(s Settings, read readFile, now func() time.Time) (c *tls.Config, trust *store, err error) {
	c = &tls.Config{Time: now, DynamicRecordSizingDisabled: true}
	if err = chooseVersions(c, s); err != nil {
		return nil, nil, err
	}
	if c.Certificates, err = loadKeyStore(s, read); err != nil {
		return nil, nil, err
	}
	trust, err = loadTrustStore(s, read)
	return c, trust, err
}

// forServer completes the result of baseTLS for a listener.
func forServer(c *tls.Config, s Settings, trust *store) error {
	if len(c.Certificates) == 0 {
		return errors.New("TLS needs a key: set ssl.keystore.location, or ssl.keystore.key and ssl.keystore.certificate.chain")
	}
	switch s("ssl.client.auth") {
	case "required":
		c.ClientAuth = tls.RequireAndVerifyClientCert
	case "requested":
		c.ClientAuth = tls.VerifyClientCertIfGiven
	default:
		// HTTPS would otherwise take the ticket keys of its outer configuration, which outlast a reload.
		c.WrapSession, c.UnwrapSession = c.EncryptTicket, c.DecryptTicket
		return nil
	}
	if c.ClientCAs = trust.pool(); c.ClientCAs == nil {
		return errors.New("ssl.client.auth needs ssl.truststore.location or ssl.truststore.certificates; otherwise every public authority could name users")
	}
	c.SessionTicketsDisabled = true // each connection proves that it has the key
	c.VerifyConnection = func(s tls.ConnectionState) error { return trust.checkRevoked(s.VerifiedChains) }
	return nil
}

func clientTLS(s Settings, read readFile, now func() time.Time) (*tls.Config, error) {
	c, trust, err := baseTLS(s, read, now)
	if err != nil {
		return nil, err
	}
	return forClient(c, s, trust), nil
}

// forClient completes the result of baseTLS. It trusts the system's authorities if there is no trust store.
func forClient(c *tls.Config, s Settings, trust *store) *tls.Config {
	c.RootCAs = trust.pool()
	c.VerifyConnection = func(s tls.ConnectionState) error { return trust.checkRevoked(s.VerifiedChains) }
	if check := s("ssl.endpoint.identification.algorithm"); check != "" && check != "none" {
		return c
	}
	// crypto/tls checks both the name and the chain, or neither.
	c.InsecureSkipVerify = true
	c.VerifyConnection = func(s tls.ConnectionState) error {
		chains, err := verifyChain(s.PeerCertificates, c.RootCAs, c.Time(), x509.ExtKeyUsageServerAuth)
		if err != nil {
			return err
		}
		return trust.checkRevoked(chains)
	}
	return c
}

// verifyChain verifies the certificates of a peer, but not its name.
func verifyChain(chain []*x509.Certificate, roots *x509.CertPool, now time.Time, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	sent := store{certificates: chain[1:]}
	chains, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: sent.pool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}})
	if err != nil {
		return nil, explainChain(err, chain)
	}
	return chains, nil
}

// ErrSHA1 is wrapped by Explain.
var ErrSHA1 = errors.New("signed with SHA-1, which can be forged; issue it again with SHA-256")

// hostsRemedy is for a certificate without alternative names. Java takes its common name instead.
const hostsRemedy = "issue it again with its host as a subject alternative name"

// Explain adds certificate and remedy to the error of a handshake with a peer whose chain
// has a SHA-1 signature, or only a common name. It returns other errors as they are.
func Explain(err error) error {
	if wrong, ok := errors.AsType[x509.HostnameError](err); ok && len(Hosts(wrong.Certificate)) == 0 {
		return fmt.Errorf("the certificate of %.200q has only a common name; %s: %w", wrong.Certificate.Subject, hostsRemedy, err)
	}
	if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return explainChain(err, failed.UnverifiedCertificates)
	}
	return err
}

func explainChain(err error, chain []*x509.Certificate) error {
	for _, c := range chain {
		weak := c.SignatureAlgorithm == x509.SHA1WithRSA || c.SignatureAlgorithm == x509.ECDSAWithSHA1
		if weak && !slices.Equal(c.RawSubject, c.RawIssuer) { // the signature of a root does not count
			return fmt.Errorf("the certificate of %.200q is %w: %w", c.Subject, ErrSHA1, err)
		}
	}
	return err
}

// chooseVersions applies ssl.enabled.protocols and ssl.cipher.suites. Old versions
// and weak or unknown suites are left out, which only allows less.
func chooseVersions(c *tls.Config, s Settings) error {
	versions := s.list("ssl.enabled.protocols")
	v12 := len(versions) == 0 || slices.Contains(versions, "TLSv1.2")
	v13 := len(versions) == 0 || slices.Contains(versions, "TLSv1.3")
	if names := s.list("ssl.cipher.suites"); len(names) > 0 {
		modern := 0
		for _, suite := range tls.CipherSuites() {
			switch {
			case !slices.Contains(names, suite.Name):
			case slices.Contains(suite.SupportedVersions, tls.VersionTLS13):
				modern++
			default:
				c.CipherSuites = append(c.CipherSuites, suite.ID)
			}
		}
		if v12, v13 = v12 && len(c.CipherSuites) > 0, v13 && modern > 0; v13 && modern < 3 {
			return errors.New("ssl.cipher.suites must have all or none of TLS_AES_128_GCM_SHA256, TLS_AES_256_GCM_SHA384 and TLS_CHACHA20_POLY1305_SHA256")
		}
	}
	c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS13
	switch {
	case !v12 && !v13:
		return errors.New("ssl.enabled.protocols and ssl.cipher.suites leave no safe cipher suite of TLSv1.2 or TLSv1.3")
	case !v12:
		c.MinVersion = tls.VersionTLS13
	case !v13:
		c.MaxVersion = tls.VersionTLS12
	}
	return nil
}

// Hosts returns the names and addresses for which a certificate is valid.
func Hosts(c *x509.Certificate) []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

func firstExpiry(chains []tls.Certificate) (first time.Time) {
	for _, chain := range chains {
		for _, der := range chain.Certificate {
			if c, err := x509.ParseCertificate(der); err == nil && (first.IsZero() || c.NotAfter.Before(first)) {
				first = c.NotAfter
			}
		}
	}
	return first
}
