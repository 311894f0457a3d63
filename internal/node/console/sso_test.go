package console

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/config"
	"ottla/internal/testkit/securitytest"
)

// tlsProxy stands for a proxy at https://console.test that ends TLS.
type tlsProxy struct{ node string }

func (p tlsProxy) RoundTrip(r *http.Request) (*http.Response, error) {
	if r = r.Clone(r.Context()); r.URL.Host == "console.test" {
		r.Host, r.URL.Scheme, r.URL.Host = r.URL.Host, "http", p.node
	}
	return http.DefaultTransport.RoundTrip(r)
}

// openWithSSO starts a node while its provider is down.
func openWithSSO(t *testing.T, set map[string]string) (*browser, *securitytest.OpenID) {
	idp := securitytest.NewOpenID("https://console.test/console/sso/callback")
	idp.Down.Store(true)
	server, keys := httptest.NewServer(idp), httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(idp.Keys()) }))
	t.Cleanup(server.Close)
	t.Cleanup(keys.Close)
	all := map[string]string{
		config.SSOIssuer: server.URL, config.SSOClientID: "console", config.SSOConsoleURL: "https://console.test", config.SSOCookieKeys: strings.Repeat("k", 32),
		"sasl.oauthbearer.jwks.endpoint.url": keys.URL, "sasl.oauthbearer.expected.audience": "kafka",
		"sasl.oauthbearer.allow.unverified.issuer": "true",
	}
	maps.Copy(all, set)
	b := openConsole(t, all)
	node, _ := url.Parse(b.base)
	b.base, b.Transport = "https://console.test/console/", tlsProxy{node.Host}
	return b, idp
}

func TestSSOAloneRequiresALogin(t *testing.T) {
	t.Parallel()
	b, idp := openWithSSO(t, nil)
	for _, request := range []string{"GET topics", "GET tail?name=t", "GET download?name=t", "POST do/create-topic name=t", "POST sso/renew", "GET sso/callback"} {
		b.expect(request, 401)
	}
	idp.Down.Store(false)
	for _, next := range []string{"//127.0.0.1:0/", "http://127.0.0.1:0/console/topics"} {
		b.expect("GET sso/login?next="+next, 200, "Overview · Ottla", "User:sso/ann@example.com")
	}
	b.expect("POST do/create-topic name=t", 200)
	b.prepare = func(r *http.Request) { r.Header.Set("Origin", "https://other.test") }
	b.expect("POST do/create-topic name=u", 403)

	b.until(func() error { // a slow machine may miss the token's life
		idp.With(func(s *securitytest.OpenIDState) { s.Claims = map[string]any{"exp": time.Now().Unix() + 2} })
		b.try("GET sso/login?next=/console/node", 200)
		_, err := b.try("GET tail?name=t", 200, "event: expired")
		return err
	})
}

func TestGroupsOfSSOAndOfPastedTokens(t *testing.T) {
	t.Parallel()
	b, idp := openWithSSO(t, map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "SCRAM-SHA-256,OAUTHBEARER",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS;User:ann@example.com",
		"ottla.bootstrap.scram": "SCRAM-SHA-256=[name=ann@example.com,password=secret]", config.GroupsClaim: "groups",
	})
	admin := kadm.NewClient(b.client())
	for _, team := range []string{"red", "blue"} {
		_, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("Group:"+team).Topics(team).ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll))
		b.check(err)
		_, err = admin.CreateTopic(t.Context(), 1, 1, nil, team+"-orders")
		b.check(err)
	}
	b.expect("GET sso/login", 401, "Single sign-on has failed", "503")
	b.expect("POST login user=ann@example.com&secret=secret&next=/console/topics", 200, "red-orders", "blue-orders")

	idp.Down.Store(false)
	for own, other := range map[string]string{"red": "blue", "blue": "red"} {
		claims := map[string]any{"groups": []string{own}}
		b.expect("POST login next=/console/topics&secret="+idp.Token("shop", claims), 200, "User:shop", own+"-orders", "!"+other+"-orders")
		idp.With(func(s *securitytest.OpenIDState) { s.Claims = claims })
		b.expect("GET sso/login?next=/console/topics", 200, "User:sso/ann@example.com", own+"-orders", "!"+other+"-orders")
	}
	b.expect("POST sso/renew", 200)
	b.expect("POST logout", 200, "Logged out")
	b.expect("GET topics", 401, "Use single sign-on")
}
