package console

import (
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"ottla/interop/target"
)

// TestSingleSignOn has the settings that the manual gives for Keycloak.
func TestSingleSignOn(t *testing.T) {
	signOn(t, "sso.js", func(addr, nodes, alone string) provider {
		target.StartKeycloak(t, strings.NewReplacer("$NODES", nodes, "$ALONE", alone), addr, "--hostname=http://"+addr)
		return provider{issuer: "http://" + addr + "/realms/company", keys: "/protocol/openid-connect/certs", audience: "kafka"}
	})
}

// TestSingleSignOnByTheStandard has oidc-provider, whose access tokens are opaque, and whose claims are only at userinfo.
func TestSingleSignOnByTheStandard(t *testing.T) {
	signOn(t, "sso_standard.js", func(addr, nodes, alone string) provider {
		issuer := "http://" + addr
		target.Serve(t, issuer+"/jwks", target.Program(t, "node"), "provider.mjs", target.Installed(t, "browser", "node_modules"), issuer, nodes, alone)
		return provider{issuer: issuer, keys: "/jwks", audience: "ottla-cli,ottla-console", settings: []string{
			"ottla.sso.scopes=openid,profile,email,offline_access", "ottla.sso.authorization.parameters=prompt=consent",
		}, nodeSettings: []string{"ottla.sso.userinfo.same.for.all.clients=true"}, profile: " -X ottla.sso.login.redirect.uri=http://127.0.0.1:0/callback"}
	})
}

type provider struct {
	issuer, keys, audience string
	// settings are for nodes and commands, and profile has further flags for commands.
	settings, nodeSettings []string
	profile                string
}

// signOn has three nodes behind a proxy, and `ottla console` behind another. people is the script that uses them.
func signOn(t *testing.T, people string, start func(addr, nodes, alone string) provider) {
	if !target.Long() || target.LoginMechanism() != "" {
		t.Skip("needs OTTLA_TEST=long, and has its own logins")
	}
	chromium, modules, script := target.Program(t, "chromium"), target.Installed(t, "browser", "node_modules"), target.Program(t, "node")
	binary, err := target.Binary()
	if err != nil {
		t.Fatal(err)
	}
	nodes, alone := newProxy(t), newProxy(t)
	idp := start(freeAddr(t), nodes.url, alone.url)
	common := slices.Concat(idp.settings, []string{"ottla.sso.issuer=" + idp.issuer})
	client := slices.Concat(common, []string{"ottla.sso.client.id=ottla-console", "ottla.sso.client.secret=secret", "ottla.sso.cookie.keys=" + strings.Repeat("k", 32)})
	sasl := []string{freeAddr(t), freeAddr(t), freeAddr(t)}
	cluster := target.StartCluster(t, 3, target.Options{
		HTTP: true, NodeListeners: [][]string{{"SASL_PLAINTEXT://" + sasl[0]}, {"SASL_PLAINTEXT://" + sasl[1]}, {"SASL_PLAINTEXT://" + sasl[2]}},
		Set: slices.Concat(client, idp.nodeSettings, []string{
			"ottla.sso.console.url=" + nodes.url, "ottla.sso.other.client.ids=ottla-cli", "ottla.oauthbearer.groups.claim.name=groups",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS;User:ann@example.com",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
			"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=" + idp.issuer + idp.keys,
			"sasl.oauthbearer.expected.issuer=" + idp.issuer, "sasl.oauthbearer.expected.audience=" + idp.audience,
			"num.partitions=3", "ottla.http.services=console,registry,rest",
		}),
	})
	nodes.start(cluster[0].HTTP, cluster[1].HTTP, cluster[2].HTTP)

	env := append(os.Environ(), "NODE_PATH="+modules, "OTTLA_CONFIG="+filepath.Join(t.TempDir(), "profiles.yaml"))
	run := func(program string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env = env
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args[0], err, out)
		}
	}
	for _, line := range []string{
		"acl allow Group:red --operation all --topic red-*", "acl allow Group:blue --operation all --topic blue-*",
		"acl deny sso/ann@example.com --operation all --topic red-salaries",
		"acl allow * --operation all --topic blue-plans", "acl deny Group:red --operation all --topic blue-plans",
		"topic create red-orders red-salaries blue-orders blue-plans",
	} {
		run(binary, strings.Fields(line+" --timeout 1m -b "+cluster[0].Addr)...)
	}
	link := " -b " + sasl[0] + " -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=OAUTHBEARER -X schema.registry.url=" + cluster[0].HTTP
	run(binary, strings.Fields("profile create work -X ottla.sso.client.id=ottla-cli -X "+strings.Join(common, " -X ")+idp.profile+link)...)

	addr := freeAddr(t)
	line := "console --listen " + addr + link + " -X ottla.sso.console.url=" + alone.url + " -X " + strings.Join(client, " -X ")
	target.Serve(t, "http://"+addr+"/livez", append([]string{binary}, strings.Fields(line)...)...)
	alone.start("http://" + addr)

	run(script, people, chromium, binary, idp.issuer, nodes.url, alone.url)
}

// proxy ends TLS and gives each request to the next server, under that server's host name.
type proxy struct {
	server *httptest.Server
	// url is on another site than the provider, which matters for cookies.
	url string
}

func newProxy(t *testing.T) proxy {
	server := httptest.NewUnstartedServer(nil)
	t.Cleanup(server.Close)
	return proxy{server, "https://" + strings.Replace(server.Listener.Addr().String(), "127.0.0.1", "localhost", 1)}
}

func (p proxy) start(servers ...string) {
	var requests atomic.Int32
	p.server.Config.Handler = &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		next, _ := url.Parse(servers[int(requests.Add(1))%len(servers)])
		r.SetURL(next)
	}}
	p.server.Config.ErrorLog = log.New(io.Discard, "", 0) // Chromium first refuses the certificate
	p.server.StartTLS()
}

func freeAddr(t *testing.T) string {
	port, err := target.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", port)
}
