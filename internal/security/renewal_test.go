package security

import (
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
)

const day = 24 * time.Hour

// renewing is a broker with mutual TLS between nodes, and certbot's two files on all listeners.
type renewing struct {
	*testing.T
	node  *Node
	now   time.Time
	ca    *KeyPair
	files map[string][]byte
}

type change = func(*x509.Certificate)

func newRenewing(t *testing.T) *renewing {
	r := &renewing{T: t, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), files: map[string][]byte{}}
	r.ca = r.authority(nil, "root", 1000*day)
	r.trust(r.ca)
	r.renew(r.ca)
	return r
}

func (r *renewing) issue(by *KeyPair, changes ...change) *KeyPair {
	c := &x509.Certificate{Subject: pkix.Name{CommonName: "node"}, DNSNames: []string{"a", "b"}, NotBefore: r.now, NotAfter: r.now.Add(90 * day)}
	for _, change := range changes {
		change(c)
	}
	pair, err := issue(by, c)
	if err != nil {
		r.Fatal(err)
	}
	return pair
}

func (r *renewing) authority(by *KeyPair, name string, left time.Duration, changes ...change) *KeyPair {
	return r.issue(by, append(changes, subject(name), period(-1000*day, left), func(c *x509.Certificate) {
		c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign
	})...)
}

func subject(name string) change { return func(c *x509.Certificate) { c.Subject.CommonName = name } }

func usages(u ...x509.ExtKeyUsage) change { return func(c *x509.Certificate) { c.ExtKeyUsage = u } }

func period(from, until time.Duration) change {
	return func(c *x509.Certificate) { c.NotBefore, c.NotAfter = c.NotBefore.Add(from), c.NotBefore.Add(until) }
}

func (r *renewing) renew(by *KeyPair, changes ...change) *KeyPair {
	pair := r.issue(by, changes...)
	r.files["privkey.pem"], r.files["fullchain.pem"] = pair.PEM[:len(pair.PEM)-len(pair.CertificatePEM())], pair.CertificatePEM()
	return pair
}

func (r *renewing) renewWithIssuer(by *KeyPair) {
	r.files["fullchain.pem"] = slices.Concat(r.renew(by).CertificatePEM(), by.CertificatePEM())
}

func (r *renewing) trust(authorities ...*KeyPair) {
	r.files["ca.crt"] = nil
	for _, a := range authorities {
		r.files["ca.crt"] = append(r.files["ca.crt"], a.CertificatePEM()...)
	}
}

func (r *renewing) revoke(c *x509.Certificate) {
	entries := []x509.RevocationListEntry{{SerialNumber: c.SerialNumber, RevocationTime: r.now}}
	list, _ := x509.CreateRevocationList(entropy, &x509.RevocationList{Number: c.SerialNumber, RevokedCertificateEntries: entries}, r.ca.Certificate, r.ca.Key)
	r.files["ca.crt"] = append(r.files["ca.crt"], encodePEM("X509 CRL", list)...)
}

// open leaves the node waiting for a controller that has asked for its certificate.
func (r *renewing) open(set ...string) {
	cfg, err := config.Load(config.Sources{Set: append([]string{
		"node.id=1", "process.roles=broker", "controller.quorum.voters=2@c:3", "controller.listener.names=CONTROLLER",
		"listeners=INTERNAL://a:1", "inter.broker.listener.name=INTERNAL", "listener.security.protocol.map=INTERNAL:SSL,CONTROLLER:SSL",
		"ssl.keystore.location=privkey.pem", "ssl.truststore.location=ca.crt", "listener.name.internal.ssl.client.auth=required",
		"ottla.http.tls=true", "authorizer.class.name=StandardAuthorizer", "super.users=User:CN=node;User:CN=next",
	}, set...)})
	if err == nil {
		r.node, err = New(cfg, Env{
			ReadFile: func(name string) ([]byte, error) { return r.files[name], nil },
			Now:      func() time.Time { return r.now }, Log: slog.New(slog.DiscardHandler),
		})
	}
	if err != nil {
		r.Fatal(err)
	}
	r.node.Listener("CONTROLLER").state.Load().client.TLS.GetClientCertificate(new(tls.CertificateRequestInfo))
}

func (r *renewing) start(set ...string) {
	r.open(set...)
	r.node.Reload(r.node.static)
}

func (r *renewing) served() *x509.Certificate {
	return r.node.Listener("INTERNAL").TLS().Certificates[0].Leaf
}

// expect reads the files, and looks for texts in the findings. Without texts there must be none.
func (r *renewing) expect(texts ...string) {
	r.Helper()
	r.node.Reload(nil)
	findings := r.node.Findings()
	lacks := func(text string) bool { return !strings.Contains(fmt.Sprint(findings), text) }
	if slices.ContainsFunc(texts, lacks) || len(texts) == 0 && len(findings) > 0 {
		r.Errorf("want %q in %v", texts, findings)
	}
}

const everywhere, betweenNodes = "(INTERNAL, CONTROLLER, HTTP)", "(INTERNAL, CONTROLLER)"

func TestRenewal(t *testing.T) {
	with := func(changes ...change) func(*renewing) { return func(r *renewing) { r.renew(r.ca, changes...) } }
	serverOnly, otherSubjects := usages(x509.ExtKeyUsageServerAuth), []string{"ssl.allow.dn.changes=true"}
	for name, c := range map[string]struct {
		change       func(*renewing)
		refusal, set []string
	}{
		"the same again":   {change: with()},
		"an issuer":        {change: func(r *renewing) { r.renewWithIssuer(r.authority(r.ca, "issuer", 99*day)) }},
		"another root":     {change: func(r *renewing) { r.ca = r.authority(nil, "new", 99*day); r.trust(r.ca); r.renew(r.ca) }},
		"after the expiry": {change: func(r *renewing) { r.now = r.now.Add(91 * day); r.renew(r.ca) }},
		"revoking the old": {change: func(r *renewing) { r.revoke(r.served()) }},
		"a super user":     {with(subject("next")), nil, otherSubjects},
		"no super user":    {with(subject("other")), []string{betweenNodes, "super.users"}, otherSubjects},
		"another subject":  {with(subject("next")), []string{everywhere, "ssl.allow.dn.changes"}, nil},
		"a lost name":      {with(func(c *x509.Certificate) { c.DNSNames = c.DNSNames[:1] }), []string{"not valid for b"}, nil},
		"no clientAuth":    {with(serverOnly), []string{betweenNodes, "clientAuth"}, nil},
		"no serverAuth":    {with(usages(x509.ExtKeyUsageClientAuth)), []string{"(INTERNAL, HTTP)", "serverAuth"}, nil},
		"no signatures":    {with(func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageKeyAgreement }), []string{"digitalSignature"}, nil},
		"expired":          {with(period(-2*day, -day)), []string{everywhere, "valid only"}, nil},
		"not yet valid":    {with(period(day, 2*day)), []string{everywhere, "valid only"}, nil},
		"revoked":          {func(r *renewing) { r.revoke(r.renew(r.ca).Certificate) }, []string{everywhere, "revoked"}, nil},
		"only the root":    {func(r *renewing) { r.trust(r.authority(nil, "new", 99*day)) }, []string{betweenNodes, "first add it to all trust stores"}, nil},
		"a missing issuer": {func(r *renewing) { r.renew(r.authority(r.ca, "issuer", 99*day)) }, []string{betweenNodes, "(HTTP)"}, nil},
		"an old issuer":    {func(r *renewing) { r.renewWithIssuer(r.authority(r.ca, "issuer", -day)) }, []string{everywhere, "CN=issuer"}, nil},
		"a limited issuer": {func(r *renewing) { r.renewWithIssuer(r.authority(r.ca, "issuer", 99*day, serverOnly)) }, []string{"clientAuth"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRenewing(t)
			r.start(c.set...)
			old := r.served()
			c.change(r)
			if c.refusal == nil {
				r.expect()
			} else {
				r.expect(append(c.refusal, "privkey.pem", "[security_settings_refused]")...)
			}
			if kept := r.served() == old; kept != (c.refusal != nil) {
				t.Errorf("the old certificate is kept: %t", kept)
			}
		})
	}
}

func TestAlteredConfigsAreCheckedLikeFiles(t *testing.T) {
	r := newRenewing(t)
	r.start()
	r.files["public.pem"] = r.issue(r.ca, usages(x509.ExtKeyUsageServerAuth)).PEM
	for _, c := range [][3]string{
		{"ssl.keystore.location", "public.pem", "clientAuth"},
		{"ssl.cipher.suites", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDSA key"},
	} {
		next, _ := r.node.static.With(map[string]string{"listener.name.internal." + c[0]: c[1]}, nil)
		if err := r.node.Check(next); !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%s: %v", c[0], err)
		}
	}
}

func TestOneFileBeforeTheOther(t *testing.T) {
	for _, late := range []string{"privkey.pem", "fullchain.pem"} {
		r := newRenewing(t)
		r.start()
		old := r.files[late]
		pair := r.renew(r.ca)
		next := r.files[late]
		for range 2 { // the second round undoes a refused change
			r.files[late] = old
			r.expect("no certificate belongs")
			r.files[late] = next
			r.expect()
			if !r.served().Equal(pair.Certificate) {
				t.Errorf("a late %s is not read", late)
			}
		}
	}
}

func TestStartWithARefusedFile(t *testing.T) {
	r := newRenewing(t)
	r.renew(r.ca, subject("wrong"), usages(x509.ExtKeyUsageServerAuth))
	r.open()
	r.expect(betweenNodes, "clientAuth", "[certificate_unusable]")
	r.renew(r.ca)
	r.expect()
}

func TestExpiryFindings(t *testing.T) {
	for _, c := range []struct {
		lifetime, left time.Duration
		want           []string
	}{
		{day, 7 * time.Hour, nil}, {90 * day, 14 * day, nil}, {900 * day, 31 * day, nil},
		{day, 2 * time.Hour, []string{everywhere, "[certificate_expiring]"}},
		{900 * day, 29 * day, []string{`"CN=node" in privkey.pem`, "[certificate_expiring]"}},
		{day, -time.Second, []string{everywhere, "[certificate_expired]"}},
	} {
		r := newRenewing(t)
		r.renew(r.ca, period(c.left-c.lifetime, c.left))
		r.start()
		r.expect(c.want...)
	}
}

func TestExpiryOfAuthorities(t *testing.T) {
	r := newRenewing(t)
	r.trust(r.ca, r.authority(nil, "clients", -day))
	r.start()
	r.expect("authority has expired on node 1 (INTERNAL)", "CN=clients", "ca.crt")

	r.ca = r.authority(nil, "old", day)
	r.trust(r.ca)
	r.renew(r.ca)
	r.expect("authority expires soon on node 1 "+everywhere, "CN=old")

	longer := *r.ca.Certificate
	longer.NotAfter = r.now.Add(1000 * day)
	der, _ := x509.CreateCertificate(entropy, &longer, &longer, r.ca.Key.Public(), r.ca.Key)
	r.files["ca.crt"] = append(r.files["ca.crt"], encodePEM("CERTIFICATE", der)...)
	r.expect()
}

func TestRenewalByAnAuthorityThatOnlyClientsKnow(t *testing.T) {
	r := newRenewing(t)
	root := r.authority(nil, "company", 999*day)
	issuer, next := r.authority(root, "issuer", 999*day), r.authority(root, "next", 999*day)
	r.renewWithIssuer(issuer)
	r.start()
	r.renew(issuer)
	r.expect("HTTP)", "Add missing issuers")
	r.files["fullchain.pem"] = append(r.files["fullchain.pem"], next.CertificatePEM()...)
	r.expect("HTTP)", "Add missing issuers")
	r.renewWithIssuer(r.authority(r.authority(nil, "company", 999*day), "issuer", 999*day))
	r.expect("HTTP)", "Add missing issuers")
	r.renewWithIssuer(next)
	r.node.Reload(nil)
	if !issuedBy(r.served(), next.Certificate) {
		t.Errorf("another issuer of the same root is refused: %v", r.node.Findings())
	}
}

func TestWeakCertificates(t *testing.T) {
	for bits, weak := range map[uint]bool{1024: true, 2048: false} {
		c := certificates{chains: []chain{{{PublicKey: &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), bits-1)}}}}}
		if err := c.checkStrength(); (err != nil) != weak {
			t.Errorf("%d bits: %v", bits, err)
		}
		if c.chains[0][0].SignatureAlgorithm = x509.SHA1WithRSA; c.checkStrength() == nil {
			t.Error("SHA-1 is accepted")
		}
	}
}
