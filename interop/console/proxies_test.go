package console

import (
	"bufio"
	"io"
	"net/http/cookiejar"
	"strings"
	"testing"

	"ottla/internal/testkit/securitytest"
	"ottla/interop/target"
)

// TestProxies runs the files of examples/proxies.
func TestProxies(t *testing.T) {
	if !target.Long() || target.LoginMechanism() != "" {
		t.Skip("needs OTTLA_TEST=long, and has its own logins")
	}
	target.Installed(t, "proxies", ".stamp")
	for _, file := range []string{"nginx.conf", "haproxy.cfg"} {
		t.Run(file, func(t *testing.T) {
			s := newSite(t)
			s.startProxy(file)
			s.await("/subjects", "200")
			console := "https://" + s.addr + "/kafka/console/"
			browse(t, s.nodes[0], console, "short", "ann", "secret")
			runScript(t, "prefix.js", console)
			s.servesPrograms()
			s.refusesOtherNodes(file)
			s.outlivesEachNode()
			s.logIn()
			s.streams()
			s.downloads()
		})
	}
	t.Run("nginx by HTTP 1.0", func(t *testing.T) {
		s := newSite(t)
		s.startProxy("nginx.conf", "proxy_http_version 1.1;", "")
		s.logIn()
		s.streams()
		s.downloads()
	})
}

// servesPrograms has a topic that only the caller's own address may use.
func (s site) servesPrograms() {
	s.ottla("", "acl allow ann --operation all --topic notes --host "+callerAddr)
	s.ottla("", "topic create notes")
	s.await("/topics/notes/records", "200")
	s.post("/subjects/notes-value/versions", "application/json", `{"schema": "\"string\""}`)
	s.post("/topics/notes", "application/vnd.kafka.json.v2+json", `{"records": [{"value": 1}]}`+strings.Repeat(" ", 3<<20))
	for _, path := range []string{"/%6detrics", "/debug/pprof/", "/readyz?safe&verbose"} {
		s.await(path, "404")
	}
}

// refusesOtherNodes starts proxies that expect another authority or name.
func (s site) refusesOtherNodes(file string) {
	s.file("other-ca.pem", securitytest.NewAuthority().TrustStore())
	for _, changes := range [][]string{{"nodes-ca", "other-ca"}, {"ssl_name node", "ssl_name other", "verifyhost node", "verifyhost other"}} {
		other := s
		other.addr = freeAddr(s.T)
		other.startProxy(file, changes...)
		other.await("/livez", "50")
	}
}

func (s site) outlivesEachNode() {
	for _, node := range s.nodes {
		s.check(node.Stop())
		s.await("/livez", "200")
		s.check(node.Up())
	}
}

func (s site) logIn() {
	s.web.Jar, _ = cookiejar.New(nil)
	s.await("/subjects", "200")
	s.await("/kafka/console/sso/login", "200") // this session holds on each node
}

// streams follows a quiet topic until both kinds of stream have broken their silence, and then writes to it.
func (s site) streams() {
	s.ottla("", "topic create quiet")
	s.await("/topics/quiet/records", "200")
	tail, stream := s.follow("/kafka/console/tail?name=quiet"), s.follow("/topics/quiet/stream")
	tail("Live", ": keep-alive")
	stream("event: position", "event: position")
	s.ottla("at last", "produce quiet")
	tail("at last")
	stream("at last")
}

// follow returns a function that reads on until it has seen a line with each of the texts.
func (s site) follow(path string) func(...string) {
	resp, err := s.web.Do(s.request(path, "", "")) //nolint:bodyclose // the test's context ends it
	s.check(err)
	lines := bufio.NewScanner(resp.Body)
	return func(texts ...string) {
		for len(texts) > 0 {
			if !lines.Scan() {
				s.Fatalf("%s: %s has ended before %q: %v", path, resp.Status, texts[0], lines.Err())
			}
			if strings.Contains(lines.Text(), texts[0]) {
				texts = texts[1:]
			}
		}
	}
}

// downloads kills the nodes during the second one.
func (s site) downloads() {
	const records, path = 40_000, "/kafka/console/download?name=large&offset=0"
	s.ottla(strings.Repeat(strings.Repeat("x", 1000)+"\n", records), "produce large")
	if got := strings.Count(s.await(path, "200"), "\n"); got != records {
		s.Errorf("a whole download has %d records", got)
	}
	resp, err := s.web.Do(s.request(path, "", ""))
	s.check(err)
	defer resp.Body.Close()
	for _, node := range s.nodes {
		node.Kill()
	}
	file, err := io.ReadAll(resp.Body)
	got := strings.Count(string(file), "\n")
	s.Logf("%d records, then %v", got, err)
	if err == nil && got != records {
		s.Error("a download that was cut looks whole")
	}
}
