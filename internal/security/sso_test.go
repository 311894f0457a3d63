package security

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
)

func nodeWithSSO(set map[string]string) (*Node, error) {
	all := map[string]string{config.SSOIssuer: "https://id.test", config.SSOClientID: "console", config.SSOOtherClients: "cli"}
	maps.Copy(all, set)
	cfg, err := config.Load(config.Sources{Flags: all})
	if err != nil {
		return nil, err
	}
	return New(cfg, Env{Now: time.Now, Log: slog.New(slog.DiscardHandler)})
}

func TestWrongSSOSettings(t *testing.T) {
	for _, c := range [][3]string{
		{config.SSOIssuer, "", "needs ottla.sso.issuer"},
		{config.SSOIssuer, "id.test", "https://HOST"},
		{config.SSOIssuer, "http://id.test", "use https"},
		{config.SSOClientID, "", "needs ottla.sso.client.id"},
		{config.SSOConsoleURL, "https://console.test/console/", "at least 32"},
		{config.SSOConsoleURL, "https://console.test/kafka?a=b", "not a path prefix"},
		{config.SSOCookieKeys, strings.Repeat("k", 32), config.SSOConsoleURL},
		{"super.users", "User:sso/ann", "reserved"},
	} {
		if _, err := nodeWithSSO(map[string]string{c[0]: c[1]}); !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%s=%s: got %v, want %q", c[0], c[1], err, c[2])
		}
	}
}

func TestPrincipalsOfTokens(t *testing.T) {
	type claims = map[string]any
	for _, c := range []struct {
		nameClaim string
		changes   claims
		want      string // empty: refused
	}{
		{"email", nil, "User:sso/ann@example.com"},
		{"email", claims{"azp": nil, "cid": "cli"}, "User:sso/ann@example.com"},
		{"email", claims{"azp": nil, "aud": []any{"console"}}, "User:sso/ann@example.com"},
		{"email", claims{"azp": "shop", "aud": "console"}, "User:admin"},
		{"email", claims{"azp": "shop", "sub": "sso/ann@example.com"}, ""},
		{"email", claims{"iss": "https://other.test"}, ""},
		{"email", claims{"email_verified": nil}, ""},
		{"email", claims{"email": nil}, ""},
		{"sub", claims{"email_verified": false}, "User:sso/admin"},
		{"sub", claims{"email_verified": false, "sub": "ann@example.com"}, ""},
		{"sub", claims{"sub": "ANONYMOUS"}, "User:sso/ANONYMOUS"},
		{"sub", claims{"sub": "ann\u200b"}, ""},
	} {
		n, err := nodeWithSSO(map[string]string{config.SSONameClaim: c.nameClaim})
		if err != nil {
			t.Fatal(err)
		}
		all := claims{"iss": "https://id.test", "azp": "cli", "sub": "admin", "email": "ann@example.com", "email_verified": true}
		maps.Copy(all, c.changes)
		if got, err := n.SSO.principalOf(all["sub"].(string), all); (err != nil) != (c.want == "") || err == nil && got != c.want {
			t.Errorf("%v: got %q, %v; want %q", c.changes, got, err, c.want)
		}
	}
}

func TestNoOtherLoginIsAPerson(t *testing.T) {
	n, err := nodeWithSSO(map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `PlainLoginModule required user_ann="secret" "user_sso/ann"="secret";`,
	})
	if err != nil {
		t.Fatal(err)
	}
	l := n.Listener("SASL_PLAINTEXT")
	l.state.Load().rules, _ = parseRules("RULE:^CN=([^,]*).*$/$1/")
	for name, allowed := range map[string]bool{"ann": true, "sso/ann": false} {
		pair, _ := NewAuthority(name, time.Now(), time.Now())
		_, byCertificate := l.Peer(tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{pair.Certificate}}})
		_, _, bySASL := l.Begin(Plain)(t.Context(), []byte("\x00"+name+"\x00secret"))
		_, byHTTP := n.Login(t.Context(), netip.Addr{}, name, "secret")
		for i, err := range []error{byCertificate, bySASL, byHTTP} {
			if (err == nil) != allowed {
				t.Errorf("login %d of %s: %v", i, name, err)
			}
		}
	}
}
