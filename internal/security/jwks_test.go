package security

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"ottla/internal/config"
)

// provided is a node whose identity provider uses HTTPS and keys without ids.
type provided struct {
	*Node
	now   time.Time
	trust []byte // the file with the provider's authority
	keys  atomic.Value
}

func newProvided(t *testing.T) *provided {
	p := &provided{now: time.Now()}
	provider := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(p.keys.Load()) }))
	provider.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0)
	provider.StartTLS()
	t.Cleanup(provider.Close)
	p.trust = encodePEM("CERTIFICATE", provider.Certificate().Raw)
	cfg, err := config.Load(config.Sources{Set: []string{
		"listeners=SASL_PLAINTEXT://:1", "sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=" + provider.URL,
		"sasl.oauthbearer.allow.unverified.issuer=true",
		"listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=OAuthBearerLoginModule required ssl.truststore.location=trust;",
	}})
	if err == nil {
		p.Node, err = New(cfg, Env{
			ReadFile: func(string) ([]byte, error) { return p.trust, nil }, Dial: new(net.Dialer).DialContext,
			Now: func() time.Time { return p.now }, Log: slog.New(slog.DiscardHandler),
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// rotate replaces the provider's key a minute later, and returns a token of it.
func (p *provided) rotate(algorithm jose.SignatureAlgorithm, key any) string {
	p.now = p.now.Add(time.Minute)
	p.keys.Store(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{(&jose.JSONWebKey{Key: key}).Public()}})
	signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, nil)
	token, _ := jwt.Signed(signer).Claims(map[string]any{"sub": "alice", "iat": 1, "exp": p.now.Unix() + 9999}).Serialize()
	return token
}

func TestKeyRotation(t *testing.T) {
	p := newProvided(t)
	rotate := func() string {
		pair, _ := NewAuthority("idp", p.now, p.now)
		return p.rotate(jose.ES256, pair.Key)
	}
	expect := func(what, token string, want bool) {
		t.Helper()
		if _, err := p.Login(t.Context(), netip.Addr{}, "", token); (err == nil) != want {
			t.Errorf("%s: %v", what, err)
		}
	}
	expect("the first key", rotate(), true)
	expect("a new key with the same id", rotate(), true)

	token := rotate()
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for range 30 { // each call either gives up or loads
		p.listeners[0].state.Load().bearer.verify(gone, token)
	}
	expect("after a client has hung up during the load", token, true)

	weak, _ := rsa.GenerateKey(rand.Reader, 1024)
	expect("a weak key", p.rotate(jose.RS256, weak), false)

	token = rotate()
	expect("a good key again", token, true)
	p.trust, _ = testFile("cert.pem")
	p.Reload(nil)
	expect("a provider that is no longer trusted", rotate(), false)
	expect("a known key after a reload", token, true)
}

func TestKeysThatKafkaLoads(t *testing.T) {
	padded := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{0xff}, 256))
	for member, want := range map[string]bool{
		`"x5t":"00ff="`: true, `"x5c":["AAAA"]`: true, `"alg":"RSA"`: true, `"key_ops":["verify"]`: true,
		`"use":"enc"`: false, `"key_ops":["encrypt",{}]`: false, `"alg":"RSA-OAEP"`: false, `"kty":[],"alg":[]`: false,
	} {
		if key, err := parseKey([]byte(`{"kty":"RSA","kid":"k","e":"AQAB","n":"` + padded + `",` + member + "}")); (err == nil) != want || key.KeyID != "k" {
			t.Errorf("%s: kid %q, %v", member, key.KeyID, err)
		}
	}
}

func TestRedirects(t *testing.T) {
	keys := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer keys.Close()
	moved := http.RedirectHandler(keys.URL, http.StatusMovedPermanently)
	for _, from := range []*httptest.Server{httptest.NewServer(moved), httptest.NewTLSServer(moved)} {
		e := endpoint{url: from.URL, transport: from.Client().Transport.(*http.Transport)}
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			if _, err := e.fetch(t.Context(), method, "", nil); (err == nil) != (from.TLS == nil && method == http.MethodGet) {
				t.Errorf("%s %s: %v", method, from.URL, err)
			}
		}
		from.Close()
	}
}

func TestEncodedClientCredentials(t *testing.T) {
	for encode, want := range map[string]string{"false": "urn:app:a *~", "true": "urn%3Aapp:a+*%7E"} {
		s := SettingsOf(map[string]string{tokenURL: "https://localhost", "sasl.oauthbearer.header.urlencode": encode})
		source, err := newTokenSource(s, map[string]string{"clientId": "urn:app", "clientSecret": "a *~"}, Env{})
		if err != nil || source.basic != "Basic "+base64.StdEncoding.EncodeToString([]byte(want)) {
			t.Errorf("%s: %+v, %v", encode, source, err)
		}
	}
}
