package security

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"ottla/internal/config"
)

func NodeWithSSO(set map[string]string) (*Node, error) {
	all := map[string]string{config.SSOIssuer: "https://id.test", config.SSOClientID: "console", config.SSOOtherClients: "cli"}
	maps.Copy(all, set)
	cfg, err := config.Load(config.Sources{Flags: all})
	if err != nil {
		return nil, err
	}
	return New(cfg, Env{Dial: new(net.Dialer).DialContext, Now: time.Now, Log: slog.New(slog.DiscardHandler)})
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
		{config.SSOGroupsSources, "token", "not access_token"},
		{config.SSOParameters, "audience=kafka,prompt=consent", "as in a URL"},
		{config.SSOParameters, "audience", "as in a URL"},
		{config.SSOParameters, "prompt=login&nonce=1", "remove nonce"},
		{"super.users", "User:sso/ann", "reserved"},
	} {
		if _, err := NodeWithSSO(map[string]string{c[0]: c[1]}); !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%s=%s: got %v, want %q", c[0], c[1], err, c[2])
		}
	}
}

func TestNoOtherLoginIsAPerson(t *testing.T) {
	n, err := NodeWithSSO(map[string]string{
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
