package console

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ottla/internal/testkit/securitytest"
	"ottla/interop/target"
)

// callerAddr differs from the address of the proxy.
const callerAddr = "127.0.0.2"

// site is three nodes with TLS and logins, behind a proxy at addr.
type site struct {
	*testing.T
	addr, dir string
	nodes     target.Cluster
	web       *http.Client
}

func (s site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s site) file(name, content string) string {
	path := filepath.Join(s.dir, name)
	s.check(os.WriteFile(path, []byte(content), 0o600))
	return path
}

// newSite starts no proxy.
func newSite(t *testing.T) site {
	s, ca, roots := site{T: t, addr: freeAddr(t), dir: t.TempDir()}, securitytest.NewAuthority(), x509.NewCertPool()
	key, certificate := pem.Decode([]byte(ca.KeyStore("site", 9, "127.0.0.1")))
	s.file("site.pem", string(certificate))
	s.file("site.pem.key", string(pem.EncodeToMemory(key)))
	s.file("nodes-ca.pem", ca.TrustStore())
	roots.AddCert(ca.Certificate)
	s.web = &http.Client{Timeout: 3 * time.Minute, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, DialContext: (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(callerAddr)}}).DialContext,
	}}
	idp := securitytest.NewOpenID("https://" + s.addr + "/kafka/console/sso/callback")
	var groups []string
	for range 500 { // nearly all that cookies hold
		groups = append(groups, rand.Text())
	}
	idp.With(func(s *securitytest.OpenIDState) { s.Claims = map[string]any{"groups": groups} })
	provider := httptest.NewServer(idp)
	t.Cleanup(provider.Close)
	sasl := func() []string { return []string{"SASL_SSL://" + freeAddr(t)} }
	s.nodes = target.StartCluster(t, 3, target.Options{HTTP: true, NodeListeners: [][]string{sasl(), sasl(), sasl()}, Set: []string{
		"ottla.http.tls=true", "ottla.http.services=console,registry,rest", "ottla.http.trusted.proxies=127.0.0.1",
		"ssl.keystore.location=" + s.file("node.pem", ca.KeyStore("node", 99, "nodes.example.com", "node1.example.com", "node2.example.com", "node3.example.com")),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "ottla.bootstrap.scram=SCRAM-SHA-256=[name=ann,password=secret]",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true", "super.users=User:ANONYMOUS",
		"ottla.sso.issuer=" + provider.URL, "ottla.sso.client.id=console", "ottla.sso.console.url=https://" + s.addr + "/kafka",
		"ottla.sso.cookie.keys=" + strings.Repeat("k", 32), "ottla.oauthbearer.groups.claim.name=groups",
		"num.partitions=3", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	}})
	return s
}

// startProxy runs a file of examples/proxies as the test's user, with its addresses and paths.
// changes are further pairs of an old and a new text.
func (s site) startProxy(name string, changes ...string) {
	changes = append(changes, "listen 443", "listen "+s.addr, "bind :443", "bind "+s.addr,
		"/etc/ottla-proxy", s.dir, "/var/log/nginx/error.log", "stderr", "/var/log/nginx", s.dir, "/var/lib/nginx", s.dir, "/run", s.dir,
		"user www-data;", "daemon off; master_process off;", "user haproxy", "", "group haproxy", "")
	for i, node := range s.nodes {
		changes = append(changes, fmt.Sprintf("node%d.example.com:9644", i+1), strings.TrimPrefix(node.HTTP, "http://"))
	}
	example, err := os.ReadFile("../../examples/proxies/" + name)
	s.check(err)
	path := filepath.Join(s.TempDir(), name)
	s.check(os.WriteFile(path, []byte(strings.NewReplacer(changes...).Replace(string(example))), 0o600))
	program, _, _ := strings.Cut(name, ".")
	args := map[string][]string{"nginx": {"-e", "stderr", "-c", path}, "haproxy": {"-f", path}}[program]
	process, err := target.Spawn(append([]string{target.Installed(s, "proxies", "usr", "sbin", program)}, args...)...)
	s.check(err)
	s.Cleanup(func() {
		process.Kill()
		if s.Failed() {
			s.Log(process.Log())
		}
	})
	s.await("/metrics", "404")
}

// request is by ann, who claims another address. With a body it is a POST.
func (s site) request(path, mediaType, body string) *http.Request {
	r, err := http.NewRequestWithContext(s.Context(), http.MethodGet, "https://"+s.addr+path, strings.NewReader(body))
	s.check(err)
	if body != "" {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", mediaType)
	}
	r.SetBasicAuth("ann", "secret")
	r.Header.Set("X-Forwarded-For", "127.0.0.3")
	return r
}

// answer returns status and body, or the error.
func (s site) answer(r *http.Request) string {
	resp, err := s.web.Do(r)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

func (s site) post(path, mediaType, body string) {
	s.Helper()
	if got := s.answer(s.request(path, mediaType, body)); !strings.HasPrefix(got, "200") {
		s.Fatalf("%s: %.500s", path, got)
	}
}

// await asks until the answer begins with want.
func (s site) await(path, want string) (got string) {
	s.Helper()
	for tick, end := time.Tick(100*time.Millisecond), time.Now().Add(time.Minute); time.Now().Before(end); <-tick {
		if got = s.answer(s.request(path, "", "")); strings.HasPrefix(got, want) {
			return got
		}
	}
	s.Fatalf("%s: want %s, got %.500s", path, want, got)
	return got
}

func (s site) ottla(input, line string) {
	s.Helper()
	binary, _ := target.Binary() // it runs
	cmd := exec.CommandContext(s.Context(), binary, strings.Fields(line+" --timeout 1m -b "+s.nodes[0].Addr)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), s.Output()
	s.check(cmd.Run())
}
