// Package securitytest has what tests of security share: certificates, an identity
// provider, and the rights that each API must require (rights.go). Its functions
// panic if the cryptography fails.
package securitytest

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"ottla/internal/security"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Authority issues certificates.
type Authority struct{ *security.KeyPair }

// NewAuthority returns an authority that is valid for a year before and after now.
func NewAuthority() Authority {
	return Authority{must(security.NewAuthority("test", time.Now().AddDate(-1, 0, 0), time.Now().AddDate(1, 0, 0)))}
}

// KeyStore returns the PEM text of a key and a certificate that expires in days.
func (a Authority) KeyStore(name string, days int, hosts ...string) string {
	return string(must(a.Issue(name, hosts, a.Certificate.NotBefore, time.Now().AddDate(0, 0, days))).PEM)
}

// WithoutHosts returns the key store of a server whose certificate has only a common name.
func (a Authority) WithoutHosts(name string) string {
	pair := must(a.Issue(name, []string{name}, a.Certificate.NotBefore, a.Certificate.NotAfter))
	pair.Certificate.DNSNames = nil
	certificate := must(x509.CreateCertificate(rand.Reader, pair.Certificate, a.Certificate, pair.Key.Public(), a.Key))
	key, _ := pem.Decode(pair.PEM)
	return string(pem.EncodeToMemory(key)) + string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
}

// TrustStore returns the PEM text of the authority, and of a list that revokes the
// certificates of key stores.
func (a Authority) TrustStore(revoked ...string) string {
	text := a.CertificatePEM()
	for _, store := range revoked {
		serial := must(security.ParseKeyPair([]byte(store))).Certificate.SerialNumber
		list := &x509.RevocationList{Number: serial, RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: serial, RevocationTime: time.Now()}}}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: must(x509.CreateRevocationList(rand.Reader, list, a.Certificate, a.Key))})...)
	}
	return string(text)
}

// Password is the password, and the client secret, of a user in all tests. Its
// beginning marks it, so that a test can search for leaks.
func Password(user string) string { return "hush-" + user }

// Provider is an identity provider with the issuer "idp" and the audience "kafka".
// GET returns its keys. POST returns a token for client credentials.
type Provider struct {
	// KeyLoads counts the requests for the keys.
	KeyLoads atomic.Int32
	// Down makes all requests fail.
	Down atomic.Bool

	key atomic.Pointer[jose.JSONWebKey]
}

// NewProvider returns a provider with one key.
func NewProvider() *Provider {
	p := new(Provider)
	p.Rotate()
	return p
}

// Rotate replaces the key.
func (p *Provider) Rotate() {
	p.key.Store(&jose.JSONWebKey{Key: NewAuthority().Key, KeyID: rand.Text(), Algorithm: "ES256", Use: "sig"})
}

// Keys returns the public keys as JSON.
func (p *Provider) Keys() []byte {
	return must(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{p.key.Load().Public()}}))
}

// Token returns a token that is valid for an hour, unless changes replace claims.
func (p *Provider) Token(user string, changes map[string]any) string {
	now := time.Now().Unix()
	claims := map[string]any{"sub": user, "iss": "idp", "aud": "kafka", "iat": now, "exp": now + 3600}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	return must(jwt.Signed(must(jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: p.key.Load()}, nil))).Claims(claims).Serialize())
}

func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch user, secret, _ := r.BasicAuth(); {
	case p.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.Method == http.MethodGet:
		p.KeyLoads.Add(1)
		_, _ = w.Write(p.Keys()) // the client notices
	case secret != Password(user) || r.PostFormValue("grant_type") != "client_credentials":
		w.WriteHeader(http.StatusUnauthorized)
	default:
		_ = json.NewEncoder(w).Encode(map[string]any{"access_token": p.Token(user, nil), "token_type": "Bearer", "expires_in": 3600}) // the client notices
	}
}
