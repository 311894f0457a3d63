package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"ottla/internal/cli"
	"ottla/internal/sso"
	"ottla/internal/testkit/securitytest"
)

const ssoFlags = " -b 127.0.0.1:0 -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=OAUTHBEARER -X ottla.sso.client.id=cli -X ottla.sso.issuer="

func TestLoginRenewalAndLogout(t *testing.T) {
	t.Parallel()
	idp, dir := securitytest.NewOpenID(""), t.TempDir()
	file := filepath.Join(dir, "tokens", "work.json")
	stored := func() (tokens sso.Tokens) {
		content, _ := os.ReadFile(file)
		json.Unmarshal(content, &tokens)
		return tokens
	}
	storeExpired := func(old sso.Tokens) {
		content, _ := json.Marshal(sso.Tokens{Issuer: old.Issuer, ClientID: old.ClientID, Refresh: old.Refresh})
		os.WriteFile(file, content, 0o600)
	}
	provider := httptest.NewServer(idp)
	defer provider.Close()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+stored().Access {
			t.Error("the registry does not get the token")
		}
		w.Write([]byte("[]"))
	}))
	defer registry.Close()
	streams := cli.Streams{
		Env:       []string{cli.ConfigEnv + "=" + filepath.Join(dir, "profiles.yaml")},
		WriteFile: func(name string, content []byte) error { return os.WriteFile(name, content, 0o600) },
	}
	expect := func(line string, want int, text string) {
		t.Helper()
		if code, out, errs := call(t, streams, strings.Fields(line)...); code != want || !strings.Contains(out+errs, text) {
			t.Errorf("%s: want %d with %q, got %d: %s%s", line, want, text, code, out, errs)
		}
	}
	list := "schema list --timeout 1m --registry " + registry.URL

	expect("login", 2, "ottla.sso.issuer")
	expect("profile create work"+ssoFlags+provider.URL, 0, "created")
	expect(list, 1, "ottla login --profile work")
	expect("login", 0, "ABCD")
	if info, err := os.Stat(file); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Fatal(info, err)
	}
	expect(list, 0, "")
	expect(list+" -X ottla.sso.issuer="+registry.URL, 1, "another issuer")

	storeExpired(stored())
	idp.Down.Store(true)
	expect(list, 1, "cannot renew")
	idp.Down.Store(false)
	var commands sync.WaitGroup
	for range 4 { // a second use of the refresh token would fail
		commands.Go(func() { expect(list, 0, "") })
	}
	commands.Wait()

	copied := stored()
	expect("logout", 0, "logged out")
	expect(list, 1, "a login is required")
	storeExpired(copied)
	expect(list, 1, "has ended the login")
	expect("profile delete work", 0, "deleted")
	if stored().Refresh != "" {
		t.Error("the tokens outlive their profile")
	}
}

func TestLoginIsTriedAtTheCluster(t *testing.T) {
	t.Parallel()
	idp := securitytest.NewOpenID("")
	idp.With(func(s *securitytest.OpenIDState) { s.Opaque = true })
	provider := httptest.NewServer(idp)
	defer provider.Close()
	connect := func(audience string) func(line string, patterns ...string) {
		s := startSite(t, map[string]string{
			"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": provider.URL + "/keys",
			"sasl.oauthbearer.allow.unverified.issuer": "true",
			"sasl.oauthbearer.expected.audience":       audience, "ottla.sso.issuer": provider.URL, "ottla.sso.client.id": "cli",
			"ottla.sso.userinfo.same.for.all.clients": "true",
			"ottla.oauthbearer.groups.claim.name":     "groups", "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		})
		streams := cli.Streams{
			Env:       []string{cli.ConfigEnv + "=" + filepath.Join(t.TempDir(), "profiles.yaml")},
			WriteFile: func(name string, content []byte) error { return os.WriteFile(name, content, 0o600) },
		}
		call(t, streams, strings.Fields("profile create work"+ssoFlags+provider.URL+s.flags)...)
		return func(line string, patterns ...string) {
			t.Helper()
			code, out, errs := call(t, streams, strings.Fields(line+" --timeout 1m")...)
			if text := fmt.Sprint(out, errs, "exit ", code); lacking(text, patterns) != "" {
				t.Errorf("%s: want %q in:\n%s", line, patterns, text)
			}
		}
	}
	want := connect("kafka")
	want("login", "access token: the token is opaque", `ID token: .*audience "cli" is not`, "exit 1")
	want("doctor", `refused: .*audience "cli" is not`, "exit 1")

	want = connect("cli")
	want("login", "principal: User:sso/ann@example.com", "groups: unknown", "denials of all groups", succeeds)
	want("doctor", "Your groups are unknown", "exit 1")
	idp.With(func(s *securitytest.OpenIDState) { s.Userinfo = map[string]any{"groups": "red"} })
	want("login", "groups: red", "!unknown", succeeds)
	want("doctor", "groups: red", succeeds)
}

func TestConsoleWithSSOTakesNoLoginOfItsOwn(t *testing.T) {
	line := "console --listen 127.0.0.1:0" + ssoFlags + "http://127.0.0.1:0 -X ottla.sso.console.url=https://console.test -X ottla.sso.cookie.keys=" + strings.Repeat("k", 32)
	for setting, want := range map[string]string{
		"sasl.mechanism=PLAIN":                       "single sign-on needs",
		"security.protocol=SSL":                      "single sign-on needs",
		"ottla.sso.issuer=":                          "single sign-on needs",
		"ottla.sso.console.url=":                     "ottla.sso.console.url",
		"sasl.oauthbearer.token.endpoint.url=file:t": "select different logins",
		"basic.auth.user.info=admin:secret":          "token of each person",
		"schema.registry.url=http://registry.test":   "use https",
	} {
		if code, _, errs := call(t, cli.Streams{}, strings.Fields(line+" -X "+setting)...); code != cli.ExitUsage || !strings.Contains(errs, want) {
			t.Errorf("%s: exit code %d: %s", setting, code, errs)
		}
	}
}
